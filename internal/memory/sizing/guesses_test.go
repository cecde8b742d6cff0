package sizing

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func TestTheMarginForADoubtFollowsItsSize(t *testing.T) {
	most := Evidence{Boundary: 4000 * proto.MiB, Fixed: 800 * proto.MiB, Kind: Sparse}
	for doubt, want := range map[proto.Bytes]proto.Bytes{0: 0, 2: 32, 20: 320, 200: 800} {
		if got := AllowForDoubt(doubt*proto.MiB, most); got != want*proto.MiB {
			t.Errorf("a doubt of %d MiB gets %s, want %d MiB", doubt, got, want)
		}
	}
}

func TestTheMarginForLeaps(t *testing.T) {
	for name, c := range map[string]struct {
		leaps allocator.Leaps
		want  proto.Bytes
	}{
		"none":               {allocator.Leaps{}, 0},
		"small workspaces":   {allocator.Leaps{Workspace: 1.0 / 128, Tensor: 0.375}, 128},
		"few large tensors":  {allocator.Leaps{Workspace: 2, Tensor: 0.375}, 768},
		"many small tensors": {allocator.Leaps{Workspace: 2, Tensor: 0.0625}, 512},
		"a large gradient":   {allocator.Leaps{Workspace: 2, Tensor: 0.0625, FixedTensor: 400 << 20}, 800},
		"small gradients":    {allocator.Leaps{Workspace: 0.25, Tensor: 0.125, GrowsSmallPool: true}, 1024},
		"and a larger leap":  {allocator.Leaps{Workspace: 2, Tensor: 0.125, GrowsSmallPool: true}, 2048},
	} {
		if got := AllowForLeaps(c.leaps, 1024*proto.MiB); got != c.want*proto.MiB {
			t.Errorf("%s: got %s, want %d MiB", name, got, c.want)
		}
	}
}

func TestGuessesAndTheKindOfEvidenceShareOneMargin(t *testing.T) {
	for forGuesses, want := range map[proto.Bytes]proto.Bytes{20: 50, 80: 80} {
		e := Evidence{Boundary: 1000 * proto.MiB, Kind: Approximate, ForGuesses: forGuesses * proto.MiB}
		if got := Size(e, cards.Card{}).Margins.Total(Fragmentation); got != want*proto.MiB {
			t.Errorf("with %d MiB for guesses: got %s, want %d MiB", forGuesses, got, want)
		}
	}
}
