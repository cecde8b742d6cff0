package quota

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// BorrowedMargin returns what to add when a process that takes so much was measured on
// another GPU model.
func BorrowedMargin(process proto.Bytes) proto.Bytes { return sizing.BorrowedMargin(process) }

// target is the card that a job will run on.
type target struct {
	// name is empty where nobody named a card: built-in answers come from one that the
	// user need not have.
	name string
	// usable is 0 where it is not known.
	usable proto.Bytes
	// borrowed is whether the evidence is of another GPU model.
	borrowed bool
	// asked is the card as package sizing takes it; zero for the measured one.
	asked cards.Card
}

// mayHaveSmallWorkspace reports whether PyTorch may give cuBLAS less than on the H200 of the
// built-in data. All GPUs of its generation, Hopper, get the same.
func (t target) mayHaveSmallWorkspace() bool {
	model, _, _ := strings.Cut(t.name, " ")
	return t.borrowed && !slices.Contains([]string{"H100", "H200", "H800", "H20", "GH200"}, model)
}

// findTarget returns the card that the question names, else the fleet's. An exact amount
// asked of a fleet is what its own card has left.
func (in *query) findTarget() target {
	q := in.q
	t := target{usable: q.CardMemory, borrowed: in.scope.otherCard}
	if t.borrowed {
		card, _ := cards.Lookup(q.GPU)
		return target{cmp.Or(card.Name, q.GPU), cmp.Or(q.CardMemory, card.Usable), true, cards.Card{Name: q.GPU}}
	}
	own := in.scope.cardTotal()
	if q.CardName != "" || q.CardMemory > 0 && q.GPU == "" && in.Adviser.Carried {
		t.name, t.asked = cmp.Or(q.CardName, "your card"), cards.Card{Name: q.CardName, Usable: q.CardMemory}
		t.borrowed = sizing.IsOtherGPU(cards.Card{Name: in.scope.subject.GPU, Usable: own}, t.asked)
	} else if q.GPU != "" || !in.Adviser.Carried {
		t.name = in.scope.subject.GPU
	}
	if t.usable == 0 || !t.borrowed && own > 0 && t.usable > own && t.usable <= own+MostDriverReserve {
		t.usable = own // nvidia-smi's total is corrected too
	}
	if t.usable == 0 { // imported runs name no total
		card, _ := cards.Lookup(in.scope.subject.GPU)
		t.usable = card.Usable
	}
	return t
}

// UsableMemory returns the memory of the card that a question names, or of the fleet's
// card. The error is a *Refusal.
func (a Adviser) UsableMemory(q Question) (proto.Bytes, error) {
	q.SeqLen, q.Batch = 1, 1
	q, s, err := a.resolve(q)
	if err != nil {
		return 0, err
	}
	if t := a.newQuery(s, q).findTarget(); t.usable > 0 && (t.name != "" || q.CardMemory > 0) {
		return t.usable, nil
	}
	return 0, refuseUnknownCard(q.GPU)
}

func refuseUnknownCard(gpu string) error {
	if gpu == "" {
		return refusef(BadQuestion, "no card is named: give gpu or card_memory")
	}
	return refusef(BadQuestion, "the memory of GPU %.60q is not known: give card_memory (like 16GB), or name one of %s", gpu, cards.Names())
}

// DescribeFittingCards names the smallest size of card that holds the job, of any model.
func (r Recommendation) DescribeFittingCards() string {
	e := r.sizingEvidence()
	e.Boundary = cmp.Or(e.Boundary, r.total()) // a remedy has no boundary
	included := sizing.Margins(r.Margins).Total(sizing.OtherGPU) > 0 || r.Margins == nil && r.BorrowedFor != ""
	sizes, _, _ := strings.Cut(sizing.FittingCards(func(card cards.Card) proto.Bytes {
		if included {
			return r.total()
		}
		return r.total() + sizing.Size(e, card).Margins.Total(sizing.OtherGPU)
	}), ", not of")
	return sizes
}

// IsLowerBound reports whether the job may need more than the answer says. A loop whose
// largest input is too large for the card is replayed in one order only.
func (r Recommendation) IsLowerBound() bool {
	return r.Stream != nil && r.Stream.Orders == 1 && r.OverCard()
}

// DescribeNeed says how much of a card the job takes, like "at least 29494 MiB".
func (r Recommendation) DescribeNeed() string {
	text := fmt.Sprintf("%d MiB", r.total().RoundUp(proto.MiB)/proto.MiB)
	if r.IsLowerBound() {
		return "at least " + text
	}
	return text
}

// DescribeCard names the card that the job is held against, with its usable memory.
func (r Recommendation) DescribeCard() string {
	return cards.Card{Name: cmp.Or(r.CardName, r.GPU), Usable: r.CardTotal}.String()
}
