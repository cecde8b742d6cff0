package predict

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func steady(int, int) int { return 30 }

// grid is the sizes of a sweep, under one driver or else the simulator's.
type grid struct {
	lengths, batches []int
	driver           string
}

var firstGrid = grid{lengths: []int{64, 96, 128, 192}, batches: []int{2, 4}}

func (f *simFleet) submit(id proto.MatrixID, search proto.Search, g grid) {
	cell := proto.Cell{Workload: proto.Workload{Name: "my:job"}, GPU: sim.GPU, Driver: sim.Driver,
		QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
	if g.driver != "" {
		cell.Driver = g.driver
	}
	add := registry.AddSweep{ID: id, Origin: proto.OriginSimulated, Search: search}
	for _, cell.SeqLen = range g.lengths {
		for _, cell.Batch = range g.batches {
			add.Cells = append(add.Cells, cell)
		}
	}
	f.apply(registry.Command{AddSweep: &add})
}

// served returns the pieces of the cap that a scheduler pulls for all drivers, or for the only one.
func (f *simFleet) served() []proto.Coefficients {
	book := revision.Open(f.replica.View(), nil)
	query := revision.Query{Groups: book.View.GroupKeys()}
	if len(query.Groups) == 0 {
		return nil
	}
	if len(query.Groups) > 1 {
		for _, set := range book.View.Coefficients {
			query.Drivers = append(query.Drivers, set.Models[0].Group.Driver)
		}
		slices.Sort(query.Drivers)
		query.All = true
	}
	return book.Read(query).Set.Target(proto.TargetCap)
}

// step makes the fits that are due or else one round of runs, and reports whether there was anything to do.
func (f *simFleet) step() bool {
	actions := plan.Next(f.replica.View())
	for _, fit := range actions.Fit {
		if err := f.predict.Fit(f.t.Context(), fit); err != nil {
			f.t.Fatal(err)
		}
	}
	if len(actions.Fit) == 0 && !actions.Empty() {
		f.round()
	}
	return !actions.Empty()
}

// finish works until nothing is left to do, and returns each different formula that was served on the way.
func (f *simFleet) finish() (seen [][]proto.Coefficients) {
	const mostSteps = 500
	for range mostSteps {
		if now := f.served(); now != nil && (seen == nil || !reflect.DeepEqual(now, seen[len(seen)-1])) {
			seen = append(seen, now)
		}
		if !f.step() {
			return seen
		}
	}
	f.t.Fatal("the fleet never comes to rest")
	return nil
}

func sweptFleet(t *testing.T, j job) *simFleet {
	f := fleetOf(t, j)
	f.submit("first", checks(24), firstGrid)
	f.finish()
	return f
}

// verdictAt returns "" for a size without a formula.
func verdictAt(pieces []proto.Coefficients, seqLen, batch int) string {
	for _, c := range pieces {
		if c.Domain.Contains(seqLen, batch) {
			return c.Checked.Verdict
		}
	}
	return ""
}

func verdictsAt(seen [][]proto.Coefficients, seqLen, batch int) (verdicts []string) {
	for _, pieces := range seen {
		verdicts = append(verdicts, verdictAt(pieces, seqLen, batch))
	}
	return verdicts
}

func TestAFirstSweepServesOneMarkedDraft(t *testing.T) {
	f := fleetOf(t, steady)
	f.submit("first", checks(24), firstGrid)
	if got := verdictsAt(f.finish(), 100, 3); !slices.Equal(got, []string{proto.CheckDraft, proto.CheckPassed}) {
		t.Errorf("the verdicts were %q", got)
	}
}

func TestSweepingMoreSizesGivesOneRevision(t *testing.T) {
	for name, lengths := range map[string][]int{"denser": {80, 112, 160}, "wider": {32, 256}, "slow to fit": {3000}} {
		t.Run(name, func(t *testing.T) {
			f := sweptFleet(t, steady)
			before := f.served()
			f.submit("more", checks(24), grid{lengths: lengths, batches: []int{2, 4}})
			seen := f.finish()
			if len(seen) != 2 || !reflect.DeepEqual(seen[0], before) || seen[1][0].Revision > before[0].Revision+1 {
				t.Fatalf("a scheduler saw the verdicts %q, and revision %d last", verdictsAt(seen, 100, 3),
					f.served()[0].Revision)
			}
			if _, passed := countChecks(seen[1]); !passed || verdictAt(seen[1], lengths[0], 3) == "" {
				t.Errorf("the successor is unchecked or too narrow: %+v", seen[1])
			}
		})
	}
}

func TestACancelledSweepHarmsNothing(t *testing.T) {
	settleSomeCells := func(f *simFleet) {
		for len(plan.Next(f.replica.View()).Settle) == 0 {
			f.step()
		}
		for _, settle := range plan.Next(f.replica.View()).Settle[1:] {
			f.apply(registry.Command{Settle: &settle})
		}
	}
	startChecks := func(f *simFleet) {
		for len(f.replica.View().Sweeps["more"].Checks) == 0 {
			f.step()
		}
	}
	moments := map[string]func(*simFleet){"among its cells": settleSomeCells, "in its checks": startChecks}
	for name, work := range moments {
		t.Run(name, func(t *testing.T) {
			f := sweptFleet(t, steady)
			before := formulaset.Set(f.served()).Sizes().Span()
			f.submit("more", checks(24), grid{lengths: []int{160, 256}, batches: []int{2, 8}})
			work(f)
			f.apply(registry.Command{CancelSweep: &registry.CancelSweep{ID: "more"}})
			for _, pieces := range f.finish() {
				span := formulaset.Set(pieces).Sizes().Span()
				if _, passed := countChecks(pieces); !passed || span != before {
					t.Errorf("the formula has %v, and is checked: %t", span, passed)
				}
			}
		})
	}
}

func TestARunAboveTheFormulaRaisesItWhileOtherCellsWait(t *testing.T) {
	f := fleetOf(t, spike)
	f.submit("first", checks(0), firstGrid)
	f.finish()
	if limit, _ := capAt(f.served(), spikeLength, 4); job(spike).fits(spikeLength, 4, limit) {
		t.Fatal("the formula is high enough already")
	}
	f.submit("more", checks(24), grid{lengths: []int{spikeLength}, batches: []int{4}})
	for !f.settled() {
		f.round()
	}
	f.submit("waiting", checks(24), grid{lengths: []int{256}, batches: []int{4}})
	raised := f.served()
	if limit, _ := capAt(raised, spikeLength, 4); limit < f.quota(spikeLength, 4) || raised[0].Revision != 0 {
		t.Errorf("the cap is %s under revision %d", limit, raised[0].Revision)
	}
	warnings := strings.Join(formulaset.Set(raised).Breakdown().Warnings, "\n")
	if verdictAt(raised, 64, 2) != proto.CheckMissed || !strings.Contains(warnings, "length 150 at batch 4") {
		t.Errorf("the verdict is %q, with the warnings %q", verdictAt(raised, 64, 2), warnings)
	}
	for _, pieces := range f.finish() {
		if limit, _ := capAt(pieces, spikeLength, 4); !job(spike).fits(spikeLength, 4, limit) {
			t.Errorf("revision %d has fallen back to %s", pieces[0].Revision, limit)
		}
	}
}

// The new cell lies outside the formula, but corrects the memory model for the sizes within.
func TestACorrectedModelEndsTheServiceOfAFormula(t *testing.T) {
	f := fleetOf(t, padded)
	f.submit("first", checks(0), firstGrid)
	f.finish()
	f.submit("more", checks(24), grid{lengths: []int{201, 233}, batches: []int{2, 4}})
	for len(plan.Next(f.replica.View()).Fit) == 0 {
		f.round()
	}
	f.step()
	if limit, _ := capAt(f.served(), 151, 3); limit < f.quota(151, 3) {
		t.Errorf("the formula gives %s, and the quota is %s", limit, f.quota(151, 3))
	}
}

// storeForAllDrivers stores what is served as a revision, as the leader would.
func (f *simFleet) storeForAllDrivers() {
	view := f.replica.View()
	pieces := f.served()
	fit := view.Coefficients[view.GroupKeys()[0]]
	stored := registry.Revision{Key: registry.AllDriversKey(pieces[0]), Base: fit.Key, Fit: fit.Revision}
	for i, c := range fit.Models {
		if c.IsLimit() {
			stored.Pieces = append(stored.Pieces, registry.Piece{Item: i})
		}
	}
	add := registry.AddRevisions{Seen: view.AppliedIndex, Revisions: []registry.Revision{stored}}
	f.apply(registry.Command{AddRevisions: &add})
}

func TestTheFormulaForAllDriversGrowsWhenEachHasFinished(t *testing.T) {
	const other = "600.1"
	f := sweptFleet(t, steady)
	f.submit("other", checks(24), grid{firstGrid.lengths, firstGrid.batches, other})
	f.finish()
	f.storeForAllDrivers()
	f.submit("wider", checks(24), grid{lengths: []int{256}, batches: []int{2, 4}})
	f.finish()
	f.submit("wider-too", checks(24), grid{[]int{256}, []int{2, 4}, other})
	seen := f.finish()
	if got := slices.Compact(verdictsAt(seen, 200, 3)); !slices.Equal(got, []string{"", proto.CheckPassed}) {
		t.Errorf("a new size had the verdicts %q", got)
	}
	for _, pieces := range seen {
		if _, passed := countChecks(pieces); !passed {
			t.Errorf("the formula for %v is unchecked", formulaset.Set(pieces).Sizes())
		}
	}
}

func TestAnEstimateFromADraftIsADraft(t *testing.T) {
	f := fleetOf(t, steady)
	f.submit("first", checks(24), firstGrid)
	for f.served() == nil {
		f.step()
	}
	book := revision.Open(f.replica.View(), nil)
	answer := book.Read(revision.Query{Groups: book.View.GroupKeys(), Drivers: []string{sim.Driver, "600.1"}})
	if got := verdictAt(answer.Set, 100, 3); got != proto.CheckDraft || len(answer.Missing) == 0 {
		t.Errorf("the verdict is %q, and missing are %+v", got, answer.Missing)
	}
}
