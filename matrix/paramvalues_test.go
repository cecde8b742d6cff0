package matrix

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/test/paramtest"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	aCommand  = "{command: fold}"
	aFunction = "{name: 'a:b'}"
	builtIn   = "{name: esmfold}"
)

func paramsMatrix(workload, params string) []byte {
	source := "apiVersion: oomfleet/v1\nname: m\nworkload: " + workload + "\naxes:\n  seq_len: 8\n"
	if params != "" {
		source += "  params:\n    " + params
	}
	return []byte(source)
}

// valuesOf returns the values of a parameter in the cells of a new matrix, or its problems.
func valuesOf(name, workload, params string, set ...string) string {
	e, err := Expand(paramsMatrix(workload, params), Options{Placeholder: true, New: true, Set: set})
	if err != nil {
		return "refused: " + err.Error()
	}
	return strings.Join(lists.Map(e.Cells, func(c proto.Cell) string { return c.Workload.Params[name] }), " | ")
}

func TestParametersAsPeopleWriteThem(t *testing.T) {
	for _, c := range [][4]string{
		{aCommand, "x", "x: [org/small, org/base]", "org/base | org/small"},
		{aCommand, "x", "x: [-1, -0.5, 1e-4, 2024-05]", "-0.5 | -1 | 1e-4 | 2024-05"},
		{aCommand, "x", "x: 2..8 step 3", "2 | 5 | 8"},
		{aCommand, "x", "x: [1, 4..8 step 4]", "1 | 4 | 8"},
		{aCommand, "x", "x: {values: 2 to 4 by 2}", "2 | 4"},
		{aCommand, "x", "x=2..4 step 2 y=a", "2 | 4"},
		{aCommand, "x", "x=tiny,base,org/wide", "base | org/wide | tiny"},
		{aCommand, "x", "x: 128,256", "128 | 256"},
		{aCommand, "x", "x: true, false", "false | true"},
		{aCommand, "x", "x: ['2..5', \"0-3\"]", "0-3 | 2..5"},
		{aCommand, "model.layers", "model.layers: [2, 4]", "2 | 4"},
		{builtIn, "recycles", "recycles: 1..3 step 1", "1 | 2 | 3"},
		{builtIn, "recycles", "recycles=0,3", "0 | 3"},
		{builtIn, "stem", "stem: float16,float32", "float16 | float32"},
		{builtIn, "weights", "weights: random,/a", "/a | random"},
		{builtIn, "weights", "weights: /a,b", "/a,b"},
		{aFunction, "x", "x: 2..5", "2..5"},
		{aFunction, "x", "x: 2..5 step 1", "2..5 step 1"},
		{aFunction, "x", "x=a,b", "a,b"},
		{aFunction, "x", "x: [1,024]", "1 | 024"},
	} {
		if got := valuesOf(c[1], c[0], c[2]); got != c[3] {
			t.Errorf("%s, %s: got %s, want %s", c[0], c[2], got, c[3])
		}
	}
	for set, want := range map[string]string{
		"workload.params.a.b=2": "2", "axes.params.a.b=2..4 step 2": "2 | 4", "axes.params=a.b=2,4": "2 | 4",
	} {
		if got := valuesOf("a.b", aCommand, "", set); got != want {
			t.Errorf("%s: got %s, want %s", set, got, want)
		}
	}
}

func TestARefusedParameterGetsTheRightSpelling(t *testing.T) {
	for _, c := range [][3]string{
		{aCommand, "x: 2..5",
			`write 2..5 step 1, or list the values. If the job takes this very text, write x: "2..5"`},
		{aCommand, "x=2-5", "write 2..5 step 1"},
		{aCommand, "x: [128..4096]", "write 128..4096 step 1024"},
		{aCommand, "x: 0.1..0.5", "a range goes up through whole numbers"},
		{aCommand, "x: 0.1-0.5", "a range goes up through whole numbers"},
		{aCommand, "x: -2..2 step 1", "a range goes up through whole numbers"},
		{aCommand, "x: 5..2 step 1", "a range goes up through whole numbers"},
		{aCommand, "x: 1..999999999 step 1", "more than 256 combinations"},
		{aCommand, "x: 1,024", "leave out the commas, or put a space after each"},
		{aCommand, "x: [1,024]", "write 1024"},
		{aCommand, "x: 2 4 6", "write a list like"},
		{aCommand, "x: choice(a,b)", "write a list like"},
		{aCommand, "{x: tiny,base,wide, y: 1}", "write the list [tiny, base, wide]"},
		{aCommand, "x: [null, --use_amp]",
			"put {--use_amp} into the agents' command, and write use_amp: [false, true]"},
		{aCommand, "x: ''", "put {--fp16} into"},
		{aCommand, "x: --depth 3", "Put --depth={depth} into"},
		{aCommand, "x: /models/a", "as in /models/{name}"},
		{aCommand, "--fp16: [true, false]", "call it fp16"},
		{aCommand, "a/b: 1", "cannot name a command's parameter"},
		{aCommand, "model: {layers: [2, 4]}", "name a nested setting with dots"},
		{"{command: fold, params: {x: 'a,b'}}", "", "list them under axes.params, without quotes"},
		{"{command: fold, params: {x: 2..5}}", "", "write 2..5 step 1, or list the values, under axes.params"},
		{builtIn, "recycles: 1..3", "write 1..3 step 1"},
		{builtIn, "recycles: 1..100", "from 0 to 64"},
		{builtIn, "recycles: 1k", "from 0 to 64"},
		{builtIn, "stem: 1..3", "is not one of"},
		{builtIn, "weights: /a,/b", "list them in brackets"},
	} {
		got := valuesOf("x", c[0], c[1])
		if !strings.HasPrefix(got, "refused: ") || strings.Contains(got, "\n") || !strings.Contains(got, c[2]) {
			t.Errorf("%s, %s: got %s, want only %q", c[0], c[1], got, c[2])
		}
	}
}

func TestEveryRangeThatAMessageProposesIsAccepted(t *testing.T) {
	proposal := regexp.MustCompile(`(?:write|as in) (\d+\.\.\d+ step \d+)`)
	number := rapid.OneOf(rapid.IntRange(0, 70), rapid.IntRange(0, 1<<29))
	rapid.Check(t, func(t *rapid.T) {
		workload := rapid.SampledFrom([]string{aCommand, builtIn}).Draw(t, "workload")
		between := rapid.SampledFrom([]string{"..", "...", "-", " to ", ":"}).Draw(t, "between")
		step := rapid.SampledFrom([]string{"", " step 0", " step 2"}).Draw(t, "step")
		text := fmt.Sprint(number.Draw(t, "from"), between, number.Draw(t, "to"), step)
		for _, m := range proposal.FindAllStringSubmatch(valuesOf("recycles", workload, "recycles: "+text), -1) {
			if got := valuesOf("recycles", workload, "recycles: "+m[1]); strings.HasPrefix(got, "refused") {
				t.Fatalf("%s is proposed for %s, and %s", m[1], text, got)
			}
		}
	})
}

func TestAStoredMatrixKeepsItsCells(t *testing.T) {
	for _, c := range [][4]string{
		{aCommand, "x", "2..5", "[2..5]"},
		{aCommand, "x", "0-3", "[0-3]"},
		{aCommand, "x", "[1,024]", "[1 024]"},
		{builtIn, "weights", "/a,/b", "[/a,/b]"},
	} {
		e, err := Expand(paramsMatrix(c[0], c[1]+": "+c[2]), Options{Placeholder: true})
		if err != nil {
			t.Fatal(err)
		}
		got := lists.Map(e.Cells, func(cell proto.Cell) string { return cell.Workload.Params[c[1]] })
		if fmt.Sprint(got) != c[3] {
			t.Errorf("%s gives %q", c[2], got)
		}
	}
}

func TestOnlyAFunctionGetsAnyText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := paramtest.Text().Draw(t, "text")
		params := "x: " + strconv.Quote(text)
		if got := valuesOf("x", aFunction, params); got != text {
			t.Fatalf("a function gets %q", got)
		}
		e, err := Expand(paramsMatrix(aCommand, params), Options{Placeholder: true, New: true})
		if err != nil {
			return
		}
		for _, c := range e.Cells {
			if err := commandline.CheckValue(c.Workload.Params["x"]); err != nil {
				t.Fatal(err)
			}
		}
	})
}

func TestAMatrixMustFitTheAgentsCommand(t *testing.T) {
	agent := agentWith("a", "580.1", "fold {--fp16} model.depth={model.depth}")
	options := Options{Agents: []proto.AgentInfo{agent}, Installed: []proto.Stack{agent.Stack}, New: true}
	for params, want := range map[string]string{
		"{fp16: [true, False], model.depth: [2, 4]}": "4 cells []",
		"{fp16: true}":                         "the command fold gets {model.depth} as it is",
		"{fp16: true, model.depth: [null, 2]}": "needs a value for {model.depth} in each combination",
		"{fp16: on, model.depth: 2}":           "its value is true or false",
		"{model.depth: 2}":                     "needs a value for {--fp16}",
	} {
		e, err := Expand(paramsMatrix(aCommand, params), options)
		got := fmt.Sprint(err)
		if err == nil {
			got = fmt.Sprintf("%d cells [%s]", len(e.Cells), e.Notices.Error())
		}
		if !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", params, got, want)
		}
	}
}
