package memorymodel

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Prediction is the document of `program predict`. Its boundary is the likeliest one.
type Prediction struct {
	recording.Boundary
	recording.DryRun
	// Result covers Highest; it is set for allocator quotas only, as is the Evidence that it was sized from.
	sizing.Result
	Evidence sizing.Evidence `json:"-"`
	// Highest is the highest boundary of any scenario.
	Highest       proto.Bytes `json:"highest_boundary_bytes"`
	PeakReserved  int64       `json:"peak_reserved_bytes"`
	PeakAllocated int64       `json:"peak_allocated_bytes"`
	InDomain      bool        `json:"in_domain"`
	Estimated     bool        `json:"estimated"`
	Tested        string      `json:"tested"`
	LeftOut       []LeftOut   `json:"left_out,omitempty"`
	Notes         []string    `json:"notes,omitempty"`
}

// Question is a size, with the quota kind and the KEY=VALUE allocator variables to assume.
type Question struct {
	Size
	Kind proto.QuotaKind
	Env  []string
}

// EvidenceAt returns what package sizing needs to know about a predicted boundary of the allocator.
func (m *File) EvidenceAt(boundary proto.Bytes) sizing.Evidence {
	e := sizing.Evidence{Boundary: boundary, Kind: sizing.Predicted, MeasuredOn: cards.Card{Name: m.Stack.GPU, Usable: m.Total}}
	e = e.Add(sizing.Workspaces, m.SmallWorkspaces, "room for small workspaces of cuSOLVER or cuFFT, which the dry runs guessed")
	if m.Outside > 0 {
		e.Outside = &m.Outside
	}
	return e
}

// FixedSize returns the length and batch that all recordings share; 0 for one that varies.
func (m *File) FixedSize() (fixed Size) {
	for i, d := range m.Family.Domains() {
		if i == 0 {
			fixed = Size{SeqLen: d.SeqLenFrom, Batch: d.BatchFrom}
		}
		if d.SeqLenFrom != fixed.SeqLen || d.SeqLenTo != fixed.SeqLen {
			fixed.SeqLen = 0
		}
		if d.BatchFrom != fixed.Batch || d.BatchTo != fixed.Batch {
			fixed.Batch = 0
		}
	}
	return fixed
}

// Predict answers for a size within the model's range, or with extrapolate beyond it.
func (m *File) Predict(q Question, extrapolate bool, stop func() bool) (Prediction, error) {
	d, err := m.Family.Domain(q.SeqLen, q.Batch, q.Chunk)
	p := Prediction{InDomain: err == nil, Estimated: d.Estimated || err != nil, Tested: string(allocator.Untested), LeftOut: m.LeftOut}
	switch {
	case err == nil:
		p.Tested = string(d.Tested)
	case slices.ContainsFunc(m.Family.Domains(), q.isWithin):
		p.Notes = append(p.Notes, "no recording has a last chunk of this size; it is assumed to behave like the other chunks")
	case extrapolate:
		p.Notes = append(p.Notes, "this size is far from the recordings, where PyTorch may choose other kernels")
	default:
		return p, fmt.Errorf("%w; the model covers %s", err, strings.Join(m.DescribeRanges(), "; "))
	}
	if err := m.replay(q, &p, stop); err != nil {
		return p, err
	}
	if q.Kind == proto.QuotaAllocator {
		p.Evidence = m.EvidenceAt(p.Boundary.Boundary.Boundary).Cover(sizing.Workspaces, p.Highest, "")
		p.Result = sizing.Size(p.Evidence, cards.Card{})
	}
	if p.Guessed = m.Guessed; len(p.Guessed) > 0 {
		p.Virtual, p.Estimate, p.Result = true, p.Reserve, sizing.Result{}
		p.Notes = append(p.Notes, "the model comes from dry runs that had to guess, so no cap is known to be safe: "+strings.Join(p.Guessed, "; "))
	} else if m.Stack.GPUKind() == proto.GPUVirtual {
		p.Virtual = true
		p.Notes = append(p.Notes, "the model comes from dry runs on a virtual GPU")
	}
	return p, nil
}

// replay fills in the boundaries and peaks.
func (m *File) replay(q Question, p *Prediction, stop func() bool) error {
	program, err := m.Replayable().Likeliest(q.Size)
	if err != nil {
		return err
	}
	meta := trace.Meta{Stack: m.Stack, DeviceTotal: m.Total}
	run, err := recording.FromProgram(program, m.Family.TieRules(), meta, m.Outside).With(q.Kind, q.Env)
	if err != nil {
		return err
	}
	b, uncapped, err := run.Sweep(stop)
	p.Boundary, p.Highest, p.PeakReserved, p.PeakAllocated = b, b.Boundary.Boundary, uncapped.PeakReserved, uncapped.PeakAllocated
	p.Notes = append(p.Notes, run.Notes()...)
	if err != nil || !p.Estimated {
		return err
	}
	o := allocator.SweepOptions{Settings: run.AllocatorSettings(), Stop: stop}
	if q.Kind != proto.QuotaAllocator {
		o.Kind, o.Overhead = allocator.SweepDevice, int64(m.Outside)
	}
	highest, err := m.Replayable().Highest(q.Size, o)
	p.Highest = max(p.Highest, highest)
	return err
}

func (q Question) isWithin(d allocator.Domain) bool {
	return q.Chunk == d.Chunk && d.SeqLenFrom <= q.SeqLen && q.SeqLen <= d.SeqLenTo && d.BatchFrom <= q.Batch && q.Batch <= d.BatchTo
}
