package proto

import (
	"fmt"
	"maps"
	"slices"
	"testing"
)

func TestCommandText(t *testing.T) {
	c := Command{"python", "my fold.py", "--shape={batch}x{seq_len}", "{chunk_size}", "", "it's"}
	if got, want := c.String(), `python 'my fold.py' --shape={batch}x{seq_len} {chunk_size} '' 'it'\''s'`; got != want {
		t.Errorf("%s, want %s: ids of cells depend on it", got, want)
	}
	if got := c.For(Cell{SeqLen: 384, Batch: 2, ChunkSize: 64}); !slices.Equal(got, []string{"python", "my fold.py", "--shape=2x384", "64", "", "it's"}) {
		t.Errorf("%q", got)
	}
	for name, want := range map[string]bool{"fold": true, "mine:fold": false, "esmfold": false, "check": false} {
		if _, got := (Workload{Name: name, Params: map[string]string{ParamCommand: "x"}}).Command(); got != want {
			t.Errorf("%s with a parameter command is a command: %v", name, got)
		}
	}
}

func TestCommandParams(t *testing.T) {
	c := Command{"run", "--type={precision}", "{n}x{seq_len}", "${precision}", "${batch}"}
	cellWith := func(params map[string]string) Cell {
		return Cell{SeqLen: 8, Batch: 2, Workload: Workload{Name: "job", Params: params}.WithCommand(c.String())}
	}
	good := cellWith(map[string]string{"precision": "bf16", "n": "1e-4"})
	want := []string{"run", "--type=bf16", "1e-4x8", "${precision}", "${batch}"}
	if got := c.For(good); !slices.Equal(got, want) || good.Workload.WithJobVersion("a").CheckCommandParams() != nil {
		t.Errorf("got %q, %v", got, good.Workload.CheckCommandParams())
	}
	bad := cellWith(map[string]string{"precision": "a;b", "n": "{seq_len}"})
	got := c.For(bad)
	if got[1] != "--type={precision}" || got[2] != "{n}x8" || bad.Workload.CheckCommandParams() == nil {
		t.Errorf("invalid values were filled in: %q", got)
	}
	if got := (Command{"{precision}", "{command}"}).For(good); !slices.Equal(got,
		[]string{"{precision}", "{command}"}) {
		t.Errorf("got %q", got)
	}
}

func TestSwitchesAndNamesWithDots(t *testing.T) {
	c := Command{"run", "{--fp16}", "model.depth={model.depth}", `print(f"{x.shape}")`}
	for _, test := range []struct{ fp16, depth, want string }{
		{"true", "2", `[run --fp16 model.depth=2 print(f"{x.shape}")]`},
		{"False", "-1", `[run model.depth=-1 print(f"{x.shape}")]`},
		{"false", "", `[run model.depth={model.depth} print(f"{x.shape}")]`},
		{"yes", "2", `parameter fp16: {--fp16} is a switch, so its value is true or false, not "yes"`},
		{"", "2", "the command job needs a value for {--fp16}; its parameters are: fp16, model.depth, x.shape"},
	} {
		params := map[string]string{"fp16": test.fp16, "model.depth": test.depth}
		maps.DeleteFunc(params, func(_, value string) bool { return value == "" })
		w := Workload{Name: "job", Params: params}.WithCommand(c.String())
		got := fmt.Sprint(c.For(Cell{Workload: w}))
		if err := w.CheckCommandParams(); err != nil {
			got = err.Error()
		}
		if got != test.want {
			t.Errorf("got %s, want %s", got, test.want)
		}
	}
	for _, wrong := range []Command{{"{--fp16}", "a"}, {"run", "{--batch}"}, {"run", "{--command}"}} {
		if wrong.Validate() == nil {
			t.Errorf("%s is accepted", wrong)
		}
	}
	chooser := Command{"bin/{a.b}"}
	w := Workload{Name: "job", Params: map[string]string{"a.b": "sh"}}.WithCommand(chooser.String())
	if got := chooser.For(Cell{Workload: w}); got[0] != chooser[0] || w.CheckCommandParams() == nil {
		t.Errorf("a matrix chose the program %s", got)
	}
}
