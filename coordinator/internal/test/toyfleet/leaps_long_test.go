//go:build long

package toyfleet

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestWorkspacesAreLeftOutOnlyIfTheJobCanDoWithoutThem(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ needsWorkspaces, usesFFT, areLeftOut bool }{
		"convolutions":         {areLeftOut: true},
		"needed workspaces":    {needsWorkspaces: true},
		"convolutions and FFT": {usesFFT: true},
	} {
		r := NewToyRig(t, sim.Driver)
		r.Toy.Convolutions = Convolutions{Network: UNet, Seed: 9, NeedsWorkspaces: c.needsWorkspaces}
		if c.usesFFT {
			r.Toy.Spoil = func(_ proto.Task, result *proto.Result) {
				result.Evidence.Meters.FFTPlans = proto.FFTPlans{Cached: 1, Limit: 4096}
			}
		}
		r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [256, 384, 512], batch: 4", Search: "checks: 4"})
		for _, program := range r.Replica.View().Programs {
			model, err := r.FullAdviser().Library.Family(program.Digest)
			r.Must(err)
			if model.Leaps().IsZero() == c.areLeftOut {
				t.Errorf("%s: the model leaves out %+v", name, model.Leaps())
			}
		}

		answers := r.ToyAnswers()
		size := facts.Size{SeqLen: 300, Batch: 4}
		a, err := answers.Quota(answer.AllDrivers, size)
		r.Must(err)
		piece, _ := PieceAt(answers.Caps(answer.AllDrivers), size)
		saysAdaptive := func(reason proto.Reason) bool { return strings.HasPrefix(reason.Message, "adaptive: ") }
		for _, reasons := range [][]proto.Reason{a.Reasons, piece.Reasons} {
			if slices.ContainsFunc(reasons, saysAdaptive) == c.needsWorkspaces {
				t.Errorf("%s: an answer has the reasons %v", name, reasons)
			}
		}
	}
}

func TestAQuotaKeepsItsMarginForLeapsWhileTheMemoryModelCannotBeRead(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Convolutions = Convolutions{Network: UNet, Seed: 9}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [256, 384, 512], batch: 4", Search: "checks: 4"})
	without := r.ToyAnswers()
	without.Library.Family = func(proto.Digest) (*allocator.Family, error) {
		return nil, errors.New("the trace store does not answer")
	}
	caps := r.ToyAnswers().Caps(answer.AllDrivers)
	for _, length := range []int{270, 300, 410, 470} {
		size := facts.Size{SeqLen: length, Batch: 4}
		a, err := without.Quota(answer.AllDrivers, size)
		r.Must(err)
		piece, _ := PieceAt(caps, size)
		if want := piece.Bytes(length, 4); !a.Trusted || a.AllocatorCap < want {
			t.Errorf("length %d gets %s, and the formula gives %s: %v", length, a.AllocatorCap, want, a.Reasons)
		}
	}
}
