package boundary

import (
	"cmp"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Card is the GPU that a job will run on.
type Card struct {
	// Name is empty if the built-in data is asked about no particular GPU.
	Name string
	// Usable is the memory that a process can use on it, or 0 if that is not known.
	Usable proto.Bytes
	// IsBorrowed says that the measurements were made on another model.
	IsBorrowed bool
	// Asked is the card for which margins are added. It is zero if the job runs on the measured one.
	Asked cards.Card
}

// OtherModel returns the card's name if it is not the measured model, and otherwise "".
func (c Card) OtherModel() string {
	if c.IsBorrowed {
		return c.Name
	}
	return ""
}

// MeasuredCard returns the GPU of the job's results. Its memory is 0 if that says nothing about the job's own GPU.
func (finder *Finder) MeasuredCard() cards.Card {
	if finder.IsOtherModel {
		return cards.Card{Name: finder.Group.GPU}
	}
	return cards.Card{Name: finder.Group.GPU, Usable: finder.CardTotal()}
}

// FindCard returns the GPU that the question names, or else the measured one. If a fleet is given only an amount of
// memory, that is taken for the free memory of its own GPU.
func (finder *Finder) FindCard() Card {
	q := finder.question
	if finder.IsOtherModel {
		known, _ := cards.Lookup(q.GPU)
		return Card{
			Name:       cmp.Or(known.Name, q.GPU),
			Usable:     cmp.Or(q.CardMemory, known.Usable),
			IsBorrowed: true,
			Asked:      cards.Card{Name: q.GPU},
		}
	}
	card := Card{Usable: q.CardMemory}
	measured := finder.MeasuredCard()
	switch {
	case q.CardName != "" || (q.CardMemory > 0 && !finder.IsOnMeasuredGPU):
		card.Name = cmp.Or(q.CardName, "your card")
		card.Asked = cards.Card{Name: q.CardName, Usable: q.CardMemory}
		card.IsBorrowed = sizing.IsOtherGPU(measured, card.Asked)
	case finder.IsOnMeasuredGPU:
		card.Name = measured.Name
	}
	// The total in nvidia-smi is a little more than torch can use.
	more := card.Usable - measured.Usable
	isALittleMore := more > 0 && more <= answer.MostDriverReserve
	isNVMLTotal := !card.IsBorrowed && measured.Usable > 0 && isALittleMore
	if card.Usable == 0 || isNVMLTotal {
		card.Usable = measured.Usable
	}
	if card.Usable == 0 { // imported runs do not record the card's memory
		known, _ := cards.Lookup(measured.Name)
		card.Usable = known.Usable
	}
	return card
}

// PeakOnCard lowers a predicted peak to what the job's card can hold, but not below what the job needs.
func (q *Query) PeakOnCard(peak, need proto.Bytes) proto.Bytes {
	return replay.PeakOnCard(peak, need, q.Card.Usable-q.Outside.Most)
}
