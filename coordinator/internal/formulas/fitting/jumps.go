package fitting

import (
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/checkruns"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mostStepRows is up to how many steps of a padded length each get their own formulas. More share sloping ones.
	mostStepRows = 12
	// highSteps is how many steps may rise by more than a sample's margin covers.
	highSteps = 40
)

// describeJumps returns what the next check runs have to know of the job's jumps. wanted are the sizes that may run.
func (f *Fit) describeJumps(wanted proto.Domain) checkruns.Jumps {
	found := checkruns.Jumps{Map: f.answers.Models.Jumps(), Elsewhere: f.listEdgesElsewhere()}
	found.Earlier = f.listKnownEdges(f.Records[0].Cell)
	regions := found.Regions()
	for side := range found.Sides {
		if sizes := models.SizesOfSide(regions, side); len(sizes.Within(wanted)) > 0 {
			found.Ranges = append(found.Ranges, sizes)
		}
	}
	for _, side := range models.ListUncheckedSides(found.Map, f.answers.Knowledge, f.answers.Models.Checks()) {
		if sizes := models.SizesOfSide(regions, side).Within(wanted); len(sizes) > 0 {
			found.Unchecked = append(found.Unchecked, sizes)
		}
	}
	return found
}

// listEdgesElsewhere returns the sizes that have located the job's jumps under another driver or torch, or on another
// GPU model. Of several such lists, it takes the longest.
func (f *Fit) listEdgesElsewhere() (edges []facts.Size) {
	for _, cell := range f.listTwinsElsewhere() {
		found := f.listKnownEdges(cell)
		isBetter := len(found) == len(edges) && slices.CompareFunc(found, edges, facts.Size.Compare) < 0
		if len(found) > len(edges) || isBetter { // the tables come in no order
			edges = found
		}
	}
	return edges
}

func (f *Fit) listKnownEdges(cell proto.Cell) []facts.Size {
	return f.view.KnownEdgesOf(f.Key.Origin, cell)
}

// listTwinsElsewhere returns one of the group's cells as it would be on each of the job's other stacks.
func (f *Fit) listTwinsElsewhere() (twins []proto.Cell) {
	own := f.Records[0].Cell
	for _, table := range f.reader.Tables(f.Key.Origin, own.Workload.Name) {
		for _, stack := range append(slices.Clip(table.Stacks), facts.Stack{}) {
			twin := own
			twin.GPU = table.Group.GPU
			twin.Driver = table.Group.Driver
			twin.Torch = stack.Torch
			twin.CUDA = stack.CUDA
			if twin.GPU != own.GPU || twin.Driver != own.Driver || twin.Torch != own.Torch {
				twins = append(twins, twin)
			}
		}
	}
	return twins
}

// listRegions returns the sides and gaps of a job, and divides them into the steps of its padding if those are few.
func listRegions(m jumps.Map) (regions formulaset.Sizes) {
	hasFewSteps := len(m.Padding.ListSteps(m.Span().SeqLen, mostStepRows)) < mostStepRows
	for _, r := range m.Regions() {
		if hasFewSteps {
			for _, start := range m.Padding.ListSteps(r.SeqLen, mostStepRows) {
				regions = append(regions, proto.Domain{SeqLen: proto.Range{r.SeqLen[0], start - 1}, Batch: r.Batch})
				r.SeqLen[0] = start
			}
		}
		regions = append(regions, r.Domain)
	}
	return regions
}

// listFirstSteps returns the sizes at which the first steps of a padded length begin. A sloping formula touches them,
// so a sample must have them.
func listFirstSteps(m jumps.Map) (sizes []envelope.Size) {
	span := m.Span()
	for _, start := range m.Padding.ListSteps(span.SeqLen, highSteps) {
		for _, batch := range span.Batch {
			sizes = append(sizes, envelope.Size{SeqLen: start, Batch: batch})
		}
	}
	return sizes
}

// listSizesAfterRuns returns those at which the quotas jump, if the memory model does not explain the runs.
func (f *Fit) listSizesAfterRuns() (sizes []envelope.Size) {
	runs := f.answers.Models.ListBentRuns()
	if len(runs) == 0 {
		return nil
	}
	swept := f.group.Range()
	for _, run := range runs {
		for _, batch := range []int{swept.Span().Batch[0], run.Batch, run.Batch + 1} {
			for _, length := range []int{swept.Span().SeqLen[0], run.SeqLen + 1} {
				if swept.Contains(length, batch) {
					sizes = append(sizes, envelope.Size{SeqLen: length, Batch: batch})
				}
			}
		}
	}
	return sizes
}
