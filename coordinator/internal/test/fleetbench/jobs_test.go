//go:build long

package fleetbench

import (
	"slices"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// job plays a task, and says how it ends under the task's quota.
type job func(proto.Task) (sim.Trial, error)

func playESMFold(t proto.Task) (sim.Trial, error) {
	c := t.Cell
	return sim.Try(sim.Config{Driver: c.Driver}, runner.Request{
		Op: runner.OpRun, ID: string(t.ID), Record: t.Kind == proto.TaskRecord,
		Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params},
		SeqLen:   c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize, Env: c.Env,
		QuotaKind: string(c.QuotaKind), QuotaBytes: int64(t.Quota),
	})
}

// trainingSeconds is what a run of GPT-2's training took on an H200, at length 256 and batch size 4.
const trainingSeconds = 2.85

func playTraining(t proto.Task) (sim.Trial, error) {
	program, err := allocator.Compile(writeTraining(int64(t.Cell.SeqLen), int64(t.Cell.Batch)))
	if err != nil {
		return sim.Trial{}, err
	}
	settings, err := allocator.SettingsFromEnv(t.Cell.AllocatorEnv())
	if err != nil {
		return sim.Trial{}, err
	}
	trial := sim.Trial{Seconds: trainingSeconds}
	result := program.Replay(settings, allocator.ReplayOptions{
		Limit:   allocator.Limit{Cap: int64(t.Quota)},
		Observe: func(e allocator.Event) { trial.Events = append(trial.Events, e) },
	})
	trial.Passed = !result.OOM
	trial.Meters = runner.Meters{PeakAllocated: &result.PeakAllocated, PeakReserved: &result.PeakReserved}
	return trial, nil
}

// script collects the allocations and frees of a program, at made-up addresses.
type script struct{ events []allocator.Event }

// alloc allocates tensors with these numbers of float32 elements.
func (s *script) alloc(elements ...int64) (tensors []uint64) {
	for _, n := range elements {
		addr := uint64(len(s.events) + 1)
		s.events = append(s.events, allocator.Event{Action: allocator.Alloc, Addr: addr, Size: 4 * n})
		tensors = append(tensors, addr)
	}
	return tensors
}

func (s *script) free(tensors []uint64) {
	for _, addr := range tensors {
		s.events = append(s.events,
			allocator.Event{Action: allocator.FreeRequested, Addr: addr},
			allocator.Event{Action: allocator.FreeCompleted, Addr: addr})
	}
}

// writeTraining returns the allocations of a transformer of GPT-2's size that takes ten steps with Adam.
func writeTraining(length, batch int64) []allocator.Event {
	const layers, width, heads, vocabulary, steps = 12, 768, 12, 50257, 10
	hidden := batch * length * width
	scores := batch * heads * length * length
	logits := batch * length * vocabulary
	const square = width * width
	layerWeights := []int64{width, 3 * square, 3 * width, square, width, 4 * square, 4 * square}
	activations := []int64{hidden, batch * length, 3 * hidden, scores, hidden, hidden, 4 * hidden, 4 * hidden, hidden}
	weights := append(slices.Repeat(layerWeights, layers), vocabulary*width)

	var s script
	s.alloc(weights...)
	for step := range steps {
		var saved [][]uint64
		for range layers {
			temporaries := s.alloc(scores, hidden)
			saved = append(saved, s.alloc(activations...))
			s.free(temporaries)
		}
		loss := s.alloc(logits, logits, logits)
		gradients := s.alloc(vocabulary * width)
		s.free(loss)
		for _, tensors := range slices.Backward(saved) {
			temporaries := s.alloc(activations...)
			gradients = append(gradients, s.alloc(layerWeights...)...)
			s.free(slices.Concat(tensors, temporaries))
		}
		if step == 0 { // Adam's two moments
			s.alloc(slices.Repeat(weights, 2)...)
		}
		s.free(s.alloc(weights...))
		s.free(gradients)
	}
	return s.events
}
