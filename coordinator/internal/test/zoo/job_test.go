//go:build long

package zoo

import (
	"fmt"
	"math/bits"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// zooHabit is one ordinary thing that makes a job's memory depart from a smooth curve.
type zooHabit string

const (
	padsLength        zooHabit = "pads its length"
	padsBatch         zooHabit = "pads its batch"
	switchesByLength  zooHabit = "switches by length"
	switchesByBatch   zooHabit = "switches by batch"
	switchesByTokens  zooHabit = "switches by tokens"
	followsDivisors   zooHabit = "follows divisors"
	isNoisy           zooHabit = "is noisy"
	padsMask          zooHabit = "pads its mask"
	differsAtShortest zooHabit = "differs at its shortest"
)

// zooHabits lists the more common ones twice.
var zooHabits = []zooHabit{
	padsLength, padsLength, padsBatch, padsBatch, switchesByLength, switchesByLength,
	switchesByBatch, switchesByTokens, followsDivisors, isNoisy, isNoisy,
}

// zooJob is a random job that never changes, with the sizes that its team sweeps.
type zooJob struct {
	lengths, batches []int
	habits           []zooHabit
	// details say how it follows each habit.
	details []string

	// paddedLength and paddedBatch round the input up. Unless padsLayers is set, that is only for one tensor.
	paddedLength, paddedBatch func(int) int
	padsLayers                bool
	// buffers are the tensors that it holds only at some sizes.
	buffers []func(facts.Size) proto.Bytes
	// noise is the most that a run holds besides.
	noise proto.Bytes
}

func (z *zooJob) Reshape(input facts.Size) (layers facts.Size, more proto.Bytes) {
	const paddedPerToken = 3 * proto.MiB
	padded := facts.Size{SeqLen: z.paddedLength(input.SeqLen), Batch: z.paddedBatch(input.Batch)}
	layers = input
	switch {
	case z.padsLayers:
		layers = padded
	case z.has(padsLength), z.has(padsBatch):
		more = proto.Bytes(padded.SeqLen*padded.Batch) * paddedPerToken
	}
	for _, buffer := range z.buffers {
		more += buffer(layers)
	}
	return layers, more
}

func (z *zooJob) has(habit zooHabit) bool { return slices.Contains(z.habits, habit) }

// isExplainable reports whether a memory model can follow the job exactly.
func (z *zooJob) isExplainable() bool {
	return len(z.habits) <= 1 && !z.has(padsBatch) && !z.has(followsDivisors)
}

// kind is the row of the zoo's table that the job belongs to.
func (z *zooJob) kind() string {
	switch len(z.habits) {
	case 0:
		return "is smooth"
	case 1:
		return string(z.habits[0])
	}
	return "has two habits"
}

func (z *zooJob) String() string {
	return fmt.Sprintf("%s; %s", z.axes(), strings.Join(z.details, "; "))
}

// axes returns those of its matrix.
func (z *zooJob) axes() string {
	list := func(values []int) string {
		return strings.Join(lists.Map(values, func(n int) string { return fmt.Sprint(n) }), ", ")
	}
	return fmt.Sprintf("seq_len: [%s], batch: [%s]", list(z.lengths), list(z.batches))
}

func (z *zooJob) smallest() facts.Size { return facts.Size{SeqLen: z.lengths[0], Batch: z.batches[0]} }

func (z *zooJob) largest() facts.Size {
	return facts.Size{SeqLen: slices.Max(z.lengths), Batch: slices.Max(z.batches)}
}

// drawSize returns any size between the swept ones.
func (z *zooJob) drawSize(random *rand.Rand) facts.Size {
	low := z.smallest()
	high := z.largest()
	return facts.Size{
		SeqLen: low.SeqLen + random.IntN(high.SeqLen-low.SeqLen+1),
		Batch:  low.Batch + random.IntN(high.Batch-low.Batch+1),
	}
}

// drawNoise returns what one run holds besides.
func (z *zooJob) drawNoise(random *rand.Rand) proto.Bytes {
	const levels = 30
	return z.noise * proto.Bytes(random.IntN(levels+1)) / levels
}

func drawOneOf[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// drawZooJob gives two jobs in three a habit, and a third of those another. A fifth of the jobs that have fewer than
// two also get one that is typical of transformers.
func drawZooJob(seed uint64) *zooJob {
	random := rand.New(rand.NewPCG(seed, 0))
	unpadded := func(n int) int { return n }
	z := &zooJob{paddedLength: unpadded, paddedBatch: unpadded, padsLayers: random.IntN(2) == 0}
	if seed%3 != 0 {
		z.habits = append(z.habits, drawOneOf(random, zooHabits...))
		if random.IntN(3) == 0 {
			z.habits = lists.AddNew(z.habits, drawOneOf(random, zooHabits...))
		}
	}
	// These have a source of their own, so that the seeds of known misses keep their jobs.
	if further := rand.New(rand.NewPCG(seed, 4)); len(z.habits) < 2 && further.IntN(5) == 0 {
		z.habits = append(z.habits, drawOneOf(further, padsMask, differsAtShortest))
	}
	z.drawMatrix(random)
	for _, habit := range z.habits {
		z.details = append(z.details, fmt.Sprint(habit, ": ", z.drawHabit(random, habit)))
	}
	return z
}

// drawMatrix picks round sizes, as people do. It has several batch sizes if the job's habits depend on them.
func (z *zooJob) drawMatrix(random *rand.Rand) {
	batches := [][]int{{1}, {1}, {1}, {4}, {1, 4}, {1, 8}, {1, 2, 4}, {1, 4, 16}}
	if z.has(padsBatch) || z.has(switchesByBatch) {
		batches = [][]int{{1, 8}, {1, 4, 8}, {1, 4, 16}, {1, 8, 16}, {2, 8, 16}, {4, 16}}
	}
	z.batches = drawOneOf(random, batches...)
	lengths := [][]int{{32, 64, 128}, {16, 32, 64, 128}, {32, 64, 96, 128}, {25, 50, 100}}
	if slices.Max(z.batches) <= 4 {
		longer := [][]int{{64, 128, 256}, {32, 64, 128, 256}, {64, 128, 192, 256}, {50, 100, 200}, {50, 100, 150, 200}}
		lengths = slices.Concat(lengths, longer, longer)
	}
	z.lengths = drawOneOf(random, lengths...)
}

// drawHabit gives the job a habit, and returns its details.
func (z *zooJob) drawHabit(random *rand.Rand, habit zooHabit) (details string) {
	switch habit {
	case padsLength:
		z.paddedLength, details = drawPadding(random, []int{8, 16, 32, 64}, []int{24, 48, 80, 128, 160, 256})
		return fmt.Sprintf("%s, for the layers: %t", details, z.padsLayers)
	case padsBatch:
		z.paddedBatch, details = drawPadding(random, []int{2, 4, 8}, []int{1, 4, 8, 12, 16})
		return fmt.Sprintf("%s, for the layers: %t", details, z.padsLayers)
	case switchesByLength:
		return z.drawSwitch(random, func(s facts.Size) int { return s.SeqLen })
	case switchesByBatch:
		return z.drawSwitch(random, func(s facts.Size) int { return s.Batch })
	case switchesByTokens:
		return z.drawSwitch(random, func(s facts.Size) int { return s.SeqLen * s.Batch })
	case followsDivisors:
		return z.drawDivisor(random)
	case padsMask:
		return z.drawMask(random)
	case differsAtShortest:
		perToken := z.addBuffer(random, func(s facts.Size) bool { return s.SeqLen <= z.smallest().SeqLen })
		return perToken.String() + " a token"
	case isNoisy:
		z.noise = proto.Bytes(20+random.IntN(41)) * proto.MiB
		return "up to " + z.noise.InMiB()
	}
	panic("the zoo cannot draw a job that " + habit)
}

func drawPadding(random *rand.Rand, multiples, buckets []int) (pad func(int) int, details string) {
	toPowerOfTwo := func(n int) int { return 1 << bits.Len(uint(n-1)) }
	switch random.IntN(4) {
	case 0:
		return toPowerOfTwo, "to a power of two"
	case 1:
		toBucket := func(n int) int {
			if i, _ := slices.BinarySearch(buckets, n); i < len(buckets) {
				return buckets[i]
			}
			return toPowerOfTwo(n)
		}
		return toBucket, fmt.Sprint("to one of ", buckets)
	}
	multiple := drawOneOf(random, multiples...)
	toMultiple := func(n int) int { return (n + multiple - 1) / multiple * multiple }
	return toMultiple, fmt.Sprint("to a multiple of ", multiple)
}

// drawSwitch adds the buffer of an algorithm that is used either above or up to some threshold.
func (z *zooJob) drawSwitch(random *rand.Rand, measure func(facts.Size) int) (details string) {
	lowest := measure(z.smallest())
	threshold := lowest + random.IntN(measure(z.largest())-lowest)
	isAbove := random.IntN(2) == 0
	perToken := z.addBuffer(random, func(s facts.Size) bool { return (measure(s) > threshold) == isAbove })
	if isAbove {
		return fmt.Sprintf("%s a token above %d", perToken, threshold)
	}
	return fmt.Sprintf("%s a token up to %d", perToken, threshold)
}

// drawDivisor adds the buffer of a kernel for aligned lengths, or the copy that aligns the others.
func (z *zooJob) drawDivisor(random *rand.Rand) (details string) {
	divisor := drawOneOf(random, 2, 4, 8, 16)
	isAtMultiples := random.IntN(2) == 0
	perToken := z.addBuffer(random, func(s facts.Size) bool { return (s.SeqLen%divisor == 0) == isAtMultiples })
	if isAtMultiples {
		return fmt.Sprintf("%s a token at multiples of %d", perToken, divisor)
	}
	return fmt.Sprintf("%s a token except at multiples of %d", perToken, divisor)
}

// drawMask adds an attention's mask whose rows are padded to a multiple of 8, or the copy that pads them.
func (z *zooJob) drawMask(random *rand.Rand) (details string) {
	const alignment = 8
	perPair := drawOneOf[proto.Bytes](random, 2<<10, 8<<10, 16<<10)
	isCopy := random.IntN(2) == 0
	z.buffers = append(z.buffers, func(s facts.Size) proto.Bytes {
		row := (s.SeqLen + alignment - 1) / alignment * alignment
		if isCopy && row == s.SeqLen {
			return 0
		}
		return proto.Bytes(s.Batch*s.SeqLen*row) * perPair
	})
	return fmt.Sprintf("%s a pair of tokens, as a copy: %t", perPair, isCopy)
}

func (z *zooJob) addBuffer(random *rand.Rand, isHeldAt func(facts.Size) bool) (perToken proto.Bytes) {
	perToken = drawOneOf(random, proto.MiB/2, proto.MiB, 2*proto.MiB, 3*proto.MiB, 4*proto.MiB)
	z.buffers = append(z.buffers, func(s facts.Size) proto.Bytes {
		if !isHeldAt(s) {
			return 0
		}
		return proto.Bytes(s.SeqLen*s.Batch) * perToken
	})
	return perToken
}
