package matrix

import (
	"fmt"
	"strings"
	"testing"
)

const ladder = `apiVersion: oomfleet/v1
name: ladder
workload: {command: bench}
axes:
  seq_len: [10, 20, 35, 50]
  params: {width: [64, 256]}
`

// listLadder returns the cells of the ladder with some rules, each as length/width.
func listLadder(rules string) (string, error) {
	sweep, err := Expand([]byte(ladder+rules), Options{New: true, Placeholder: true})
	if err != nil {
		return "", err
	}
	var cells []string
	for _, c := range sweep.Cells {
		cells = append(cells, fmt.Sprintf("%d/%s", c.SeqLen, c.Workload.Params["width"]))
	}
	return strings.Join(cells, " "), nil
}

func TestAConditionInARuleIsLikeTheValuesThatItSelects(t *testing.T) {
	for condition, listed := range map[string]string{
		`exclude: [{seq_len: ">20"}]`:                       `exclude: [{seq_len: [35, 50]}]`,
		`exclude: [{seq_len: ">= 20"}]`:                     `exclude: [{seq_len: [20, 35, 50]}]`,
		`exclude: [{seq_len: <20}]`:                         `exclude: [{seq_len: 10}]`,
		`exclude: [{seq_len: ≤20}]`:                         `exclude: [{seq_len: [10, 20]}]`,
		`exclude: [{seq_len: "!=20"}]`:                      `exclude: [{seq_len: [10, 35, 50]}]`,
		`exclude: [{seq_len: 20..49}]`:                      `exclude: [{seq_len: [20, 35]}]`,
		`exclude: [{seq_len: 20-50}]`:                       `exclude: [{seq_len: [20, 35, 50]}]`,
		`exclude: [{seq_len: 35..}]`:                        `exclude: [{seq_len: [35, 50]}]`,
		`exclude: [{seq_len: ..20}]`:                        `exclude: [{seq_len: [10, 20]}]`,
		`exclude: [{seq_len: [10, 35+, ">40"]}]`:            `exclude: [{seq_len: [10, 35, 50]}]`,
		`exclude: [{seq_len: 50, batch: "<=1"}]`:            `exclude: [{seq_len: 50}]`,
		`exclude: [{seq_len: 50, params: {width: ">64"}}]`:  `exclude: [{seq_len: 50, params: {width: 256}}]`,
		`exclude: [{seq_len: 50, params: {width: 50..99}}]`: `exclude: [{seq_len: 50, params: {width: 64}}]`,
		`include: [{seq_len: 70, params: {width: "<100"}}]`: `include: [{seq_len: 70, params: {width: 64}}]`,
		`include: [{seq_len: ">35", params: {width: 8}}]`:   `include: [{seq_len: 50, params: {width: 8}}]`,
	} {
		got, err := listLadder(condition)
		want, errListed := listLadder(listed)
		if err != nil || errListed != nil || got != want || got == "" {
			t.Errorf("%s: got %s, want %s (%v, %v)", condition, got, want, err, errListed)
		}
	}
}

func TestAConditionThatCannotBeUsedGetsAWayOn(t *testing.T) {
	for rules, want := range map[string]string{
		`exclude: [{seq_len: ">50"}]`:          "selects no value, since the axis has 10, 20, 35, 50",
		`exclude: [{params: {width: ">256"}}]`: "selects no value",
		`exclude: [{seq_len: {min: 20}}]`:      `a comparison in quotes like ">256"`,
		`exclude: [{seq_len: ">20 and <50"}]`:  "a list like",
		`exclude: [{seq_len: >20}]`:            "in quotes",
		"exclude:\n  - seq_len: >8192\n":       "in quotes",
		"exclude:\n  - seq_len: >8\n":          "in quotes",
		`include: [{seq_len: 60..90}]`:         "a range needs its step",
		`  batch: ">8"`:                        "a list like",
	} {
		if _, err := listLadder(rules); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", rules, err, want)
		}
	}
}
