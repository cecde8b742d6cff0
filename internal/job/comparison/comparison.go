// Package comparison compares the settings of a sweep: what each does to the boundary, to the peak without a cap and to
// the time, and which needs least. It compares only cells of the same size, GPU model and driver.
package comparison

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// DefaultName stands for no variables and no chunks.
const DefaultName = "default"

// OfSweep returns a comparison for each GPU model on which a finished sweep has several settings.
func OfSweep(view registry.View, sweep *registry.Sweep) []proto.SettingsComparison {
	records := lists.Map(sweep.Cells, func(id proto.CellID) *registry.Record { return view.RecordOf(sweep, id) })
	return ofCells(lists.Keep(records, func(r *registry.Record) bool { return !sweep.OnlyTestsLimit(r.Cell.Workload) }))
}

func ofCells(records []*registry.Record) (comparisons []proto.SettingsComparison) {
	for _, ofGPU := range lists.Group(records, func(r *registry.Record) string { return r.Cell.GPU }) {
		all := groupBySettings(ofGPU)
		if len(all) > 0 && all[0].hasBoundary() {
			comparisons = append(comparisons, compare(ofGPU[0].Cell.GPU, all))
		}
	}
	return comparisons
}

// settings are the results of the cells with one environment, chunk size and combination of parameters.
type settings struct {
	proto.ComparedSettings
	workload proto.Workload
	results  map[place]result
	// outside is the memory outside the allocator, from all recordings that differ only in the allocator's settings.
	outside map[place]proto.Bytes
	// tooLarge counts the places where the job does not fit, though it does under other settings.
	tooLarge int
	// overgrown says that the cache grows far beyond the need without a cap, though it does not fill the card.
	overgrown bool
}

func (s *settings) hasBoundary() bool {
	for _, r := range s.results {
		if r.boundary > 0 {
			return true
		}
	}
	return false
}

// groupBySettings puts the baseline first: the default settings, or else the plainest that have a boundary.
// It returns nothing if all cells have the same settings.
func groupBySettings(records []*registry.Record) (all []*settings) {
	variants := variant.NamesOf(records, func(r *registry.Record) proto.Workload { return r.Cell.Workload })
	groups := lists.Group(records, func(r *registry.Record) string { return nameOf(r.Cell, variants) })
	if len(groups) < 2 {
		return nil
	}
	card := findCardMemory(records)
	outside := map[string]map[place]proto.Bytes{}
	for _, group := range groups {
		cell := group[0].Cell
		program := fmt.Sprint(cell.ChunkSize, cell.ProgramEnv(), variants.Params(cell.Workload))
		if outside[program] == nil {
			outside[program] = map[place]proto.Bytes{}
		}
		s := &settings{workload: cell.Workload, results: map[place]result{}, outside: outside[program]}
		s.Name = nameOf(cell, variants)
		s.Params = variants.Params(cell.Workload)
		s.ChunkSize = cell.ChunkSize
		s.Env = map[string]string{}
		maps.Copy(s.Env, cell.Env)
		for _, rec := range group {
			r := readResult(rec, card)
			s.results[placeOf(rec.Cell)] = r
			s.FillsCard = s.FillsCard || r.fillsCard(card)
			if r.outside > 0 {
				s.outside[placeOf(rec.Cell)] = r.outside
			}
		}
		all = append(all, s)
	}
	slices.SortFunc(all, func(a, b *settings) int {
		return cmp.Or(a.ChunkSize-b.ChunkSize, len(a.Env)-len(b.Env), a.countOwnParams()-b.countOwnParams(),
			a.workload.CompareVariants(b.workload), lists.CompareNatural(a.Name, b.Name))
	})
	first := max(0, slices.IndexFunc(all, (*settings).hasBoundary))
	return slices.Concat(all[first:first+1], all[:first], all[first+1:])
}

// countOwnParams counts the parameters that are set, and not to the default of a built-in workload.
func (s *settings) countOwnParams() (count int) {
	defaults := workloads.Defaults(s.workload.Name)
	for name := range s.Params {
		if s.workload.Params[name] != defaults[name] {
			count++
		}
	}
	return count
}

// nameOf returns a cell's settings as text. Those of the allocator go without their variable if that is the only one.
func nameOf(c proto.Cell, variants variant.Names) string {
	env := proto.EnvString(c.Env)
	if len(c.Env) == 1 {
		env = cmp.Or(c.Env[allocator.EnvConf], env)
	}
	return JoinName(strings.Join(lists.AddNew(nil, variants.Name(c.Workload), env), ", "), c.ChunkSize)
}

// JoinName names settings by a text for their environment, which may be empty, and their chunk size.
func JoinName(env string, chunkSize int) string {
	parts := lists.AddNew(nil, env)
	if chunkSize > 0 {
		parts = append(parts, fmt.Sprintf("chunk %d", chunkSize))
	}
	return cmp.Or(strings.Join(parts, ", "), DefaultName)
}

func compare(gpu string, all []*settings) proto.SettingsComparison {
	base := all[0]
	for _, s := range all[1:] {
		s.Boundary = compareMemory(base, s, func(r result) proto.Bytes { return r.boundary })
		s.Peak = compareMemory(base, s, func(r result) proto.Bytes { return r.peak })
		s.Outside = compareOutside(base, s)
		s.Time = compareTime(base, s)
	}
	countFailures(all)
	markOvergrown(all)
	summary := summarize(all, findLeast(all))
	described := lists.Map(all, func(s *settings) proto.ComparedSettings { return s.ComparedSettings })
	return proto.SettingsComparison{GPU: gpu, Summary: summary, Settings: described}
}

// differences collects pairs of amounts; a pair with an unknown one is left out.
type differences struct {
	proto.MemoryChange
	before, after proto.Bytes
}

func (d *differences) add(before, after proto.Bytes) {
	if before == 0 || after == 0 {
		return
	}
	if d.Cells == 0 {
		d.MemoryChange = proto.MemoryChange{Lowest: after - before, Highest: after - before}
	}
	d.Cells++
	d.Lowest = min(d.Lowest, after-before)
	d.Highest = max(d.Highest, after-before)
	d.before += before
	d.after += after
	d.Percent = percentChange(float64(d.before), float64(d.after))
}

func compareMemory(base, s *settings, amount func(result) proto.Bytes) proto.MemoryChange {
	var d differences
	for at, r := range s.results {
		d.add(amount(base.results[at]), amount(r))
	}
	return d.MemoryChange
}

// compareOutside gives nothing for settings that share the baseline's recordings.
func compareOutside(base, s *settings) proto.MemoryChange {
	var d differences
	if !registry.Same(base.outside, s.outside) {
		for at, bytes := range s.outside {
			d.add(base.outside[at], bytes)
		}
	}
	return d.MemoryChange
}

// compareTime prefers the runs at the boundary, since one recording serves all of the allocator's settings.
func compareTime(base, s *settings) proto.TimeChange {
	change := compareRuns(base, s, func(r result) time.Duration { return r.capped })
	if change.Cells == 0 {
		return compareRuns(base, s, func(r result) time.Duration { return r.uncapped })
	}
	change.Capped = true
	return change
}

func compareRuns(base, s *settings, of func(result) time.Duration) (change proto.TimeChange) {
	var before, after time.Duration
	for at, r := range s.results {
		a := of(base.results[at])
		b := of(r)
		if a > 0 && b > 0 {
			change.Cells++
			before += a
			after += b
			change.Percent = percentChange(float64(before), float64(after))
		}
	}
	return change
}

// countFailures counts the cells that gave no boundary at a place where other settings did.
func countFailures(all []*settings) {
	works := map[place]bool{}
	for _, s := range all {
		for at, r := range s.results {
			works[at] = works[at] || r.boundary > 0
		}
	}
	for _, s := range all {
		for at, r := range s.results {
			if works[at] && r.failed {
				s.Failed++
			}
			if works[at] && r.tooLarge {
				s.tooLarge++
			}
		}
	}
}

// markOvergrown marks the settings whose peak at some place is over twice their boundary, and also over twice the peak
// of other settings. A cache that would fill a smaller card deserves a warning on a large one too.
func markOvergrown(all []*settings) {
	lowest := map[place]proto.Bytes{}
	for _, s := range all {
		for at, r := range s.results {
			if r.peak > 0 {
				lowest[at] = min(cmp.Or(lowest[at], r.peak), r.peak)
			}
		}
	}
	for _, s := range all {
		for at, r := range s.results {
			if !s.FillsCard && r.boundary > 0 && r.peak > 2*max(r.boundary, lowest[at]) {
				s.overgrown = true
			}
		}
	}
}

func (s *settings) needsCap() bool { return s.FillsCard || s.overgrown }
