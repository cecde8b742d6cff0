package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// newLuckyRig returns a fleet whose job is noisy, but does not show that in the first recording of each length.
func newLuckyRig(t *testing.T, lengths []int) *Rig {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = func() proto.Bytes {
		if len(r.Toy.Runs) < len(lengths) {
			return 0
		}
		return luckyNoise
	}
	return r
}

const luckyNoise = 48 * proto.MiB

// listTrusted returns those of some lengths whose quota is trusted. It fails if one of them has no room for the noise.
func (r *Rig) listTrusted(lengths []int) (trusted []int) {
	r.T.Helper()
	for _, length := range lengths {
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: length, Batch: 1})
		if err != nil || !a.Trusted {
			continue
		}
		trusted = append(trusted, length)
		need := r.Toy.TensorsIn(proto.Cell{SeqLen: length, Batch: 1}) + luckyNoise
		if a.AllocatorCap < need {
			r.T.Fatalf("length %d has the trusted cap %s, but its tensors take %s", length, a.AllocatorCap, need)
		}
	}
	return trusted
}

func TestARecordingIsNotTrustedBeforeItsTestRuns(t *testing.T) {
	lengths := []int{64, 96, 128}
	matrix := Matrix{Name: "rig", Axes: "seq_len: [64, 96, 128]", Search: uncheckedSearch}
	r := newLuckyRig(t, lengths)
	id := r.SubmitToy(matrix)
	for len(r.Toy.Runs) < len(lengths) {
		r.Step()
		r.listTrusted(lengths)
	}

	_, err := r.Leader.Cancel(t.Context(), id)
	r.Must(err)
	r.RestLong()
	r.listTrusted(lengths)
	a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1})
	r.Must(err)
	if said := a.WarningList().Messages(); !slices.Contains(said, wording.OnlyRecorded().Message) {
		t.Errorf("a cancelled cell has the warnings %q", said)
	}

	r.SubmitToy(matrix)
	r.listTrusted(lengths)
	for r.Step() {
		r.listTrusted(lengths)
	}
	r.RestLong()
	if trusted := r.listTrusted(lengths); !slices.Equal(trusted, lengths) {
		t.Errorf("after the matrix was submitted again, only the lengths %v are trusted", trusted)
	}
}

func TestAResultKeepsItsTrustWhileAnotherSweepTestsIt(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "team-a", Axes: "seq_len: 64", Search: uncertifiedSearch})
	r.SubmitToy(Matrix{Name: "team-b", Axes: "seq_len: 64", Search: uncheckedSearch})
	for isBusy := true; isBusy; isBusy = r.Step() {
		a, err := r.ToyAnswers().Quota(sim.Driver, facts.Size{SeqLen: 64, Batch: 1})
		r.Must(err)
		if !a.Trusted {
			t.Fatalf("after %d runs, the quota has the warnings %q", len(r.Toy.Runs), a.Warnings())
		}
	}
}

func TestARecordedSizeIsNotSaidToBeSweptOnlyElsewhere(t *testing.T) {
	r := NewToyRig(t, sim.Driver)
	matrix := Matrix{Name: "rig", Axes: "seq_len: [64, 96]", Search: uncheckedSearch}
	r.SweepToy(matrix)
	r.Add(NextDriver)
	matrix.Name = "next"
	id := r.SubmitToy(matrix)
	r.Step()
	_, err := r.Leader.Cancel(t.Context(), id)
	r.Must(err)

	recorded := r.Toy.Runs[len(r.Toy.Runs)-1].Cell
	said := r.askToy(NextDriver, recorded.SeqLen).WarningList().Doubts().Messages()
	if !slices.Equal(said, []string{wording.OnlyRecorded().Message}) {
		t.Errorf("%s has the warnings %q", recorded, said)
	}
}
