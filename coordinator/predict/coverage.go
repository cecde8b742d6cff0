package predict

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// A group's range grows in stages, one for each sweep that widens it. A stage is checked if runs lie in each zone of
// the sizes that it adds to the last checked one. Only runs that were paid for during the stage count, so a formula
// that grows needs new ones, and no later sweep can undo a stage's verdict.

// stage is a group's range between two raft indexes.
type stage struct {
	sizes       formulaset.Sizes
	from, until uint64
	// open are the zones that lack a run.
	open []checkruns.Zone
}

// coverage says for which of a group's sizes its runs vouch.
type coverage struct {
	stages []stage
	// checked is the range of the last stage that is checked.
	checked formulaset.Sizes
	// swept has every size that a matrix asked for, and whether test runs have found its boundary.
	swept map[checkruns.Size]bool
}

// findCoverage judges the stages of a group. Of picker it uses only which sizes are left for check runs.
func findCoverage(in fitInputs, picker checkruns.Group) coverage {
	c := coverage{stages: listStages(in), swept: map[checkruns.Size]bool{}}
	for _, rec := range in.swept {
		at := checkSizeOf(rec)
		c.swept[at] = c.swept[at] || wasTested(rec)
	}
	for i := range c.stages {
		s := &c.stages[i]
		gained := s.sizes.Without(c.checked...)
		if len(gained) == 0 {
			continue
		}
		runs := in.listCheckRuns(*s)
		// Cells stand in for check runs only where none can be made, and not because the job rejects all other sizes.
		hasRun := slices.ContainsFunc(runs, checkruns.Zone{Sizes: gained}.Contains)
		cellsCount := hasRun || c.isAllSwept(gained)
		zones := checkruns.ListZones(gained, c.checked)
		if hasRun && in.keepsOldVerdict(*s, len(zones), len(runs)) {
			zones = nil
		}
		for _, z := range zones {
			if slices.ContainsFunc(runs, z.Contains) {
				continue
			}
			if !cellsCount || c.countTested(z.Sizes) == 0 || picker.CanRunIn(z) {
				s.open = append(s.open, z)
			}
		}
		if len(s.open) == 0 {
			c.checked = s.sizes
		}
	}
	return c
}

// listStages returns the stages of a group's range, oldest first. The last has the whole range.
func listStages(in fitInputs) (stages []stage) {
	bySweep := lists.Group(in.swept, in.firstAsked)
	slices.SortFunc(bySweep, func(a, b []*registry.Record) int {
		return cmp.Compare(in.firstAsked(a[0]), in.firstAsked(b[0]))
	})
	g := in.group
	g.Swept = nil
	for i, records := range bySweep {
		g.Swept = append(g.Swept, lists.Map(records, sizeOf)...)
		if len(g.Swept) == 1 && i < len(bySweep)-1 { // a single cell had no formula
			continue
		}
		next := stage{sizes: g.Range(), until: math.MaxUint64}
		if len(stages) > 0 {
			last := &stages[len(stages)-1]
			if len(next.sizes.Without(last.sizes...)) == 0 {
				continue
			}
			next.from = in.firstAsked(records[0])
			last.until = next.from
		}
		stages = append(stages, next)
	}
	return stages
}

func (s stage) spans(index uint64) bool { return s.from <= index && index < s.until }

// submitted returns the raft index of a sweep, or 0 if it has been removed.
func (in fitInputs) submitted(id proto.MatrixID) uint64 {
	return cmp.Or(in.view.Sweeps[id], &registry.Sweep{}).Index
}

// firstAsked returns the raft index of the first sweep that asked for a cell.
func (in fitInputs) firstAsked(rec *registry.Record) uint64 {
	if len(rec.Sweeps) == 0 {
		return 0
	}
	return slices.Min(lists.Map(rec.Sweeps, in.submitted))
}

// listCheckRuns returns the sizes that the check runs of a stage have tested.
func (in fitInputs) listCheckRuns(s stage) (sizes []checkruns.Size) {
	for _, rec := range slices.Concat(in.Records, in.Checks) {
		if rec.Tested() && s.spans(in.submitted(rec.Check.Sweep)) {
			sizes = append(sizes, checkSizeOf(rec))
		}
	}
	return sizes
}

// keepsOldVerdict reports whether the first stage has one zone, has as many runs as its sweep allows, and was stored as
// checked. Only releases up to 0.9.0 did that without a run at the long end, and such a formula stays checked.
func (in fitInputs) keepsOldVerdict(s stage, zones, runs int) bool {
	if s.from > 0 || zones != 1 || !in.wasStoredAsChecked(s.sizes) {
		return false
	}
	return slices.ContainsFunc(slices.Concat(in.Records, in.Checks), func(rec *registry.Record) bool {
		if !rec.Tested() {
			return false
		}
		sweep := in.view.Sweeps[rec.Check.Sweep]
		return sweep != nil && s.spans(sweep.Index) && runs >= sweep.Search.Checks
	})
}

// wasStoredAsChecked reports whether a revision of the group's formulas was checked at all of these sizes.
func (in fitInputs) wasStoredAsChecked(sizes formulaset.Sizes) bool {
	return slices.ContainsFunc(in.view.Revisions(in.Key), func(set *registry.CoefficientSet) bool {
		passed := lists.Keep(set.Models, func(c proto.Coefficients) bool { return c.LimitModel().Checked.Passed() })
		return len(sizes.Without(formulaset.Set(passed).Sizes()...)) == 0
	})
}

// wasTested reports whether a cell's test runs have found its boundary, and not only a bound.
func wasTested(rec *registry.Record) bool {
	tested := []proto.CellState{proto.CellCertified, proto.CellBisected, proto.CellAdaptive}
	return slices.Contains(tested, rec.State()) && !rec.IsBound()
}

func checkSizeOf(rec *registry.Record) checkruns.Size { return checkruns.Size(sizeOf(rec)) }

func (c coverage) listSwept(sizes formulaset.Sizes) (found []checkruns.Size) {
	for at := range c.swept {
		if sizes.Contains(at.SeqLen, at.Batch) {
			found = append(found, at)
		}
	}
	return found
}

func (c coverage) isAllSwept(sizes formulaset.Sizes) bool {
	return float64(len(c.listSwept(sizes))) == sizes.Count()
}

func (c coverage) countTested(sizes formulaset.Sizes) float64 {
	return float64(len(lists.Keep(c.listSwept(sizes), func(at checkruns.Size) bool { return c.swept[at] })))
}

// openZones returns the zones in which a sweep's check runs are still needed.
func (c coverage) openZones(sweep *registry.Sweep) []checkruns.Zone {
	for _, s := range c.stages {
		if s.spans(sweep.Index) {
			return s.open
		}
	}
	return nil
}

// judge returns how a finished piece was tested, given the counts and the last round of the group's check runs.
func (c coverage) judge(d proto.Domain, counted proto.Checked) *proto.Checked {
	switch {
	case c.countTested(formulaset.Sizes{d}) == formulaset.Area(d):
		counted.Verdict = proto.CheckPassed
	case counted.Verdict == proto.CheckMissed:
	case c.checked.Covers(d):
		counted.Verdict = proto.CheckPassed
	default: // without runs, so that clients of version 0.5.0 do not take it for checked
		counted = proto.Checked{Verdict: proto.CheckUntested}
	}
	return &counted
}

// advise says what would get the whole range checked, if more check runs would not. Otherwise it returns "".
func (c coverage) advise() string {
	var sizes []string
	for _, z := range c.stages[len(c.stages)-1].open {
		if !c.isAllSwept(z.Sizes) {
			return ""
		}
		largest := slices.MaxFunc(c.listSwept(z.Sizes), func(a, b checkruns.Size) int {
			return cmp.Or(a.SeqLen-b.SeqLen, a.Batch-b.Batch)
		})
		if !c.swept[largest] {
			sizes = lists.AddNew(sizes, fmt.Sprintf("length %d at batch %d", largest.SeqLen, largest.Batch))
		}
	}
	if len(sizes) == 0 {
		return ""
	}
	return fmt.Sprintf("%ssweep %s with search.certify: edges, since no size is left for a check run",
		formulaset.CheckAdvice, strings.Join(sizes, " and "))
}
