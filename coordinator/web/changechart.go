package web

import (
	"cmp"
	"fmt"
	"math"

	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
)

// chartedCells is how many cells of a rollout its chart shows, the most urgent first. The table has all.
const chartedCells = 8

// changeChart draws each cell's amounts before and after a rollout, and beside them the change on a scale of its
// own: 40 MiB on top of 10 GiB would not be seen. Positions are percentages.
type changeChart struct {
	Cells []cellChange
	Ticks []tick
	// Zero is where the bars of the changes begin.
	Zero float64
	// Card marks the memory of the new card, if an amount comes near it.
	Card *tick
}

type cellChange struct {
	Name string
	// Amounts are before and after, and Changes those of the cap and the reserve.
	Amounts [2]amountBar
	Changes [2]changeBar
}

// amountBar is a cap within its reserve.
type amountBar struct {
	Cap, Whole float64
	Label      string
}

// changeBar is labelled at End, which is its right edge.
type changeBar struct {
	X, Width, End float64
	Label         string
}

// needOf returns a cell's reserve or, where that is not known, the most that is.
func needOf(s diff.Size) proto.Bytes { return cmp.Or(s.Reserve, s.Cap, s.Boundary) }

// changesOf returns by how much a cell's cap and reserve change, and whether each is known on both sides.
func changesOf(l diff.Limit) (changes [2]proto.Bytes, known [2]bool) {
	for i, pair := range [2][2]proto.Bytes{{l.Before.Cap, l.After.Cap}, {l.Before.Reserve, l.After.Reserve}} {
		if known[i] = pair[0] > 0 && pair[1] > 0; known[i] {
			changes[i] = pair[1] - pair[0]
		}
	}
	return changes, known
}

func drawChanges(limits []diff.Limit) (chart changeChart) {
	limits = limits[:min(len(limits), chartedCells)]
	// Both scales leave room for labels. A change within a rollout's usual margin never fills its scale.
	amounts, changes, card := scale{0, 0, 0, 66}, scale{0, float64(16 * proto.MiB), 0, 42}, 0.0
	for _, l := range limits {
		amounts.to, card = max(amounts.to, float64(needOf(l.Before)), float64(needOf(l.After))), max(card, float64(l.After.Card))
		by, _ := changesOf(l)
		changes.from, changes.to = min(changes.from, float64(min(by[0], by[1]))), max(changes.to, float64(max(by[0], by[1])))
	}
	if card > 0 && card < 1.25*amounts.to {
		amounts.to = max(amounts.to, card)
		chart.Card = &tick{round(amounts.at(card)), mibText(proto.Bytes(card))}
	}
	gib := float64(proto.GiB)
	chart.Ticks = scale{0, amounts.to / gib, 0, amounts.end}.ticks(4, func(v float64) string { return fmt.Sprintf("%.4g GiB", v) })
	chart.Zero = round(changes.at(0))
	for _, l := range limits {
		c := cellChange{Name: l.Cell}
		for i, size := range []diff.Size{l.Before, l.After} {
			when, need := [2]string{"before ", "after "}[i], needOf(size)
			c.Amounts[i] = amountBar{round(amounts.at(float64(size.Cap))), round(amounts.at(float64(need))), when + mibText(need)}
			if need == 0 {
				c.Amounts[i].Label = when + "✕ fails"
			}
		}
		by, known := changesOf(l)
		for i, name := range []string{"cap ", "reserve "} {
			if end := round(changes.at(float64(by[i]))); known[i] {
				c.Changes[i] = changeBar{min(end, chart.Zero), round(math.Abs(end - chart.Zero)), max(end, chart.Zero), name + diff.Signed(by[i])}
			}
		}
		chart.Cells = append(chart.Cells, c)
	}
	return chart
}
