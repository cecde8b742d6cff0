package family

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/counttree"
)

// A job that keeps something of every step, such as its loss or its predictions, builds a pile: a row of equal
// counts among the carried blocks. The length of the pile depends on the batch size. So a recorded step that frees
// the pile, or blocks below it, must be adapted to the length that it has in another run.

const (
	// fewestInPile is how many equal counts in a row show a pile. Fewer are equal by chance: Adam's state has as
	// many tensors as a model with its moving average.
	fewestInPile = 4
	// fewestToStretch is how long a recorded pile must be to stand for other lengths. Its two ends may be other
	// tensors, so only its middle shows what happens to the rest.
	fewestToStretch = 3
)

// findPiling returns the counts of carried blocks that pile up in any run.
func findPiling(runs []specimen, starts [][]stepStart) (piling []int32, _ error) {
	for i := range runs {
		var carried carriedBlocks
		from := 0
		for _, next := range starts[i] {
			_, frees, survivors, err := runs[i].separateCarried(from, next.step)
			if err != nil {
				return nil, err
			}
			carried = carried.apply(carried.findHandover(frees, survivors))
			count, found := carried.findNewestPile()
			if found && !slices.Contains(piling, count) {
				piling = append(piling, count)
			}
			from = next.step
		}
	}
	slices.Sort(piling)
	return piling, nil
}

// findNewestPile returns the count that makes a pile just below the newest one. That one is left out, since it
// includes what the next step frees, such as the last batch.
func (c carriedBlocks) findNewestPile() (count int32, found bool) {
	if len(c) <= fewestInPile {
		return 0, false
	}
	row := c[len(c)-1-fewestInPile : len(c)-1]
	return row[0], slices.Min(row) == slices.Max(row)
}

// countNewestRow returns how many of the newest counts are equal to this one.
func (c carriedBlocks) countNewestRow(count int32) (n int) {
	for n < len(c) && c[len(c)-1-n] == count {
		n++
	}
	return n
}

// beginsWithWholeRow reports whether the newest n counts hold all of the row that they begin with.
func (c carriedBlocks) beginsWithWholeRow(n int) bool {
	first := len(c) - n
	return n > 0 && (first == 0 || c[first-1] != c[first])
}

// roleMatch says how a role fits the carried blocks of a run.
type roleMatch struct {
	// imitated is nil if the role fits as it was recorded. Otherwise it says, for each of the newest counts, which
	// count of the role's Before is treated like it. Both are numbered from the newest.
	imitated []int
}

func (m roleMatch) isStretched() bool { return m.imitated != nil }

// match reports whether a role can be taken with these carried blocks, and how.
func (e *epochs) match(r *role, carried carriedBlocks) (roleMatch, bool) {
	mayBePile := r.WholeRow && len(r.Before) > 0 && slices.Contains(e.piling, r.Before[0])
	if carried.allows(r.handover) && (!mayBePile || carried.beginsWithWholeRow(len(r.Before))) {
		return roleMatch{}, true
	}
	var imitated []int
	for recorded := r.Before; len(recorded) > 0; {
		count := recorded[len(recorded)-1]
		was := recorded.countNewestRow(count)
		row := carried
		if was == len(recorded) && !mayBePile { // the rest of the row does not matter
			row = carried[max(0, len(carried)-was):]
		}
		now := row.countNewestRow(count)
		canStretch := now > 0 && was >= fewestToStretch && slices.Contains(e.piling, count)
		if now != was && !canStretch {
			return roleMatch{}, false
		}
		for i := range now {
			imitated = append(imitated, len(r.Before)-len(recorded)+findImitated(i, now, was))
		}
		recorded = recorded[:len(recorded)-was]
		carried = carried[:len(carried)-now]
	}
	return roleMatch{imitated}, true
}

// findImitated returns the place in a recorded pile that stands for a place in one of another length. The ends stay
// as they are, and the middle is repeated or left out.
func findImitated(place, length, recordedLength int) int {
	if place < min(length, recordedLength)/2 {
		return place
	}
	return max(recordedLength/2, recordedLength-(length-place))
}

// adaptFrees returns the frees of a recorded step as they are under the match.
func (m roleMatch) adaptFrees(frees []carriedFree, before carriedBlocks) (adapted []carriedFree) {
	if !m.isStretched() {
		return frees
	}
	// Blocks are numbered from the newest. copies has the blocks that are treated like each recorded one.
	var copies [][]int32
	firstBlock := make([]int, len(before))
	for i := range before {
		firstBlock[i] = len(copies)
		copies = append(copies, make([][]int32, before[len(before)-1-i])...)
	}
	var blocks int32
	for _, i := range m.imitated {
		for k := range int(before[len(before)-1-i]) {
			copies[firstBlock[i]+k] = append(copies[firstBlock[i]+k], blocks)
			blocks++
		}
	}
	recorded := counttree.New(slices.Repeat([]int32{1}, len(copies)))
	alive := counttree.New(slices.Repeat([]int32{1}, int(blocks)))
	for _, free := range frees {
		for _, block := range copies[recorded.Take(free.Rank)] {
			adapted = append(adapted, carriedFree{free.At, alive.SumBefore(int(block))})
			alive.Decrement(int(block))
		}
	}
	return adapted
}

// adaptHandover returns what a step of this role does to the carried blocks.
func (m roleMatch) adaptHandover(r *role, carried carriedBlocks) handover {
	if !m.isStretched() {
		return r.handover
	}
	frees := r.Forms[0].Frees
	survivors := r.After.sum() - r.Before.sum() + int64(len(frees))
	return carried.findHandover(m.adaptFrees(frees, r.Before), int32(survivors))
}

// applyRole returns the carried blocks after a step of this role. It may overwrite them.
func (m roleMatch) applyRole(r *role, carried carriedBlocks) carriedBlocks {
	return carried.apply(m.adaptHandover(r, carried))
}
