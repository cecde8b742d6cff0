package registry

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// ChangeKind is what a change is about.
type ChangeKind string

const (
	ChangeCoefficients ChangeKind = "coefficients"
	ChangeBoundary     ChangeKind = "boundaries"
	ChangeSweep        ChangeKind = "sweeps"
	ChangeProgram      ChangeKind = "programs"
)

// ChangeKinds lists the kinds in the order in which help texts show them.
func ChangeKinds() []ChangeKind {
	return []ChangeKind{ChangeCoefficients, ChangeBoundary, ChangeSweep, ChangeProgram}
}

// Change is one thing as it stands since an entry of the log. Exactly one of the
// pointers is set, by Kind.
type Change struct {
	Index        uint64
	Kind         ChangeKind
	Coefficients *CoefficientSet
	Record       *Record // settled
	Sweep        *Sweep
	Program      *Program
}

// Changes are all things of the view by the entry that made them what they are,
// oldest first. What changed twice is there once, so whoever has seen all up to
// an index, and then sees all above it, misses nothing that still holds.
//
// A sweep changes when it is submitted, has settled or is cancelled, and a cell
// when it settles.
//
// Those up to since are left out. known are the records of any view at or before
// since, or none: only the records that differ from them are read.
func (t *Tally) Changes(v View, since uint64, known Records) (out []Change) {
	add := func(c Change) {
		if c.Index > since {
			out = append(out, c)
		}
	}
	for key, set := range v.Coefficients {
		if served := v.Served[key]; len(served) > 0 && served[len(served)-1].Index > max(since, set.Index) {
			set = served[len(served)-1].Apply(set)
		}
		add(Change{Index: set.Index, Kind: ChangeCoefficients, Coefficients: set})
	}
	out = append(out, v.changesByName(since)...)
	ended := make(map[proto.MatrixID]uint64) // the last entry that ended work of a sweep
	for _, record := range v.Records.Since(known) {
		if record == nil || record.Settled == nil || record.IsCheck() && record.Settled.Boundary.Boundary == 0 {
			continue
		}
		add(Change{Index: record.Settled.Index, Kind: ChangeBoundary, Record: record})
		for _, id := range record.Sweeps {
			if seen := record.seenBy(v.Sweeps[id]); seen != record && seen.Settled.Index != record.Settled.Index { // but for a rerun that just failed
				continue
			}
			ended[id] = max(ended[id], record.Settled.Index)
			if n := len(record.Runs); n > 0 && repeats(v.Sweeps[id].Rollout) > 0 {
				ended[id] = max(ended[id], record.Runs[n-1].Index)
			}
		}
	}
	for id, sweep := range v.Sweeps {
		index := max(sweep.Index, sweep.CancelledIndex)
		if ended[id] > max(index, since) && t.Summary(v, sweep).State == SweepSettled {
			index = ended[id]
		}
		add(Change{Index: index, Kind: ChangeSweep, Sweep: sweep})
	}
	for _, program := range v.Programs {
		add(Change{Index: program.Index, Kind: ChangeProgram, Program: program})
	}
	slices.SortFunc(out, Change.compare)
	return out
}

func (c Change) compare(o Change) int {
	rank := func(k ChangeKind) int { return slices.Index(ChangeKinds(), k) }
	if r := cmp.Or(cmp.Compare(c.Index, o.Index), cmp.Compare(rank(c.Kind), rank(o.Kind))); r != 0 {
		return r
	}
	switch c.Kind {
	case ChangeCoefficients:
		return c.Coefficients.Key.Compare(o.Coefficients.Key)
	case ChangeBoundary:
		return c.Record.Key.Compare(o.Record.Key)
	case ChangeSweep:
		return cmp.Compare(c.Sweep.ID, o.Sweep.ID)
	case ChangeProgram:
		return c.Program.Family.Compare(o.Program.Family)
	}
	panic("registry: change kind " + string(c.Kind) + " has no order")
}
