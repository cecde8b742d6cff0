package cli

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// CardFlags name the card that a cap is for, if that is not the recorded one.
type CardFlags struct {
	gpu, memory string
	// Card is set by Resolve.
	Card cards.Card
}

// AddCardFlags adds --gpu and --card-memory to a command.
func (f *CardFlags) AddCardFlags(c *cobra.Command) {
	c.Flags().StringVar(&f.gpu, "gpu", "", `the card that the cap is for, like "RTX 5090" (default: the recorded one)`)
	c.Flags().StringVar(&f.memory, "card-memory", "", "that card's memory, like 24GB")
}

// Resolve looks the card up.
func (f *CardFlags) Resolve() (err error) {
	f.Card, err = cards.Resolve(f.gpu, f.memory)
	return exitcode.WrongInput(err)
}

// AddMisfit adds a row if a job does not fit the card that was named. It comes first on a screen.
func (t *Table) AddMisfit(size sizing.Result, card cards.Card) {
	switch need := max(size.Reserve, size.Cap); {
	case card.Usable == 0 || size.Quota == 0 || need <= card.Usable:
	case card.MayHold(need):
		t.Field("fits", "not known: it needs more than the cautious estimate for "+card.String())
	default:
		t.Field("fits", "NO: it is too large for "+card.String())
	}
}

// AddSize adds cap and reserve on a card, or without one, the cards that hold the job. A caveat says what the cap is limited to.
func (t *Table) AddSize(e sizing.Evidence, card cards.Card, caveat string) {
	size := sizing.Size(e, card)
	t.Field("cap", MiB(size.Cap)+" for PyTorch's allocator, "+cmp.Or(caveat, "margin included"))
	if size.Reserve == 0 {
		return
	}
	t.Row("reserve", MiB(size.Reserve)+" of GPU memory for the whole process; holds only while the cap is set")
	if warning := card.CompareFit(size.Reserve); warning != "" {
		defer t.Field("warning", warning)
	}
	if card.Usable == 0 {
		fitting := sizing.FittingCards(func(c cards.Card) proto.Bytes { return sizing.Size(e, c).Reserve })
		t.Field("fits", fitting+"; name yours with --gpu, as other cards need a larger margin")
	}
}

// AddBoundary adds the boundary of a kind of quota. Screens keep the word for PyTorch's allocator.
func (t *Table) AddBoundary(boundary proto.Bytes, kind string) {
	if kind == string(proto.QuotaAllocator) {
		t.Row("boundary", MiB(boundary))
	} else {
		t.Row("minimum", MiB(boundary)+" as a "+kind+" quota, with the CUDA context")
	}
}
