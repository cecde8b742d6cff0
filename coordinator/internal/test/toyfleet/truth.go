package toyfleet

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// Passes reports whether a run stays within some limits. The cell must name its torch.
func (m Model) Passes(cell proto.Cell, noise proto.Bytes, limit allocator.Limit) (bool, error) {
	program, err := m.Compile(cell, noise)
	if err != nil {
		return false, err
	}
	settings, err := allocator.SettingsFromEnv(cell.AllocatorEnv())
	return !program.Replay(settings, allocator.ReplayOptions{Limit: limit}).OOM, err
}

// Sizes are some lengths at some batch sizes.
type Sizes struct {
	From, To, Step int
	Batches        []int
}

func LengthsBetween(from, to, step int) Sizes { return Sizes{from, to, step, []int{1}} }

// Survey fails if the job runs out of memory under a trusted quota or formula value. It returns the sizes at which
// either is not trusted.
func (r *Rig) Survey(when string, s Sizes) (untrusted []facts.Size) {
	r.T.Helper()
	answers := r.ToyAnswers()
	caps := answers.Caps(answer.AllDrivers)
	for _, batch := range s.Batches {
		for length := s.From; length <= s.To; length += s.Step {
			size := facts.Size{SeqLen: length, Batch: batch}
			a, err := answers.Quota(answer.AllDrivers, size)
			hasQuota := err == nil && a.Trusted
			if hasQuota {
				r.wantPass(when+": the quota", size, a.AllocatorCap)
			}
			piece, hasPiece := PieceAt(caps, size)
			hasFormula := hasPiece && *piece.Trusted
			if hasFormula {
				r.wantPass(when+": the formula", size, piece.Bytes(length, batch))
			}
			if !hasQuota || !hasFormula {
				untrusted = append(untrusted, size)
			}
		}
	}
	return untrusted
}

func (r *Rig) wantPass(what string, size facts.Size, limit proto.Bytes) {
	r.T.Helper()
	cell := proto.Cell{SeqLen: size.SeqLen, Batch: size.Batch}
	passes, err := r.Toy.Passes(cell, 0, allocator.Limit{Cap: int64(limit), Device: int64(r.GPUs[0].Total())})
	r.Must(err)
	if !passes {
		r.T.Fatalf("%s of %v is trusted at %s, and the tensors take %s",
			what, size, limit.InMiB(), r.Toy.TensorsIn(cell).InMiB())
	}
}

// WantTrusted is survey, and fails too unless every answer is trusted.
func (r *Rig) WantTrusted(when string, s Sizes) {
	r.T.Helper()
	if untrusted := r.Survey(when, s); len(untrusted) > 0 {
		r.T.Fatalf("%s: these sizes are not trusted: %v", when, untrusted)
	}
}

// FindBoundary returns the toy job's true boundary under the default settings.
func (r *Rig) FindBoundary(cell proto.Cell) proto.Bytes {
	program, err := allocator.Compile(r.Toy.Allocations(cell, 0))
	r.Must(err)
	var events []allocator.Event
	observe := func(event allocator.Event) { events = append(events, event) }
	program.Replay(allocator.Settings{}, allocator.ReplayOptions{Observe: observe})
	result, err := allocator.Sweep(events, allocator.SweepOptions{})
	r.Must(err)
	return proto.Bytes(result.Boundary)
}
