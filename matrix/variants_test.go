package matrix

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

const twoParams = "fold {seq_len} --precision={precision} {layers} ${HOME}"

func expandVariants(workload, rest string, set ...string) (*Expansion, error) {
	source := "apiVersion: oomfleet/v1\nname: m\ntarget: {gpu: NVIDIA H200}\nworkload: " + workload + "\n" + rest
	agents := []proto.AgentInfo{agentWith("a", "580.1", twoParams)}
	return Expand([]byte(source), Options{Agents: agents, Installed: []proto.Stack{agents[0].Stack}, Set: set})
}

func TestParamsAreAnAxis(t *testing.T) {
	const grid = "axes: {seq_len: 8, params: {precision: [half, full], layers: [12, 2]}}\n"
	const listed = "axes: {seq_len: 8, params: [{precision: half, layers: 2}, 'precision=full layers=12']}\n"
	for name, c := range map[string]struct {
		workload, rest string
		set            []string
		want           string
	}{
		"lists multiply": {"{command: fold}", grid, nil,
			"8 layers=2 precision=full; 8 layers=2 precision=half; " +
				"8 layers=12 precision=full; 8 layers=12 precision=half"},
		"items do not": {"{command: fold}", listed, nil, "8 layers=2 precision=half; 8 layers=12 precision=full"},
		"single values": {"{command: fold, params: {precision: half, layers: 2}}", "axes: {seq_len: 8}", nil,
			"8 layers=2 precision=half"},
		"null keeps the single value": {"{command: fold, params: {precision: half, layers: 2}}",
			"axes: {seq_len: 8, params: {layers: [null, 3]}}", nil,
			"8 layers=2 precision=half; 8 layers=3 precision=half"},
		"a rule needs only some": {"{command: fold}", grid + "exclude: [{params: {precision: full}}]", nil,
			"8 layers=2 precision=half; 8 layers=12 precision=half"},
		"include takes the matches": {"{command: fold}", listed + "include: [{seq_len: 9, params: {layers: 2}}]", nil,
			"8 layers=2 precision=half; 9 layers=2 precision=half; 8 layers=12 precision=full"},
		"include adds a value": {"{command: fold}", listed + "include: [{params: {layers: 5}}]", nil,
			"8 layers=2 precision=half; 8 layers=5 precision=full; " +
				"8 layers=5 precision=half; 8 layers=12 precision=full"},
		"set one": {"{command: fold}", grid, []string{"axes.params.precision=a,b", "axes.params.layers=1"},
			"8 layers=1 precision=a; 8 layers=1 precision=b"},
		"set one in each item": {"{command: fold}", listed, []string{"axes.params.layers=1"},
			"8 layers=1 precision=full; 8 layers=1 precision=half"},
		"set all": {"{command: fold}", grid,
			[]string{"axes.params=layers=1 precision=a", "axes.params=layers=3 precision=b"},
			"8 layers=1 precision=a; 8 layers=3 precision=b"},
		"a function takes any text": {"{name: 'a:b', params: {batch: 3}}",
			"axes: {seq_len: 8, params: [{}, {flag: '--a b'}]}",
			nil, "8 batch=3; 8 batch=3 flag=--a b"},
		"{} matches only what sets nothing": {"{name: 'a:b'}",
			"axes: {seq_len: 8, params: {a: [null, 1]}}\nexclude: [{params: {}}]", nil, "8 a=1"},
		"ESMFold": {"{name: esmfold}", "axes: {seq_len: 8, params: {stem: [Float16, float32], convert: [cpu, gpu]}}",
			nil,
			"8 stem=float16; 8 stem=float32; 8 convert=gpu stem=float16"},
		"a rule names a default": {"{name: esmfold}",
			"axes: {seq_len: 8, params: {stem: float16, convert: [cpu, gpu]}}\n" +
				"exclude: [{params: {convert: cpu, recycles: 01}}]",
			nil, "8 convert=gpu stem=float16"},
		"a grid for Weights & Biases": {"{name: 'a:b'}",
			"axes: {seq_len: {values: [8, 9]}, batch: {value: 1}, params: {a: {values: [1]}}}", nil, "8 a=1; 9 a=1"},
	} {
		e, err := expandVariants(c.workload, c.rest, c.set...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		got := lists.Map(e.Cells, func(c proto.Cell) string {
			return fmt.Sprint(c.SeqLen, " ", variant.Describe(c.Workload))
		})
		if strings.Join(got, "; ") != c.want {
			t.Errorf("%s: got %q, want %q", name, strings.Join(got, "; "), c.want)
		}
	}
}

func TestAParameterHasTheSameCellWhereverItIsWritten(t *testing.T) {
	for _, c := range [][2]string{
		{"name: esmfold", "{stem: float32, convert: gpu, recycles: 3}"},
		{"name: 'a:b'", "{size: 1e-4}"},
		{"command: fold", "{precision: half, layers: 2}"},
	} {
		fixed, err := expandVariants("{"+c[0]+", params: "+c[1]+"}", "axes: {seq_len: 8}")
		swept, errSwept := expandVariants("{"+c[0]+"}", "axes: {seq_len: 8, params: "+c[1]+"}")
		if err != nil || errSwept != nil || fixed.Cells[0].ID() != swept.Cells[0].ID() {
			t.Errorf("%s: %v and %v, %v and %v", c[0], fixed, swept, err, errSwept)
		}
	}
}

func TestWrongParamsAreRefused(t *testing.T) {
	withValue := func(value string) string {
		return "axes: {seq_len: 8, params: {layers: 2, precision: [" + value + "]}}"
	}
	cases := [][3]string{
		{"{command: fold}", "axes: {seq_len: 8}", "needs a value for {layers} and {precision}"},
		{"{command: fold}", "axes: {seq_len: 8, params: {layers: 2, dtype: a}}",
			"has no {dtype}, and needs a value for {precision}; its parameters are: layers, precision"},
		{"{command: fold}", withValue("a") + "\ninclude: [{params: {HOME: a}}]", "has no {HOME}"},
		{"{command: fold}", withValue("a, null"), "needs a value for {precision}"},
		{"{command: fold}", withValue("a") + "\ninclude: [{params: {precision: -b}}]", "cannot be given to a command"},
		{"{command: fold, params: {layers: /a/b}}", "axes: {seq_len: 8}", "cannot be given to a command"},
		{"{command: fold}", withValue("a") + "\nexclude: [{params: {precision: b}}]", "matches no cell"},
		{"{command: fold}", "axes: {seq_len: 8, precision: [a, b]}", "axes.params, as in params: {precision: [A, B]}"},
		{"{command: fold}", "axes: {seq_len: 8, batch_size: [1, 2]}", `did you mean "batch"`},
		{"{command: fold}", "axes: {seq_len: 8, params: [a]}", "needs names with values"},
		{"{command: fold}", "axes: {seq_len: 8, params: {layers: []}}", "is an empty list"},
		{"{command: fold, params: {layers: [1, 2]}}", "axes: {seq_len: 8}", "move it to axes.params"},
		{"{name: esmfold}", "axes: {seq_len: 8, params: {stem: [float32, int8]}}", `"int8" is not one of`},
		{"{name: esmfold}", "axes: {seq_len: 8, params: {recycle: [1, 2]}}", `did you mean "recycles"`},
	}
	for _, value := range []string{"--help", "'a b'", "'a;b'", "'$HOME'", "../a", "''", ".a", `"a\n"`, "ä",
		strings.Repeat("a", 201)} {
		cases = append(cases, [3]string{"{command: fold}", withValue(value), "cannot be given to a command"})
	}
	for _, name := range []string{"command", "job_version", "seq_len", "batch", "chunk_size"} {
		for _, workload := range []string{"{command: fold}", "{name: 'a:b'}"} {
			cases = append(cases,
				[3]string{workload, "axes: {seq_len: 8, params: {" + name + ": 1}}", "axes.params." + name + " is "})
		}
	}
	for _, c := range cases {
		_, err := expandVariants(c[0], c[1])
		if problems, _ := err.(Problems); len(problems) != 1 || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s, %s: got %v, want only %q", c[0], c[1], err, c[2])
		}
	}
	_, err := expandVariants("{command: fold}", withValue("a, b"), "workload.params.precision=c")
	if err == nil || !strings.Contains(err.Error(), "set axes.params.precision") {
		t.Errorf("an override without effect: %v", err)
	}
}

func TestSizesUpToTheLimits(t *testing.T) {
	for axes, want := range map[string]string{
		"seq_len: [131072, 4194304], batch: 65536": "[131072 4194304]",
		"seq_len: 1048576..4194304 step 2097152":   "[1048576 3145728]",
		"seq_len: '128,256', batch: '8,128'":       "[128 256]",
		"seq_len: 4194305":                         "count in thousands",
		"seq_len: 1, batch: 65537":                 "count in thousands",
		"seq_len: 1..5000000 step 1000000":         "count in thousands",
		"seq_len: '131,072'":                       "write 131072",
		"seq_len: '262,144'":                       "write 262144",
		"seq_len: [524,288]":                       "write 524288",
		"seq_len: 128k":                            "as in 131072",
		"seq_len: {min: 1, max: 9}":                "a list like [128, 256], or a range",
	} {
		e, err := expandVariants("{name: 'a:b'}", "axes: {"+axes+"}")
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprint(lists.Distinct(e.Cells, func(c proto.Cell) int { return c.SeqLen }))
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", axes, got, want)
		}
	}
}

func TestParseFindsAllProblemsAtOnce(t *testing.T) {
	const source = `apiVersion: oomfleet/v1
name: My Sweep
workload: {command: fold}
axes: {seq_len: [8, 9], batch: [two], params: {layers: [-a]}}
exclude: [{seq_len: 7}]
`
	_, err := Parse([]byte(source), Options{})
	problems, _ := err.(Problems)
	if lines := lists.Map(problems, func(p Problem) int { return p.Line }); !slices.Equal(lines, []int{2, 4, 4, 5}) {
		t.Errorf("got %v", err)
	}
}
