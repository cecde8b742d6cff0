package proto

import (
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
