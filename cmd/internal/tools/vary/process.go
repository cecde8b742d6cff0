package vary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// assumedContext stands in for a CUDA context whose size the driver does not report. On an H200, ESMFold's is 689 MiB.
const assumedContext = proto.GiB

// process is the model of one of the job's processes on one GPU.
type process struct {
	model *memorymodel.File
	// chunk is the size of the chunks that the job turned out to loop over, or 0.
	chunk int
	// headroom is the factor by which a cap must exceed the boundary, since the
	// job's steps vary in size or its first run compiles; at least 1.
	headroom float64
	// recorded are its boundaries in the recordings.
	recorded []proto.Bytes
}

// evidenceAt returns the evidence of a predicted boundary.
func (p process) evidenceAt(boundary proto.Bytes) sizing.Evidence {
	return p.model.EvidenceAt(boundary).Cover(sizing.OtherRuns, proto.Bytes(p.headroom*float64(boundary)), "the job's steps vary in size, or its first run compiles")
}

// modelProcesses builds a model for each process. Ranks that behave alike share one.
func (s *Study) modelProcesses(ctx context.Context) error {
	for i := range s.passed[len(s.passed)-1].Needs {
		needs := s.followProcess(i)
		if needs == nil {
			return exitcode.Usagef("the runs do not have the same processes and GPUs, so they cannot be compared")
		}
		constant := isConstant(needs)
		if s.noteUse(needs[len(needs)-1], constant); constant {
			continue
		}
		p := process{headroom: max(1, s.coldShare)}
		for _, n := range needs {
			p.recorded = append(p.recorded, n.Result.WithWorkspaces())
			p.headroom = max(p.headroom, float64(n.Result.Evidence.Need()-n.Result.SmallWorkspaces)/float64(max(1, n.Result.WithWorkspaces())))
		}
		if slices.ContainsFunc(s.processes, func(other process) bool { return slices.Equal(other.recorded, p.recorded) }) {
			continue
		}
		if err := p.build(ctx, s.Variable, needs); err != nil {
			return cmp.Or(ctx.Err(), exitcode.WrongInput(err))
		}
		s.processes = append(s.processes, p)
	}
	if len(s.processes) == 0 {
		return exitcode.Usagef("no allocation changes with the %s; check that the job uses the value of {%s}", s.Noun(), s.Name)
	}
	if s.Model().Outside == 0 {
		s.notes = append(s.notes, fmt.Sprintf("the driver does not report the size of the CUDA context; %d MiB is assumed", assumedContext/proto.MiB))
	}
	return nil
}

// followProcess finds process i of the largest run in every run; nil if one lacks it.
func (s *Study) followProcess(i int) (needs []measure.Need) {
	last := s.passed[len(s.passed)-1].Needs
	alike := func(all []measure.Need) []measure.Need {
		return slices.DeleteFunc(slices.Clone(all), func(n measure.Need) bool { return n.Rank != last[i].Rank || n.Device != last[i].Device })
	}
	position := len(alike(last[:i]))
	for _, m := range s.passed {
		candidates := alike(m.Needs)
		if position >= len(candidates) {
			return nil
		}
		needs = append(needs, candidates[position])
	}
	return needs
}

// isConstant reports whether a process asks for the same sizes in every run.
func isConstant(needs []measure.Need) bool {
	listSizes := func(n measure.Need) map[int64]bool {
		sizes := map[int64]bool{}
		for _, e := range n.Run.Events() {
			if e.Action == allocator.Alloc {
				sizes[e.Size] = true
			}
		}
		return sizes
	}
	first := listSizes(needs[0])
	return !slices.ContainsFunc(needs[1:], func(n measure.Need) bool {
		return n.Run.Meta.PeakAllocated != needs[0].Run.Meta.PeakAllocated || !maps.Equal(first, listSizes(n))
	})
}

// gpuUse is how the job's processes share one GPU.
type gpuUse struct {
	// growing counts those that grow with the variable; fixed is what the others take.
	growing int
	fixed   proto.Bytes
	// constant is the evidence of those others.
	constant []sizing.Evidence
}

// noteUse counts a process towards its GPU.
func (s *Study) noteUse(n measure.Need, constant bool) {
	name := cmp.Or(n.UUID, fmt.Sprint(n.Device))
	use := s.gpus[name]
	if constant {
		use.fixed += cmp.Or(n.Reserve, n.AllocatorCap+assumedContext)
		use.constant = append(use.constant, n.Evidence())
		s.leastCap = max(s.leastCap, n.AllocatorCap)
	} else if use.growing++; use.growing == 2 {
		s.notes = append(s.notes, fmt.Sprintf("several processes share GPU %d: the cap is for each, and reserve for all together", n.Device))
	}
	s.gpus[name] = use
}

// build sets the model. If longer runs do more operations, it tries whether they
// loop over chunks of a usual size, as folding models do.
func (p *process) build(ctx context.Context, v Variable, needs []measure.Need) error {
	var first error
	for _, p.chunk = range []int{0, 16, 32, 64, 128, 256, 512} {
		var inputs []memorymodel.Input
		for i, n := range needs {
			size := v.sizeAt(v.Values[i])
			size.Chunk = p.chunk
			inputs = append(inputs, memorymodel.Input{Name: n.Trace, Size: size, Run: n.Run})
		}
		var err error
		if p.model, err = memorymodel.BuildFile(inputs, func() bool { return ctx.Err() != nil }); err == nil {
			if err = p.model.Limited; err == nil {
				return nil
			}
		}
		if first = cmp.Or(first, err); v.Name != SeqLen || !errors.Is(first, allocator.ErrSequencesDiffer) {
			break
		}
	}
	return first
}
