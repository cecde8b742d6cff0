package quota

import (
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Recorded is one run of which no registry knows, as its recording shows it.
type Recorded struct {
	Subject
	Torch string
	// Boundary is of quotas for the allocator, as replay or probes found it.
	Boundary proto.Boundary
	// Probed is whether real probes found it.
	Probed bool
	// Outside is what the process held beside the allocator's memory; nil where it
	// is not known.
	Outside   *proto.Bytes
	CardTotal proto.Bytes
}

// ForRecorded is what to ask for such a run, by the rules that hold for the cells of
// a fleet: the same margins, and the same two numbers in front.
func ForRecorded(r Recorded) Recommendation {
	basis := BasisRecording
	if r.Probed {
		basis, r.Boundary.LayoutSensitive = BasisBoundary, false
	}
	f := newFinding(basis, r.Boundary)
	f.Survive, f.Torch, f.CardTotal, f.Evidence = f.Survive.RoundUp(f.Step), r.Torch, r.CardTotal, []Evidence{}
	e := sizing.FromReplay(r.Boundary)
	if e.Outside = r.Outside; r.Outside != nil {
		f.Outside = *r.Outside
	}
	out := Recommendation{Amounts: f.Amounts, Grounds: f.Grounds, Notes: []string{}, Article: []Rule{}}
	out.Subject, out.QuotaKind, out.Origin = r.Subject, proto.QuotaAllocator, proto.OriginMeasured
	out.setSize(sizing.Size(e, cards.Card{}))
	return out
}
