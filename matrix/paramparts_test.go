package matrix

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAValueWithPartsIsNeverTornInSilence(t *testing.T) {
	const join, quote = "as in {low},{high}", `as in "96,48"`
	for _, c := range []struct{ workload, params, set, want string }{
		{aCommand, `x: ["query,value", "up,down"]`, "", join},
		{aCommand, `x: [all, 'query, value']`, "", join},
		{aCommand, `x: {values: ["96,48"]}`, "", join},
		{aCommand, "x:\n    - \"query,value\"", "", join},
		{aCommand, `["x=query,value"]`, "", join},
		{aCommand, `[{x: "q,v"}, {x: "q,k"}]`, "", join},
		{aCommand, `[{x: "2..8 step 2"}]`, "", "cannot be a range"},
		{aCommand, `x: ["2..8 step 2"]`, "", "cannot be a range. If you mean several values, remove the quotes"},
		{aCommand, "x: a\nexclude: [{params: {x: [\"a,b\"]}}]", "", join},
		{aCommand, "x: [[96, 48], [768, 384]]", "", join},
		{aFunction, "x: [[96, 48], [768, 384]]", "", quote},
		{builtIn, `stem: ["float16,float32"]`, "", "remove the quotes"},
		{`{command: fold, params: {x: "query,value"}}`, "", "", join},
		{"{command: fold, params: {x: [96, 48]}}", "", "", join},
		{"{name: 'a:b', params: {x: [96, 48]}}", "", "", quote},
		{aFunction, "", `axes.params.x="a,b","c,d"`, "write a value with commas in the file"},
	} {
		got := valuesOf("x", c.workload, c.params, strings.Fields(c.set)...)
		if !strings.HasPrefix(got, "refused: ") || !strings.Contains(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestAStoredMatrixStillSplitsQuotedItems(t *testing.T) {
	for _, params := range []string{`x: ["a,b", "2..4 step 2"]`, `[{x: "a,b"}, {x: "2..4 step 2"}]`} {
		e, err := Expand(paramsMatrix(aCommand, params), Options{Placeholder: true})
		if err != nil {
			t.Fatal(err)
		}
		got := lists.Map(e.Cells, func(cell proto.Cell) string { return cell.Workload.Params["x"] })
		if fmt.Sprint(got) != "[2 4 a b]" {
			t.Errorf("%s: got %q", params, got)
		}
	}
}

func TestAParameterThatMayBeMisreadGetsANotice(t *testing.T) {
	for _, c := range []struct {
		workload, params, notice string
		jobs                     int
	}{
		{aCommand, `x: "query,value"`, "is split at its commas into 2 values", 2},
		{aCommand, "x: >-\n      a,b", "is split at its commas into 2 values", 2},
		{aCommand, "x:\n    - >-\n      a,b\n    - c", "is split at its commas into 2 values", 3},
		{aCommand, "- x: a,b\n    - x: c", "is split at its commas into 2 values", 3},
		{aCommand, "- x=a,b\n    - x=c", "is split at its commas into 2 values", 3},
		{aCommand, "x: [2..4 step 2, 8]", "", 3},
		{aFunction, `[{x: "q,v"}, {x: "q,k"}]`, "", 2},
		{aCommand, "x: query,value", "", 2},
		{aCommand, `x: "2..8 step 2"`, "", 4},
		{aCommand, "x:\n    - a,b\n    - c", "is split at its commas into 2 values", 3},
		{builtIn, `stem: "float16,float32"`, "", 2},
		{aFunction, "heads: 4..16 step 4", "write the list [4, 8, 12, 16]", 1},
		{aFunction, "heads=4..16 step 4", "write the list [4, 8, 12, 16]", 1},
		{aFunction, "heads: 4..16", "write a list like", 1},
		{aFunction, "heads: range(4,17,4)", "write a list like", 1},
		{aFunction, "size: tiny,base", "write a list like", 1},
		{"{name: 'a:b', params: {heads: 4..8 step 4}}", "", "write the list [4, 8] under axes.params", 1},
		{aFunction, `heads: "4..16 step 4"`, "", 1},
		{aFunction, `x: ["query,value", "query,key"]`, "", 2},
		{aFunction, "x: ../data", "", 1},
		{aCommand, "per_device_train_batch_size: [8, 16]", "list them under axes.batch", 2},
		{aCommand, "data.max_seq_length: [128, 256]", "list them under axes.seq_len", 2},
		{aCommand, "eval_batch_size: [8, 16]\n  batch: [1, 2]", "", 2},
		{aCommand, "{eval_batch_size: 8, x: [a, b]}", "", 2},
	} {
		spec, err := Parse(paramsMatrix(c.workload, c.params), Options{New: true})
		if err != nil {
			t.Errorf("%+v: %v", c, err)
			continue
		}
		notices := spec.Notices.Error()
		isRight := strings.Contains(notices, c.notice) && (c.notice != "" || len(spec.Notices) == 0)
		if len(spec.Variants()) != c.jobs || !isRight {
			t.Errorf("%+v: got %d jobs and the notices %q", c, len(spec.Variants()), notices)
		}
	}
}

func TestSettingOneParameterDoesNotChangeHowTheOthersAreRead(t *testing.T) {
	for _, params := range []string{
		`x: "a,b"`, `x: a,b`, `x: "2..4 step 2"`, `"x=a,b"`, `x=a,b`, `x: ["a,b"]`, `[{x: "a,b"}]`, "- x: a,b",
	} {
		describe := func(set ...string) string {
			spec, err := Parse(paramsMatrix(aCommand, params), Options{New: true, Set: set})
			if err != nil {
				return "refused: " + err.Error()
			}
			return fmt.Sprintf("%d jobs and the notices %q", len(spec.Variants()), spec.Notices.Error())
		}
		want := describe()
		if got := describe("axes.params.y=1"); got != want {
			t.Errorf("%s: got %s, want %s", params, got, want)
		}
	}
}
