package jobspec

import (
	"slices"
	"testing"

	"pgregory.net/rapid"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func TestRunCommandStartsTheSweptCommand(t *testing.T) {
	for text, want := range map[string]string{
		"python train.py --length={seq_len} {batch}": "python train.py --length=256 8",
		"python train.py --note 'two words'":         "python train.py --note 'two words'",
		"python train.py; rm $HOME":                  "python 'train.py;' rm '$HOME'",
	} {
		var r answer.Recommendation
		r.Subject = answer.Subject{Workload: "train", Params: map[string]string{proto.ParamCommand: text}}
		r.SeqLen = 256
		r.Batch = 8
		r.AllocatorCap = 100 * proto.MiB
		if got := RunCommand(r); got != "fleetctl run --cap 100MiB -- "+want {
			t.Errorf("%s: got %s", text, got)
		}
	}
}

func TestSplitCommandUndoesQuoting(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		word := rapid.StringOf(rapid.RuneFrom([]rune(`a '"\$;{é`)))
		words := proto.Command(rapid.SliceOfN(word, 1, 4).Draw(t, "words"))
		if got := splitCommand(words.String()); !slices.Equal(got, words) {
			t.Fatalf("got %q from %s", got, words)
		}
	})
}
