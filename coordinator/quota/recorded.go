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
	d := &draft{}
	d.Subject, d.QuotaKind, d.Origin, d.Torch, d.CardTotal = r.Subject, proto.QuotaAllocator, proto.OriginMeasured, r.Torch, r.CardTotal
	d.Step, d.FailBands, d.Notes, d.Article, d.Evidence = proto.DefaultStep, []proto.Band{}, []string{}, []Rule{}, []Evidence{}
	d.setBoundary(r.Boundary)
	d.Survive, d.Basis = d.Survive.RoundUp(d.Step), BasisRecording
	if r.Probed {
		d.Basis, r.Boundary.LayoutSensitive = BasisBoundary, false
	}
	e := sizing.FromReplay(r.Boundary)
	if e.Outside = r.Outside; r.Outside != nil {
		d.Outside = *r.Outside
	}
	d.setSize(sizing.Size(e, cards.Card{}))
	return d.Recommendation
}
