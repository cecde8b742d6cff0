package coordinator

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

// These are histories that have gone wrong, or nearly. Like the oracle, they judge by what the job needs now.

// sizes are some lengths at some batch sizes.
type sizes struct {
	from, to, step int
	batches        []int
}

func lengthsBetween(from, to, step int) sizes { return sizes{from, to, step, []int{1}} }

// survey fails if the job runs out of memory under a trusted quota or formula value. It returns the sizes at which
// either is not trusted.
func (r *rig) survey(when string, s sizes) (untrusted []facts.Size) {
	r.t.Helper()
	answers := r.toyAnswers()
	caps := answers.caps(quota.AllDrivers)
	for _, batch := range s.batches {
		for length := s.from; length <= s.to; length += s.step {
			size := facts.Size{SeqLen: length, Batch: batch}
			a, err := answers.quota(quota.AllDrivers, size)
			hasQuota := err == nil && a.Trusted
			if hasQuota {
				r.wantPass(when+": the quota", size, a.AllocatorCap)
			}
			piece, hasPiece := pieceAt(caps, size)
			hasFormula := hasPiece && *piece.Trusted
			if hasFormula {
				r.wantPass(when+": the formula", size, piece.Bytes(length, batch))
			}
			if !hasQuota || !hasFormula {
				untrusted = append(untrusted, size)
			}
		}
	}
	return untrusted
}

func (r *rig) wantPass(what string, size facts.Size, limit proto.Bytes) {
	r.t.Helper()
	cell := proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}
	passes, err := r.toy.passes(cell, 0, allocator.Limit{Cap: int64(limit), Device: int64(r.gpus[0].Total())})
	r.must(err)
	if !passes {
		r.t.Fatalf("%s of %v is trusted at %s, and the tensors take %s",
			what, size, limit.InMiB(), r.toy.tensorsIn(cell).InMiB())
	}
}

// wantTrusted is survey, and fails too unless every answer is trusted.
func (r *rig) wantTrusted(when string, s sizes) {
	r.t.Helper()
	if untrusted := r.survey(when, s); len(untrusted) > 0 {
		r.t.Fatalf("%s: these sizes are not trusted: %v", when, untrusted)
	}
}

// remeasureAll does what the warning about results that are out of date says.
func (r *rig) remeasureAll() {
	r.t.Helper()
	for isLast := false; !isLast; {
		reply, err := r.c.Submit(r.t.Context(), SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true})
		r.must(err)
		isLast = reply.Last
	}
	r.restLong()
}

func (r *rig) retractAll(id proto.MatrixID) {
	r.t.Helper()
	_, err := r.c.Retract(r.t.Context(), RetractRequest{Sweep: id, Cells: r.replica.View().Sweeps[id].Cells})
	r.must(err)
}

func TestARetractedSweepTakesItsCheckRunsAlong(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	m := toyMatrix{name: "a", axes: "seq_len: [64, 80, 96]"}
	all := lengthsBetween(64, 96, 1)
	wrong := r.sweepToy(m)
	r.toy.weights = 5000 * proto.MiB
	r.retractAll(wrong)
	r.survey("after the retraction", all)
	m.again = true
	r.sweepToy(m)
	r.wantTrusted("after --again", all)
	r.removeSweep(wrong)
	r.wantTrusted("after the removal", all)
}

func TestTakingBackAWrongRemeasure(t *testing.T) {
	t.Parallel()
	for _, removes := range []bool{false, true} {
		t.Run(fmt.Sprint("removed ", removes), func(t *testing.T) {
			r := newToyRig(t, sim.Driver)
			r.toy.weights = 5000 * proto.MiB
			m := toyMatrix{name: "a", axes: "seq_len: [64, 96, 128]"}
			all := lengthsBetween(64, 128, 1)
			r.sweepToy(m)
			r.toy.weights = 600 * proto.MiB
			m.remeasure = true
			wrong := r.sweepToy(m)
			r.toy.weights = 5000 * proto.MiB
			if removes {
				_, err := r.c.Retract(t.Context(), RetractRequest{Sweep: wrong, Remove: true})
				r.must(err)
			} else {
				r.retractAll(wrong)
			}
			r.survey("at once", all)
			r.restLong()
			r.wantTrusted("at rest", all)
		})
	}
}

func TestARepeatDoesNotKeepARemovedRemeasureInForce(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.toy.weights = 5000 * proto.MiB
	m := toyMatrix{name: "a", axes: "seq_len: [64, 96]"}
	right := r.sweepToy(m)
	_, err := r.c.Repeat(t.Context(), RepeatRequest{Of: right, Cells: r.replica.View().Sweeps[right].Cells, Repeats: 2})
	r.must(err)
	r.settle()
	r.toy.weights = 600 * proto.MiB
	m.remeasure = true
	m.again = true
	wrong := r.sweepToy(m)
	r.toy.weights = 5000 * proto.MiB
	r.removeSweep(wrong)
	r.wantTrusted("after the removal", lengthsBetween(64, 96, 1))
}

func TestAnotherTeamsSweepShowsThatTheJobHasGrown(t *testing.T) {
	t.Parallel()
	for _, axes := range []string{
		"seq_len: [32, 48]",
		"seq_len: [70, 90]",
		`seq_len: [64, 96], env: [{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}]`,
	} {
		t.Run(axes, func(t *testing.T) {
			r := newToyRig(t, sim.Driver)
			all := lengthsBetween(64, 96, 1)
			r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 80, 96]"})
			r.toy.weights = 5000 * proto.MiB
			r.sweepToy(toyMatrix{name: "b", axes: axes})
			r.survey("after the other sweep", all)
			r.remeasureAll()
			r.wantTrusted("after --remeasure", all)
		})
	}
}

func TestTheFirstRunOfARemeasureShowsThatTheJobHasGrown(t *testing.T) {
	t.Parallel()
	for _, rounds := range []int{1, 3, 9} {
		t.Run(fmt.Sprint(rounds, " runs"), func(t *testing.T) {
			r := newToyRig(t, sim.Driver)
			m := toyMatrix{name: "a", axes: "seq_len: [64, 72, 80, 88]"}
			all := lengthsBetween(64, 88, 1)
			r.sweepToy(m)
			r.toy.weights = 5000 * proto.MiB
			m.remeasure = true
			id := r.submitToy(m)
			for runs := len(r.toy.runs) + rounds; len(r.toy.runs) < runs; {
				r.step()
			}
			r.survey("during the sweep", all)
			_, err := r.c.Cancel(t.Context(), id)
			r.must(err)
			r.restLong()
			r.survey("after it was cancelled", all)
			r.remeasureAll()
			r.wantTrusted("after --remeasure", all)
		})
	}
}

func TestGrowthOutlastsARollback(t *testing.T) {
	t.Parallel()
	for name, upgrade := range map[string]func(*rigGPU){
		"driver": func(g *rigGPU) { g.Driver = nextDriver },
		"torch":  func(g *rigGPU) { g.Odd.Torch = newTorch },
	} {
		t.Run(name, func(t *testing.T) {
			r := newToyRig(t, sim.Driver)
			m := toyMatrix{name: "a", axes: "seq_len: [64, 96]"}
			all := lengthsBetween(64, 96, 1)
			r.sweepToy(m)
			before := r.gpus[0].Config
			upgrade(r.gpus[0])
			r.restLong()
			r.sweepToy(m)
			r.wantTrusted("after the upgrade", all)
			r.toy.weights = 2000 * proto.MiB
			m.remeasure = true
			r.sweepToy(m)
			r.wantTrusted("after --remeasure with the file", all)
			r.gpus[0].Config = before
			r.restLong()
			r.survey("after the rollback", all)
			r.remeasureAll()
			r.wantTrusted("after --remeasure", all)
		})
	}
}

func TestAQuotaWithoutADriverCoversTheGPUsOfToday(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.sweepToy(toyMatrix{name: "a", axes: "seq_len: [64, 128]"})
	r.gpus[0].Driver = nextDriver
	r.gpus[0].ContextOffset = 400 * proto.MiB
	r.restLong()
	size := facts.Size{SeqLen: 128, Batch: 1}
	unnamed, err := r.toyAnswers().quota("", size)
	r.must(err)
	all, err := r.toyAnswers().quota(quota.AllDrivers, size)
	r.must(err)
	if unnamed.Trusted || unnamed.Reserve != all.Reserve {
		t.Errorf("without a driver, the reserve is %s (trusted: %v), and for all drivers %s",
			unnamed.Reserve.InMiB(), unnamed.Trusted, all.Reserve.InMiB())
	}
}

func TestOverlappingSweepsAllGetCheckRuns(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver, sim.Driver)
	all := sizes{64, 128, 7, []int{1, 2, 4}}
	r.submitToy(toyMatrix{name: "wide", axes: "seq_len: [64, 96, 128], batch: [1, 4]", more: withPolicy})
	r.step()
	r.submitToy(toyMatrix{name: "narrow", axes: "seq_len: [32, 48]", more: withPolicy})
	r.restLong()
	r.wantTrusted("after both submissions", all)
	for _, g := range r.gpus {
		g.Driver = nextDriver
	}
	r.restLong()
	r.wantTrusted("after a driver upgrade", all)
}

func TestAJobWithAStepInItsMemoryStaysTrusted(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.toy.hump = 500 * proto.MiB
	m := toyMatrix{name: "a", axes: "seq_len: [24, 32, 48, 64]"}
	r.sweepToy(m)
	r.sweepToy(toyMatrix{name: "b", axes: "seq_len: [28, 56]"})
	m.remeasure = true
	r.sweepToy(m)
	r.wantTrusted("after three sweeps", lengthsBetween(24, 64, 1))
	if increases := r.replica.View().Inventory.Increases; len(increases) > 0 {
		t.Errorf("the job has the increases %+v", increases)
	}
}

func TestNoisyTeamsDoNotOutdateEachOther(t *testing.T) {
	t.Parallel()
	r := newToyRig(t, sim.Driver)
	r.toy.noise = func() proto.Bytes { return proto.Bytes(r.random.IntN(31)) * oracleNoise / 30 }
	teams := []toyMatrix{{name: "a", axes: "seq_len: [64, 68, 72, 76]"}, {name: "b", axes: "seq_len: [80, 84, 88, 92]"}}
	for round := range 6 {
		m := teams[round%2]
		m.remeasure = round > 1
		r.sweepToy(m)
		if outdated := r.outdated(); len(outdated) > 0 {
			t.Fatalf("after sweep %d, these are out of date: %v", round+1, outdated)
		}
	}
}
