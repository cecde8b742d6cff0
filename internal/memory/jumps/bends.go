package jumps

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Bends is what a job's peaks show that its known jumps do not explain. Without a step, the peak is convex and rises
// along each axis, so no run lies above a longer one, or above the line between two others. Where one does, the sizes
// between the runs cannot be interpolated. The zero value is that of a job whose runs are all explained.
type Bends struct {
	InLength, InBatch bool
	// Falls are the places where the peak falls as the length grows.
	Falls []Fall
	// Swings are set if the runs go up and down, as when the need depends on what divides the length. A run may then
	// be a low one among sizes that need more.
	Swings []Swing
	// Known are the jumps that count as explained.
	Known Map
}

// Fall is two runs of one batch size, between which the peak falls by a jump that counts.
type Fall struct{ Before, After Run }

// MayPrecede reports whether a size may come before the fall, and be larger than the last run that did.
func (f Fall) MayPrecede(size Size) bool {
	return f.Before.IsAtMost(size) && size.SeqLen < f.After.SeqLen
}

// Swing is by how much the run of a size lies above what those around it suggest.
type Swing struct {
	Size
	Bytes int64
}

// FindBends takes runs that are sorted by their length within each batch size, and the jumps that a search has found
// in them, if one was made.
func FindBends(runs []Run, found Map, wasSearched bool) (b Bends) {
	if explains(found, runs) {
		b.Known = found
	}
	var swings []Swing
	fallsAgain := false
	for _, row := range lists.Group(runs, func(r Run) [2]int { return [2]int{r.Batch, b.SideOf(r.Size)} }) {
		falls := listFalls(row)
		b.Falls = append(b.Falls, falls...)
		fallsAgain = fallsAgain || len(falls) > 1
		swings = append(swings, listSwings(row, lengthOf)...)
	}
	b.InLength = len(b.Falls) > 0 || (len(swings) > 0 && b.Known.Padding.IsZero())
	// One fall may be a switch of algorithm. But a search for jumps would have explained that.
	if fallsAgain || (len(b.Falls) > 0 && wasSearched) {
		b.Swings = swings
	}
	isBent := func(column []Run) bool { return len(listSwings(column, batchOf)) > 0 }
	b.InBatch = slices.ContainsFunc(b.listColumns(runs), isBent)
	return b
}

// explains reports whether some jumps are more than a way to draw lines around the runs. They explain one fall at most,
// since a peak that falls twice may do so again between any two runs. A side that holds one length explains none, since
// any run can be given a side of its own. And sides follow one order, so they explain a single switch, or several in
// the length. The steps of a padded batch and the switches of two axes only look like those.
func explains(m Map, runs []Run) bool {
	falls := 0
	for _, row := range lists.Group(runs, batchOf) {
		falls = max(falls, len(listFalls(row)))
	}
	if falls > 1 || (falls == 1 && slices.ContainsFunc(m.Sides, hasOneLength)) {
		return false
	}
	return m.Count() <= 1 || followsLength(m)
}

// followsLength reports whether each side has only longer sizes than the one before it.
func followsLength(m Map) bool {
	byLength := func(a, b Size) int { return a.SeqLen - b.SeqLen }
	for i := range m.Count() {
		if slices.MaxFunc(m.Sides[i], byLength).SeqLen >= slices.MinFunc(m.Sides[i+1], byLength).SeqLen {
			return false
		}
	}
	return true
}

// IsZero reports whether all runs are explained.
func (b Bends) IsZero() bool { return !b.InLength && !b.InBatch }

// SideOf returns the last side of the known jumps that a size may be on.
func (b Bends) SideOf(size Size) int {
	_, last := b.Known.SidesAt(size)
	return last
}

// SwingAt returns how much more a size may need than the runs around it. A swing grows with the input, and is not
// known to shrink with it. So those at larger batch sizes count only if there are no others.
func (b Bends) SwingAt(size Size) (most int64) {
	swings := lists.Keep(b.Swings, func(s Swing) bool { return s.Batch <= size.Batch })
	if len(swings) == 0 {
		swings = b.Swings
	}
	for _, s := range swings {
		growth := float64(size.SeqLen) / float64(s.SeqLen) * float64(size.Batch) / float64(s.Batch)
		most = max(most, int64(max(1, growth)*float64(s.Bytes)))
	}
	return most
}

// listColumns groups the runs by their length and side. It leaves out a batch of one, which does without some copies.
func (b Bends) listColumns(runs []Run) [][]Run {
	batches := lists.Keep(runs, func(r Run) bool { return r.Batch > 1 })
	slices.SortStableFunc(batches, func(a, b Run) int { return a.Batch - b.Batch })
	return lists.Group(batches, func(r Run) [2]int { return [2]int{r.SeqLen, b.SideOf(r.Size)} })
}

func lengthOf(r Run) int { return r.SeqLen }
func batchOf(r Run) int  { return r.Batch }

func hasOneLength(sizes []Size) bool {
	return !slices.ContainsFunc(sizes, func(s Size) bool { return s.SeqLen != sizes[0].SeqLen })
}

// leastBend returns by how much a run must stand out. It is half of a jump, since a line between two runs passes
// through the middle of a step between them.
func (r Run) leastBend() int64 { return Least(r.Peak)/2 + r.Noise }

func listFalls(row []Run) (falls []Fall) {
	for i, after := range row[1:] {
		if row[i].Peak-after.Peak > after.leastBend() {
			falls = append(falls, Fall{row[i], after})
		}
	}
	return falls
}

// listSwings takes runs that differ along one axis, in its order. It holds each against the line between its
// neighbours, and against that between the first and the last.
func listSwings(runs []Run, position func(Run) int) (swings []Swing) {
	for i := 1; i+1 < len(runs); i++ {
		run := runs[i]
		above := func(first, last Run) int64 {
			part := float64(position(run)-position(first)) / float64(position(last)-position(first))
			return run.Peak - first.Peak - int64(part*float64(last.Peak-first.Peak))
		}
		if most := max(above(runs[i-1], runs[i+1]), above(runs[0], runs[len(runs)-1])); most > run.leastBend() {
			swings = append(swings, Swing{run.Size, most})
		}
	}
	return swings
}
