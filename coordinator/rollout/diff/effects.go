package diff

import (
	"fmt"
	"math"
	"slices"
	"sort"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// maxNames is how many cells or groups one sentence or list names.
const maxNames = 4

func listNames(names []string) string {
	if more := len(names) - maxNames; more > 1 {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:maxNames], ", "), more)
	}
	return strings.Join(names, ", ")
}

// describeLosses adds which jobs fail with their old settings to the lines on those that no longer run.
func describeLosses(r Report, lines []string) []string {
	var caps, reserves, aboveCard []string
	for _, l := range r.Limits {
		if l.outgrowsCard() {
			continue
		}
		if l.CapFails {
			caps = append(caps, l.Cell)
		}
		if l.ChangeReserve && l.After.Reserve > l.Before.Reserve {
			reserves = append(reserves, l.Cell)
		} else if l.ChangeReserve {
			aboveCard = append(aboveCard, l.Cell)
		}
	}
	if len(caps) > 0 {
		lines = append(lines, "The old cap is below the new boundary, so these can run out of memory: "+listNames(caps)+".")
	}
	if len(reserves) > 0 {
		lines = append(lines, "These can take more of the card than their old reserve: "+listNames(reserves)+".")
	}
	if len(aboveCard) > 0 {
		lines = append(lines, "The old reserve is more than the new card has, so a scheduler cannot place these until it is lowered: "+listNames(aboveCard)+".")
	}
	if len(lines) == 0 && len(r.Limits) > 0 {
		lines = append(lines, "No compared cell runs out of memory under its old cap.")
	}
	return lines
}

// nameLosses returns the heading for describeLosses. isAnyLost says that some cell no longer runs, or fits its card.
func nameLosses(r Report, isAnyLost bool) string {
	outgrowsReserve := func(l Limit) bool { return l.ChangeReserve && l.After.Reserve > l.Before.Reserve }
	switch {
	case isAnyLost || slices.ContainsFunc(r.Limits, Limit.outgrowsCard):
		return "What no longer fits"
	case slices.ContainsFunc(r.Limits, func(l Limit) bool { return l.CapFails }):
		return "Jobs that outgrow their old cap"
	case slices.ContainsFunc(r.Limits, outgrowsReserve):
		return "Jobs that outgrow their old reserve"
	}
	return "What it means for your jobs"
}

func describeFormulas(checks []FormulaCheck) (lines []string) {
	for _, f := range checks {
		if len(f.TooLow) > 0 {
			lines = append(lines, fmt.Sprintf("Even with its spare room, the old %s formula is up to %s MiB "+
				"too low for %s. Use the new formula.", f.Target, inMiB(f.Shortfall), listNames(f.TooLow)))
		}
		if len(f.AboveCard) > 0 {
			const form = "The old %s formula gives more than the new card has for %s. Use the new formula."
			lines = append(lines, fmt.Sprintf(form, f.Target, listNames(f.AboveCard)))
		}
		if len(f.TooLow)+len(f.AboveCard) == 0 {
			const form = "The old %s formula still covers the %s compared. Sizes between them were not tested."
			lines = append(lines, fmt.Sprintf(form, f.Target, lists.Counted(f.Cells, "cell")))
		}
	}
	return lines
}

func (l Limit) countsJobs() bool {
	return l.Before.Card > 0 && l.After.Card > 0 && l.Before.Reserve > 0 && l.After.Reserve > 0
}

// capacity has sentences on what the new stack holds less and more of.
type capacity struct {
	losses, gains []string
	// shorter is a clause on the first longest input that falls.
	shorter string
}

// describeCapacity compares what the two cards hold: memory, jobs at once, and the longest input.
func describeCapacity(r Report, before, after side, groups [][]pair) (c capacity) {
	add := func(gain bool, format string, args ...any) {
		if gain {
			c.gains = append(c.gains, fmt.Sprintf(format, args...))
		} else {
			c.losses = append(c.losses, fmt.Sprintf(format, args...))
		}
	}
	counted := slices.DeleteFunc(slices.Clone(r.Limits), func(l Limit) bool { return !l.countsJobs() })
	if len(counted) > 0 && before.stack.GPU != after.stack.GPU {
		from, to := counted[0].Before.Card, counted[0].After.Card
		add(to >= from, "Usable memory goes from %s to %s MiB.", inMiB(from), inMiB(to))
		estimated, formulas := false, before.formulas()
		for _, pairs := range groups[:min(len(groups), maxNames)] {
			p, l, ok := longestCompared(pairs, counted)
			if !ok {
				continue
			}
			a, aText := before.longest(p.before, l.Before, formulas)
			b, bText := after.longest(p.after, l.After, formulas)
			if a > 0 && b > 0 && aText != bText {
				settings := strings.TrimPrefix(l.Cell, fmt.Sprintf("L%d ", p.before.SeqLen))
				add(to >= from, "The longest input at %s goes from %s to %s.", settings, aText, bText)
				estimated = estimated || strings.Contains(aText+bText, "about")
				if b < a && to < from && c.shorter == "" {
					c.shorter = fmt.Sprintf("the longest input of %s with batch size %d falls from %s to %s", p.after.Workload.Name, p.after.Batch, aText, bText)
				}
			}
		}
		if estimated {
			add(to >= from, "Lengths marked \"about\" are extrapolated and untested. Sweep them before you rely on them.")
		}
	}
	for _, more := range []bool{true, false} {
		var names []string
		for _, l := range counted {
			if from, to := l.Before.JobsPerCard, l.After.JobsPerCard; from != to && to > from == more {
				names = append(names, fmt.Sprintf("%s from %d to %d", l.Cell, from, to))
			}
		}
		if len(names) > 0 {
			add(more, "Jobs per card %s: %s.", map[bool]string{true: "rise", false: "fall"}[more], listNames(names))
		}
	}
	return c
}

// longestCompared returns the longest cell of a group's smallest batch size that has limits.
func longestCompared(pairs []pair, limits []Limit) (pair, Limit, bool) {
	for _, p := range slices.Backward(pairs) {
		if p.before.Batch != pairs[0].before.Batch {
			continue
		}
		if i := slices.IndexFunc(limits, func(l Limit) bool { return l.ID == p.after.ID }); i >= 0 {
			return p, limits[i], true
		}
	}
	return pair{}, Limit{}, false
}

// maxExtrapolated is the longest input that an estimate considers.
const maxExtrapolated = proto.MaxSeqLen

// longest returns the longest input with a cell's settings that fits the card. Without an answer from the fleet,
// it assumes that the cell's cap grows in proportion to its tensors. Both cards use the old card's formula for
// the tensors, because small differences between two fits grow large when they are extrapolated.
func (s side) longest(c proto.CellReport, size Size, old formulaIndex) (length int, text string) {
	if s.Longest != nil {
		if length = s.Longest(c); length > 0 {
			return length, fmt.Sprint(length)
		}
	}
	if tensors, ok := old.find("allocated", c); ok {
		scale := float64(size.Cap) / float64(tensors.Bytes(c.SeqLen, c.Batch))
		room := float64(size.Card - (size.Reserve - size.Cap))
		length = sort.Search(maxExtrapolated, func(n int) bool { return scale*float64(tensors.Bytes(n+1, c.Batch)) > room })
	}
	if length == 0 || length == maxExtrapolated {
		return 0, ""
	}
	unit := max(1, int(math.Pow10(int(math.Log10(float64(length)))-1))) // two significant digits
	if length/unit*unit < c.SeqLen && size.Reserve <= size.Card {       // an estimate must not fall below what was measured
		return c.SeqLen, fmt.Sprint(c.SeqLen)
	}
	return length, fmt.Sprint("about ", length/unit*unit)
}
