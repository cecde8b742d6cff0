package runtable

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// RunGroup are the runs of one workload, stack and settings, in the file's order.
type RunGroup struct {
	proto.Group
	Rows []Row
	// check is set for tables that people write, whose rows may contradict each
	// other; notes hold for everything that is fitted from the table.
	check bool
	notes []string
	// totalFlags are those of the Table.
	totalFlags string
	// unusedSettings are the names of the unused columns that may be settings.
	unusedSettings []string
	// unfitted are runs with a peak that is not fitted. It may be less than they need, but they need no less.
	unfitted []fit.Point
	// borrowed are runs under other drivers or torch versions, which have no fit of their own; see shareSmallGroups.
	borrowed []fit.Point
}

// Fitted are the group's runs that are fitted.
func (g RunGroup) Fitted() (out []Row) {
	if !slices.ContainsFunc(g.Rows, func(r Row) bool { return r.LeftOut != "" }) {
		return g.Rows
	}
	return slices.DeleteFunc(slices.Clone(g.Rows), func(r Row) bool { return r.LeftOut != "" })
}

// SplitGroups sorts the rows by group, in place, and returns the groups. It drops the
// peaks that the other runs of a group show to be too low.
func (t Table) SplitGroups() []RunGroup {
	slices.SortStableFunc(t.Rows, func(a, b Row) int { return a.Group - b.Group })
	var groups []RunGroup
	for rest := t.Rows; len(rest) > 0; {
		n := 1
		for n < len(rest) && rest[n].Group == rest[0].Group {
			n++
		}
		g := RunGroup{Group: t.Groups[rest[0].Group], Rows: rest[:n], check: !t.JSON, totalFlags: t.totalFlags}
		g.unusedSettings = t.unusedSettings[rest[0].Group]
		asRead := lists.Map(g.Rows, func(r Row) fit.Point { return r.Point })
		g.notes = slices.Concat(dropRunsOnSeveralGPUs(g.Rows, g.GPU), dropMissedPeaks(g.Rows), dropPeaksAtCardSize(g.Rows, g.GPU), t.Notes)
		for i, r := range g.Rows {
			isFitted := r.LeftOut == "" && r.Point == asRead[i]
			if !isFitted && !r.onSeveralGPUs {
				g.unfitted = append(g.unfitted, asRead[i])
			}
		}
		groups = append(groups, g)
		rest = rest[n:]
	}
	shareSmallGroups(groups)
	return groups
}

// listFailures returns the sizes that ran out of memory on one GPU.
func (g RunGroup) listFailures() (sizes []fit.Size) {
	for _, r := range g.Rows {
		if r.LeftOut == OutOfCard && !r.onSeveralGPUs {
			sizes = append(sizes, fit.Size{SeqLen: r.Point.SeqLen, Batch: r.Point.Batch})
		}
	}
	return sizes
}

// ErrPool is returned for a group whose every peak is a pool's size.
var ErrPool = errors.New("not fitted")

// withoutPools forgets peaks that do not grow with length, and says so.
func withoutPools(points []fit.Point) (notes []string) {
	for _, t := range []fit.Target{fit.Allocated, fit.Reserved, fit.Process} {
		if !fit.Flat(points, t) {
			continue
		}
		for i := range points {
			switch p := &points[i]; t {
			case fit.Allocated:
				p.Allocated = 0
			case fit.Reserved:
				p.Reserved = 0
			case fit.Process:
				p.Process = 0
			}
		}
		notes = append(notes, fmt.Sprintf("%s peaks do not grow with length: a preallocated memory pool (vLLM, JAX) hides what the runs need; "+
			"measure allocated memory, or turn the pool off (XLA_PYTHON_CLIENT_PREALLOCATE=false, a small gpu_memory_utilization)", t))
	}
	return notes
}

// Fit fits the runs of one group that are to be fitted.
func (g RunGroup) Fit() ([]proto.Coefficients, error) {
	rows := g.Fitted()
	points := lists.Map(rows, func(r Row) fit.Point { return r.Point })
	notes := withoutPools(points)
	models, err := fit.Fit(points, fit.Options{})
	if errors.Is(err, fit.ErrTooFewPoints) && len(notes) > 0 {
		return nil, fmt.Errorf("%w: %s", ErrPool, notes[0])
	}
	if err != nil {
		return nil, err
	}
	notes = append(notes, noteUnusedSettings(models, g.unusedSettings)...)
	notes = append(notes, outOfCard(g.Rows, models)...)
	notes = append(notes, noteChains(points, models[0], g.totalFlags)...)
	if g.check {
		notes = append(append(notes, checkImport(rows)...), lessThanWeights(points, models)...)
	}
	notes = append(notes, g.notes...)
	var out []proto.Coefficients
	for _, m := range models {
		m = g.coverBorrowed(m.Covering(g.unfitted)).WithFailures(g.listFailures())
		m.Notes = append(slices.Clone(m.Notes), notes...)
		text, err := json.Marshal(m)
		if err != nil {
			return nil, fmt.Errorf("encode the model of %s: %w", m.Target, err)
		}
		c := proto.Coefficients{Group: g.Group, QuotaKind: proto.QuotaAllocator, Origin: proto.OriginImported, Target: string(m.Target),
			ResidualMaxRel: m.ResidualMaxRel, Domain: proto.Domain{SeqLen: m.Domain.SeqLen, Batch: m.Domain.Batch},
			Points: m.Points, Notes: m.Notes, Model: text}
		c.Terms = lists.Map(m.Terms, func(t fit.Term) proto.Term { return proto.Term(t) })
		out = append(out, c)
	}
	return out, nil
}
