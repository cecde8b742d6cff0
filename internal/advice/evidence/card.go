package evidence

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// target is the GPU that a job will run on.
type target struct {
	// name is the GPU's name. It is empty if the built-in data is asked about no particular GPU.
	name string
	// usable is the memory that a process can use on the card, or 0 if unknown.
	usable proto.Bytes
	// borrowed is true if the measurements were made on a different GPU model from the job's.
	borrowed bool
	// asked is the job's GPU, for computing safety margins. It is the zero Card if the job runs on the measured GPU.
	asked cards.Card
}

// otherGPU returns the name of the job's GPU if that differs from the measured GPU model, and otherwise "".
func (t target) otherGPU() string {
	if t.borrowed {
		return t.name
	}
	return ""
}

// findTarget returns the GPU that the user named, or else the fleet's GPU. If the user gives a fleet only an amount of
// memory, that amount is taken as the free memory of the fleet's GPU.
func (in *query) findTarget() target {
	q := in.q
	t := target{usable: q.CardMemory, borrowed: in.scope.otherCard}
	if t.borrowed {
		card, _ := cards.Lookup(q.GPU)
		return target{cmp.Or(card.Name, q.GPU), cmp.Or(q.CardMemory, card.Usable), true, cards.Card{Name: q.GPU}}
	}
	own := in.scope.cardTotal()
	if q.CardName != "" || q.CardMemory > 0 && !in.scope.onMeasuredGPU {
		t.name, t.asked = cmp.Or(q.CardName, "your card"), cards.Card{Name: q.CardName, Usable: q.CardMemory}
		t.borrowed = sizing.IsOtherGPU(cards.Card{Name: in.scope.subject.GPU, Usable: own}, t.asked)
	} else if in.scope.onMeasuredGPU {
		t.name = in.scope.subject.GPU
	}
	if t.usable == 0 || !t.borrowed && own > 0 && t.usable > own && t.usable <= own+answer.MostDriverReserve {
		t.usable = own // also if the user gave nvidia-smi's total, which is slightly more than torch can use
	}
	if t.usable == 0 { // imported runs do not record the card's memory
		card, _ := cards.Lookup(in.scope.subject.GPU)
		t.usable = card.Usable
	}
	return t
}

// UsableMemory returns the memory of the card that a question names, or of the fleet's
// card. The error is a *Refusal.
func UsableMemory(source Source, q answer.Question) (proto.Bytes, error) {
	q.SeqLen, q.Batch = 1, 1
	q, s, err := resolve(source, q)
	if err != nil {
		return 0, err
	}
	if t := s.newQuery(q, Options{}).findTarget(); t.usable > 0 && (t.name != "" || q.CardMemory > 0) {
		return t.usable, nil
	}
	return 0, refuseUnknownCard(q.GPU)
}

func refuseUnknownCard(gpu string) error {
	if gpu == "" {
		return answer.Refusef(answer.BadQuestion, "no card is named: give gpu or card_memory")
	}
	return answer.Refusef(answer.BadQuestion, "the memory of GPU %.60q is not known: give card_memory (like 16GB), or name one of %s", gpu, cards.Names())
}

// cardTotal returns the GPU's total memory as torch reports it, since set_per_process_memory_fraction refers to that.
func (s scope) cardTotal() proto.Bytes {
	total := s.measuredTotal()
	if total == 0 {
		return 0
	}
	return lowest(total, s.usableNow(s.facts.cardCell))
}

// usableNow returns the memory that the job of a record can use on the smallest GPU, or 0 if the record does not tell.
func (s scope) usableNow(r *registry.Record) proto.Bytes {
	return s.gpus.Compare(s.job(s.torch()), r).Usable
}

// measuredTotal returns the GPU's total memory in the job's runs.
// Older agents stored only NVML's larger total. For their runs it returns the free memory of the idle GPU or, if a
// desktop was using the GPU, a safe low estimate.
func (s scope) measuredTotal() proto.Bytes {
	sum := s.facts
	if sum.card == nil || s.otherCard {
		return 0
	}
	total := sum.card.Card.Total
	switch {
	case sum.torchTotal > 0:
		return sum.torchTotal
	case sum.usable == 0 || sum.usable > total:
		return total
	case sum.usable >= total-answer.MostDriverReserve:
		return sum.usable
	}
	card, known := cards.Lookup(s.subject.GPU)
	if known {
		return min(total, card.Usable)
	}
	return total - answer.MostDriverReserve
}

// CountReplicas returns how many copies of a job fit on its GPU at once, given the recommendation for one copy. The
// error is a *answer.Refusal.
func CountReplicas(source Source, q answer.Question, r answer.Recommendation) (answer.Replicas, error) {
	out, limit := answer.Replicas{Card: r.CardTotal, Each: r.Reserve, At: r, Stamp: r.Stamp}, cmp.Or(r.AllocatorCap, r.Quota)
	s, err := source.findScope(WithOrigin(source, q))
	switch {
	case out.Card == 0:
		return answer.Replicas{}, refuseUnknownCard(q.GPU)
	case r.Reserve == 0:
		return answer.Replicas{}, answer.Refusef(answer.NotCovered, "replicas cannot be counted, because the memory that each process uses outside the allocator is not known: sweep this workload first")
	case out.Each < 0 || limit <= 0:
		return answer.Replicas{}, answer.Refusef(answer.NotCovered, "the stored size of one run is invalid (%d bytes): record the cell again", int64(out.Each))
	case err != nil:
		return answer.Replicas{}, err
	}
	if run := s.facts.free; run != nil && r.BorrowedFor == "" {
		usable := s.usableNow(s.facts.freeCell)
		if out.Card == s.cardTotal() && usable == *run.Meters.DeviceTotal {
			out.Card = usable // the memory already in use is subtracted from this same total below
		}
		out.Taken = max(0, *run.Meters.DeviceTotal-*run.Meters.DeviceFreeBefore)
	}
	room := max(0, out.Card-out.Taken)
	out.Replicas, out.WithoutContext = int(room/out.Each), int(room/limit)
	out.Left = room - proto.Bytes(out.Replicas)*out.Each
	if out.Replicas == 0 {
		return answer.Replicas{}, answer.Refusef(answer.NothingFits, "no run fits: one takes %s, and the card has %s for it%s", r.DescribeNeed(), room, r.Advice.Hint())
	}
	return out, nil
}
