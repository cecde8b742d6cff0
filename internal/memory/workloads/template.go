package workloads

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// template lists the allocations and frees of one code path, with its loops rolled up.
type template struct {
	// Sizes are so many bytes times some dimensions of the run.
	Sizes []struct {
		Bytes int64
		Times []string
	}
	// Loops go over passes, blocks or chunks. Turns are the bodies of the first turn, of
	// those in the middle and of the last.
	Loops []struct {
		Over  string
		Turns [3]int
	}
	// Bodies come before the bodies that use them, so the last one is the whole path.
	Bodies   []body
	Segments [][2]uint64
}

// body is written as words. "+3" allocates size 3. "-3" frees the newest live block of
// size 3, and "-3.2" the one that has two newer ones. "@1" runs loop 1.
type body struct {
	words []word
	loops []int32 // those that its words run
}

type word struct {
	verb         byte
	index, newer int32
}

func (b *body) UnmarshalText(text []byte) error {
	for field := range strings.FieldsSeq(string(text)) {
		before, after, _ := strings.Cut(field[1:], ".")
		index, errIndex := strconv.Atoi(before)
		newer, errNewer := strconv.Atoi(cmp.Or(after, "0"))
		if err := cmp.Or(errIndex, errNewer); err != nil {
			return err
		}
		if b.words = append(b.words, word{field[0], int32(index), int32(newer)}); field[0] == '@' {
			b.loops = append(b.loops, int32(index))
		}
	}
	return nil
}

// shape is the dimensions of a run.
type shape struct {
	length, batch, atoms int
	// rows are those of a full chunk, and of the last one.
	rows [2]int
	turns
}

// turns says how often each kind of loop runs.
type turns struct{ passes, blocks, chunks int }

func (t turns) count(over string) int {
	switch over {
	case "passes":
		return t.passes
	case "blocks":
		return t.blocks
	}
	return t.chunks
}

func (s *shape) dimension(name string, rows int) int {
	switch name {
	case "length":
		return s.length
	case "length+1":
		return s.length + 1
	case "length+2":
		return s.length + 2
	case "batch":
		return s.batch
	case "atoms":
		return s.atoms
	case "atoms-1":
		return s.atoms - 1
	case "rows":
		return rows
	}
	panic("workloads: a template has the unknown dimension " + name)
}

// maxSize is 4 PiB. Larger tensors count as this, so that their sums do not overflow.
const maxSize = 1 << 52

// appendSizes adds each size to an outline twice: as in a full chunk, and as in the last.
func (t *template) appendSizes(o *allocator.Outline, s *shape) {
	for _, size := range t.Sizes {
		for _, rows := range s.rows {
			bytes := float64(size.Bytes) // exact up to maxSize
			for _, name := range size.Times {
				bytes *= float64(s.dimension(name, rows))
			}
			o.Sizes, o.Varies = append(o.Sizes, int64(min(bytes, maxSize))), append(o.Varies, len(size.Times) > 0)
		}
	}
}

func (t *template) countOps(n turns) int {
	ops := make([]int, len(t.Bodies))
	for i, b := range t.Bodies {
		ops[i] = len(b.words) - len(b.loops)
		for _, index := range b.loops {
			loop := t.Loops[index]
			ops[i] += ops[loop.Turns[0]]
			if count := n.count(loop.Over); count > 1 {
				ops[i] += (count-2)*ops[loop.Turns[1]] + ops[loop.Turns[2]]
			}
		}
	}
	return ops[len(ops)-1]
}

// write unrolls the template, whose sizes begin at firstSize in the outline.
func (t *template) write(w allocator.OpWriter, n turns, firstSize int32) {
	live := make([][]int32, len(t.Sizes))
	var run func(b *body, lastChunk int32)
	run = func(b *body, lastChunk int32) {
		for _, word := range b.words {
			switch word.verb {
			case '+':
				live[word.index] = append(live[word.index], w.Alloc(firstSize+2*word.index+lastChunk))
			case '-':
				blocks := live[word.index]
				at := len(blocks) - 1 - int(word.newer)
				w.Free(blocks[at])
				if word.newer > 0 {
					copy(blocks[at:], blocks[at+1:])
				}
				live[word.index] = blocks[:len(blocks)-1]
			default:
				loop, last := t.Loops[word.index], int32(0)
				if loop.Over == "chunks" {
					last = 1
				}
				count := n.count(loop.Over)
				run(&t.Bodies[loop.Turns[0]], 0)
				for range count - 2 {
					run(&t.Bodies[loop.Turns[1]], 0)
				}
				if count > 1 {
					run(&t.Bodies[loop.Turns[2]], last)
				}
			}
		}
	}
	run(&t.Bodies[len(t.Bodies)-1], 0)
}
