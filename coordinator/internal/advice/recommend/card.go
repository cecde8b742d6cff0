package recommend

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// UsableMemory returns the memory of the card that a question names, or of the fleet's card. The error is a
// *answer.Refusal.
func (s *Source) UsableMemory(q answer.Question) (proto.Bytes, error) {
	q.SeqLen = 1
	q.Batch = 1
	oq, err := s.open(q)
	if err != nil {
		return 0, err
	}
	card := oq.main.FindCard()
	if isNamed := card.Name != "" || q.CardMemory > 0; isNamed && card.Usable > 0 {
		return card.Usable, nil
	}
	return 0, refuseUnknownCard(q.GPU)
}

func refuseUnknownCard(gpu string) error {
	giveMemory := answer.WayOut{Advice: "or give its size, like 16GB, with", Parameter: "card_memory"}
	if gpu == "" {
		giveName := answer.WayOut{Advice: "name one with", Parameter: "gpu"}
		return answer.WithWaysOut(answer.Refusef(answer.BadQuestion, "no card is named"), giveName, giveMemory)
	}
	const form = "the memory of GPU %.60q is not known: name one of %s"
	return answer.WithWaysOut(answer.Refusef(answer.BadQuestion, form, gpu, cards.Names()), giveMemory)
}

// CountReplicas returns how many copies of a job fit on its GPU at once, given the answer for one copy. The error is a
// *answer.Refusal.
func (s *Source) CountReplicas(q answer.Question, r answer.Recommendation) (answer.Replicas, error) {
	limit := cmp.Or(r.AllocatorCap, r.Quota)
	switch {
	case r.CardTotal == 0:
		return answer.Replicas{}, refuseUnknownCard(q.GPU)
	case r.Reserve == 0:
		return answer.Replicas{}, answer.Refusef(answer.NotCovered, "replicas cannot be counted, because the memory "+
			"that each process uses outside the allocator is not known: sweep this workload first")
	case r.Reserve < 0 || limit <= 0:
		return answer.Replicas{}, answer.Refusef(answer.NotCovered,
			"the stored size of one run is invalid (%d bytes): record the cell again", int64(r.Reserve))
	}
	oq, err := s.match(s.WithOrigin(q))
	if err != nil {
		return answer.Replicas{}, err
	}
	out := answer.Replicas{Card: r.CardTotal, At: r, Stamp: r.Stamp}
	if idle := oq.main.Summary.Card.NewestIdle; idle != nil && !r.IsBorrowed() {
		total := *idle.Recording.DeviceTotal
		if out.Card == oq.main.MeasuredCard().Usable && oq.main.UsableNow(idle) == total {
			out.Card = total // the memory that was in use is taken from this same total
		}
		out.Taken = max(0, total-*idle.Recording.DeviceFreeBefore)
	}
	room := max(0, out.Card-out.Taken)
	out.Replicas = int(room / r.Reserve)
	out.WithoutContext = int(room / limit)
	out.Left = room - proto.Bytes(out.Replicas)*r.Reserve
	if out.Replicas == 0 {
		return answer.Replicas{}, answer.ProvenanceOf(r).Refusef(answer.NothingFits,
			"no run fits: one takes %s, and the card has %s for it%s", r.DescribeNeed(), room, r.Advice.Hint())
	}
	return out, nil
}
