package quota

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// isTorch reports whether an installed version like 2.15.0+cu130 is the one that somebody
// named, as 2.15, 2.15.0 or in full. Every version is, where none was named.
func isTorch(installed, named string) bool {
	return named == "" || installed == named || strings.HasPrefix(installed, named+".") || strings.HasPrefix(installed, named+"+")
}

// verifiedOn returns the torch of a test run that passed at a record's boundary, the named
// one if there is such a run. Without any such run, it is that of the record's group.
func verifiedOn(r *registry.Record, named string) string {
	var found string
	for i := range r.Runs {
		run := &r.Runs[i]
		if run.Kind == proto.TaskProbe && run.Quota == boundaryOf(r) && run.Outcome.Verdict() == proto.VerdictPass {
			if found = run.Stack.Torch; isTorch(found, named) {
				break
			}
		}
	}
	return cmp.Or(found, r.Group().Torch)
}

// dropOtherTorches leaves out the records of other versions of torch, if the question's
// cell was verified on the version that it names.
func (in *query) dropOtherTorches() {
	other := func(r *registry.Record) bool { return !isTorch(verifiedOn(r, in.q.Torch), in.q.Torch) }
	if in.q.Torch != "" && in.finest(in.q.Kind, func(r *registry.Record) bool { return probed(r) && !other(r) }) != nil {
		in.here = slices.DeleteFunc(in.here, other)
	}
}

// predictForOtherTorch answers for a version of torch on which a cell's boundary was not run: by
// replay where it can, else by that boundary, as a prediction.
func predictForOtherTorch(in *query, r *registry.Record, tested string) finding {
	reuse := func(in *query) finding {
		f := citeRecord(in, r, BasisPrediction, r.Settled.Boundary)
		f.allowances = allowForAddresses(false, true)
		return f
	}
	f := findFirst(in, replayRecorded, replayBuiltIn, replayProgram, reuse)
	note := fmt.Sprintf("NOT VERIFIED on torch %s: the test runs of this cell used torch %s", in.q.Torch, cmp.Or(tested, "of an unknown version"))
	f.notes = slices.Insert(f.notes, 0, note)
	return f
}

// coverOtherTorches raises a built-in cell's quota to what any release of torch needs, unless
// the question names one. The usual margins are larger than that, but an asked one may not be.
func coverOtherTorches(in *query, f finding, size sizing.Result) sizing.Result {
	if in.scope.model == nil || in.q.Torch != "" || in.q.Margin == nil || f.CellID == "" {
		return size
	}
	return size.RaiseTo(sizing.OtherTorch, replayBuiltIn(in).Survive, "")
}

// newestProgram returns the memory model of a cell's family. After a torch upgrade that is
// the new version's, if it covers the cell and the question names no other version.
func (in *query) newestProgram(cell proto.Cell) *registry.Program {
	if run := in.scope.cells.summary().torch; run != nil && isTorch(run.Stack.Torch, in.q.Torch) {
		upgraded := cell
		upgraded.Torch, upgraded.CUDA = run.Stack.Torch, run.Stack.CUDA
		if p := in.View.Programs[registry.FamilyOf(in.q.Origin, upgraded)]; p.Covers(cell) {
			return p
		}
	}
	return in.View.Programs[registry.FamilyOf(in.q.Origin, cell)]
}
