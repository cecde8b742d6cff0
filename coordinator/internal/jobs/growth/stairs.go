package growth

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/proto"
)

// step is an amount at a size.
type step struct {
	facts.Size
	bytes proto.Bytes
}

// stairs finds the highest amount among the sizes that are at most as long and as large as one. It has a row for each
// batch size, in which the amounts rise with the length. A step that a shorter one hides is not kept.
type stairs struct{ rows [][]step }

func (s *stairs) add(next step) {
	at, hasRow := slices.BinarySearchFunc(s.rows, next.Batch, func(row []step, batch int) int {
		return cmp.Compare(row[0].Batch, batch)
	})
	if !hasRow {
		s.rows = slices.Insert(s.rows, at, []step{next})
		return
	}
	row := s.rows[at]
	if reached := countUpTo(row, next.SeqLen); reached > 0 && row[reached-1].bytes >= next.bytes {
		return
	}
	first := countUpTo(row, next.SeqLen-1)
	end := first
	for end < len(row) && row[end].bytes <= next.bytes {
		end++
	}
	s.rows[at] = slices.Replace(row, first, end, next)
}

// highestUpTo returns false if there is no such size.
func (s *stairs) highestUpTo(size facts.Size) (highest step, exists bool) {
	for _, row := range s.rows {
		if row[0].Batch > size.Batch {
			break
		}
		reached := countUpTo(row, size.SeqLen)
		if reached > 0 && (!exists || row[reached-1].bytes > highest.bytes) {
			highest = row[reached-1]
			exists = true
		}
	}
	return highest, exists
}

// countUpTo returns how many steps of a row have at most some length.
func countUpTo(row []step, length int) int {
	byLength := func(s step, length int) int { return cmp.Compare(s.SeqLen, length) }
	count, _ := slices.BinarySearchFunc(row, length+1, byLength)
	return count
}

// floor gives each size the highest amount of the sizes up to it. The zero value has none.
type floor struct{ stairs stairs }

func (f *floor) add(size facts.Size, bytes proto.Bytes) { f.stairs.add(step{size, bytes}) }

// at returns 0 if there is no such size.
func (f *floor) at(size facts.Size) proto.Bytes {
	highest, _ := f.stairs.highestUpTo(size)
	return highest.bytes
}

// ceiling gives each size the lowest amount of the sizes from it upwards. It is a floor upside down.
type ceiling struct{ mirrored stairs }

func mirror(s step) step { return step{facts.Size{SeqLen: -s.SeqLen, Batch: -s.Batch}, -s.bytes} }

func (c *ceiling) add(size facts.Size, bytes proto.Bytes) { c.mirrored.add(mirror(step{size, bytes})) }

// at returns false if there is no such size.
func (c *ceiling) at(size facts.Size) (lowest step, exists bool) {
	highest, exists := c.mirrored.highestUpTo(mirror(step{Size: size}).Size)
	return mirror(highest), exists
}
