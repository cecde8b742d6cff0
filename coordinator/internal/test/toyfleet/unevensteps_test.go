package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

func hasMarginFor(a answer.Recommendation, why string) bool {
	isIt := func(m answer.Margin) bool { return m.Rule == sizing.InputOrders && m.Why == why }
	return slices.ContainsFunc(a.Margins, isIt)
}

// wantMarginForSteps expects that a quota exceeds the one for even steps by what a replayed long run has lost.
func wantMarginForSteps(t *testing.T, got answer.Recommendation, without proto.Bytes) {
	t.Helper()
	forSteps := sizing.Margins(got.Margins).Total(sizing.InputOrders)
	if !hasMarginFor(got, sizing.ReplayedUnevenSteps) || got.Quota != without+forSteps {
		t.Errorf("the quota is %s with the margins %v, and %s for even steps", got.Quota, got.Margins, without)
	}
}

func sweepEvenAndUneven(t *testing.T, m Matrix) (even, uneven *Rig) {
	even = NewToyRig(t, sim.Driver)
	even.SweepToy(m)
	uneven = reachUpTo(NewToyRig(t, sim.Driver), proto.MaxSeqLen)
	uneven.SweepToy(m)
	return even, uneven
}

func TestAJobWithUnevenStepsGetsAMarginInQuotasAndFormulas(t *testing.T) {
	t.Parallel()
	even, uneven := sweepEvenAndUneven(t, Matrix{Name: "a", Axes: "seq_len: [32, 48]"})

	for length := 32; length <= 48; length += 4 {
		wantTrust(uneven, ofLength(length))
		got := uneven.askToy(sim.Driver, length)
		wantMarginForSteps(t, got, even.askToy(sim.Driver, length).Quota)

		piece, _ := PieceAt(uneven.ToyAnswers().Caps(sim.Driver), ofLength(length))
		if limit := piece.Bytes(length, 1); limit < got.Quota || limit > got.Quota+got.Boundary-uneven.Toy.Weights {
			t.Errorf("at length %d the formula gives %s, and the quota is %s", length, limit, got.Quota)
		}
	}
}

func TestUnevenStepsWithoutAMemoryModelGetRoomForTheLargestTensors(t *testing.T) {
	t.Parallel()
	even, uneven := sweepEvenAndUneven(t, Matrix{Name: "a", Axes: "seq_len: [48]"})

	got := uneven.askToy(sim.Driver, 48)
	rest := got.Boundary - uneven.Toy.Weights
	more := got.Quota - even.askToy(sim.Driver, 48).Quota
	isInRange := rest/3+proto.DefaultStep < more && more <= rest+proto.DefaultStep
	if !hasMarginFor(got, sizing.BoundedUnevenSteps) || !isInRange {
		t.Errorf("a job that needs %s beyond its weights gets the margins %v", rest, got.Margins)
	}
}

func TestTheFormulaOfABisectedJobWithUnevenStepsCoversItsQuotas(t *testing.T) {
	t.Parallel()
	even, uneven := sweepEvenAndUneven(t, Matrix{Name: "a", Axes: "seq_len: [32, 48]", Search: "strategy: bisect"})

	for _, length := range []int{40, 48} {
		wantTrust(uneven, ofLength(length))
		quota := uneven.askToy(sim.Driver, length).Quota
		piece, _ := PieceAt(uneven.ToyAnswers().Caps(sim.Driver), ofLength(length))
		if without := even.askToy(sim.Driver, length).Quota; quota <= without || piece.Bytes(length, 1) < quota {
			t.Errorf("length %d gets %s, %s from its formula and %s with even steps",
				length, quota, piece.Bytes(length, 1), without)
		}
	}
}

// The formula of such a job lies far above most of its quotas, so it must not speak for the smaller sizes.
func TestTheLargestLengthWithUnevenStepsIsNotHeldToTheFormula(t *testing.T) {
	t.Parallel()
	r := &setRig{Rig: reachUpTo(NewToyRig(t, sim.Driver), proto.MaxSeqLen)}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 128, 256]"})

	const length = 110
	limit := r.askAlone(ofLength(length)).Quota
	if piece, _ := PieceAt(r.ToyAnswers().Caps(sim.Driver), ofLength(length)); piece.Bytes(length*9/10, 1) <= limit {
		t.Fatal("the formula is too tight to show anything")
	}

	largest, err := r.keptAdviser().FindLargest(r.questionFor(facts.Size{Batch: 1}), limit)
	r.Must(err)
	if !largest.At.Trusted || largest.At.Quota > limit || largest.Value < length*95/100 {
		t.Errorf("length %d gets %s, but the largest for that is %d with %s and the reasons %v",
			length, limit, largest.Value, largest.At.Quota, largest.At.Reasons)
	}
}

// widenedBetween is a job that takes four times as many tokens at some lengths.
type widenedBetween proto.Range

func (lengths widenedBetween) Reshape(size facts.Size) (facts.Size, proto.Bytes) {
	if lengths[0] <= size.SeqLen && size.SeqLen <= lengths[1] {
		size.SeqLen *= 4
	}
	return size, 0
}

// The long run of the largest length has not come near the spike, so its margin is too small there.
func TestASpikeWithUnevenStepsKeepsItsOwnMarginInASet(t *testing.T) {
	t.Parallel()
	r := &setRig{Rig: reachUpTo(NewToyRig(t, sim.Driver), proto.MaxSeqLen)}
	r.Toy.Shape = widenedBetween{60, 64}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [56, 64, 72]"})

	r.wantCovered(r.askRange(56, 72, answer.Loop{EmptyCache: true}), singleInputs(60, 64))
}
