package quota

import (
	"cmp"

	"github.com/oomfleet/oomfleet/proto"
)

// Replicas is how many runs of one kind a card holds at once, each with a CUDA
// context of its own.
type Replicas struct {
	Replicas int `json:"replicas"`
	// Card is the card's memory, Taken what it had in use before any run.
	Card  proto.Bytes `json:"card_memory_bytes"`
	Taken proto.Bytes `json:"taken_bytes"`
	// Each is what one run takes of the card; Left what is over.
	Each proto.Bytes `json:"each_bytes"`
	Left proto.Bytes `json:"left_bytes"`
	// WithoutContext is how many there would seem to be room for if only the
	// allocator's memory were counted.
	WithoutContext int `json:"without_context"`
	// At is the recommendation for one run.
	At Recommendation `json:"at"`
	Stamp
}

// ReplicasOn says how many runs fit on a card of so much memory; 0 takes the
// card that the evidence comes from. A run under a process or device quota takes
// that quota; one under an allocator quota takes what it holds outside it too.
// Every error is a *Refusal.
func (a Adviser) ReplicasOn(q Question, card proto.Bytes) (Replicas, error) {
	if card < 0 {
		return Replicas{}, refusef(BadQuestion, "card_memory_bytes is %d, and must not be negative", int64(card))
	}
	q.CardMemory = cmp.Or(card, q.CardMemory)
	return a.CountReplicas(Job{Question: q})
}

// CountReplicas is ReplicasOn for any job, on the card of its question.
func (a Adviser) CountReplicas(j Job) (Replicas, error) {
	r, err := a.Answer(j)
	if err != nil {
		return Replicas{}, err
	}
	out := Replicas{Card: r.CardTotal, At: r, Stamp: a.At}
	if out.Card == 0 {
		return Replicas{}, refuseUnknownCard(j.GPU)
	}
	if r.Card == 0 {
		return Replicas{}, refusef(NotCovered, "replicas cannot be counted, because the memory that each process uses outside the allocator is not known: sweep this workload first")
	}
	out.Each = r.Card
	inner := cmp.Or(r.AllocatorCap, r.Quota)
	if out.Each <= 0 || inner <= 0 {
		return Replicas{}, refusef(NotCovered, "the stored size of one run is invalid (%d bytes): record the cell again", int64(out.Each))
	}
	s, err := a.scopeOf(a.withOrigin(j.Question))
	if err != nil {
		return Replicas{}, err
	}
	if run := s.cells.summary().free; run != nil && r.BorrowedFor == "" {
		if out.Card == s.cardTotal() {
			out.Card = *run.Meters.DeviceTotal // the total that Taken is a part of
		}
		out.Taken = s.taken()
	}
	room := max(0, out.Card-out.Taken)
	out.Replicas, out.WithoutContext = int(room/out.Each), int(room/inner)
	out.Left = room - proto.Bytes(out.Replicas)*out.Each
	if out.Replicas == 0 {
		return Replicas{}, refusef(NothingFits, "no run fits: one takes %s, and the card has %s for it%s", r.DescribeNeed(), room, r.Advice.Hint())
	}
	return out, nil
}

// taken is what the card had in use before the newest recording began, by its
// own meters; 0 where they do not say.
func (s scope) taken() proto.Bytes {
	if run := s.cells.summary().free; run != nil {
		return max(0, *run.Meters.DeviceTotal-*run.Meters.DeviceFreeBefore)
	}
	return 0
}
