package predict

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/envelope"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// The memory model is asked for the peaks of this many sizes, as far as peakEvents allows: half a second or so.
	fewestPeakSizes, mostPeakSizes = 12, 96
	peakEvents                     = 1 << 23
	// mostPeakBatches is how many batch sizes those have. Memory grows in proportion to the batch, so few will do.
	mostPeakBatches = 4
	// unseenError is how many times the worst error of a sample is stated for the sizes outside it.
	unseenError = 1.5
	// leastSpan is the ratio of lengths from which a memory model is believed about what does not grow. Over less, a
	// tensor that is padded may keep its size.
	leastSpan = 1.5
	// fewestWithoutModel is how many sizes it takes to tell overhead from activations without a memory model: twice as
	// many as a sum has terms.
	fewestWithoutModel = 8
)

// errNoPeaksYet is returned when the memory model cannot be read for now, so that the fit must be made again.
var errNoPeaksYet = errors.New("predict the peaks between the cells")

// peakFit collects the peaks that a group's fit rests on: those of its recordings, those that were predicted for its
// other cells, and those that its memory model gives between the cells.
type peakFit struct {
	plan.Fit
	points           []fit.Point
	known            map[envelope.Size]bool
	predicted        int
	weights, outside proto.Bytes
	// fixed is what the memory model says does not grow with the input, or 0.
	fixed proto.Bytes
	// fixedAtEnds is the same at the shortest and the longest length, if those lie far enough apart.
	fixedAtEnds []proto.Bytes
}

// fitPeaks fits a group's peaks over the whole range of its cells. Runs alone would not do: any sum of terms passes
// through a few of them, however far off it is between them.
func (pr *Predictor) fitPeaks(ctx context.Context, f plan.Fit) ([]proto.Coefficients, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	p := peakFit{Fit: f, known: map[envelope.Size]bool{}}
	p.weights, p.outside = fixedMemory(f)
	p.addCells()
	answers, found := pr.openFleet(ctx, abort).OpenGroup(f.Key, f.Group)
	if found && len(p.known) > 1 {
		p.addSizesBetween(answers)
	}
	if ctx.Err() != nil {
		return nil, fmt.Errorf("%w: %w", errNoPeaksYet, context.Cause(ctx))
	}
	models, err := fit.Fit(p.points, fit.Options{WholeRange: true})
	if err != nil {
		return nil, err
	}
	documents := make([]proto.Coefficients, len(models))
	for i, m := range models {
		documents[i], err = p.describe(m)
		if err != nil {
			return nil, err
		}
	}
	return documents, nil
}

func (p *peakFit) addCells() {
	for _, rec := range p.Records {
		if rec.Recording() != nil {
			p.points = append(p.points, pointOf(rec))
			p.known[sizeOf(rec)] = true
		}
	}
	for _, rec := range p.Records {
		if rec.Prediction != nil && !p.known[sizeOf(rec)] {
			p.addPredicted(sizeOf(rec), rec.Prediction.PeakAllocated, rec.Prediction.PeakReserved)
		}
	}
}

// addPredicted adds the peaks of a size, unless they are 0.
func (p *peakFit) addPredicted(at envelope.Size, allocated, reserved proto.Bytes) {
	if reserved == 0 {
		return
	}
	point := fit.Point{SeqLen: at.SeqLen, Batch: at.Batch, Chunk: p.Group.ChunkSize, Predicted: true,
		Allocated: int64(allocated), Reserved: int64(reserved), Weights: int64(p.weights)}
	if p.outside > 0 {
		point.Process = int64(reserved + p.outside)
	}
	p.points = append(p.points, point)
	p.known[at] = true
	p.predicted++
}

// addSizesBetween adds a grid of sizes over the range of the points.
func (p *peakFit) addSizesBetween(answers recommend.Group) {
	lengths := lists.Distinct(p.points, func(point fit.Point) int { return point.SeqLen })
	batches := lists.Distinct(p.points, func(point fit.Point) int { return point.Batch })
	sizes := min(max(peakEvents/max(1, answers.Models.Growth().Events()), fewestPeakSizes), mostPeakSizes)
	if len(lengths) > 1 {
		batches = spreadOver(batches, mostPeakBatches)
	} else {
		batches = spreadOver(batches, sizes)
	}
	for _, batch := range batches {
		for _, length := range spreadOver(lengths, sizes/len(batches)) {
			at := envelope.Size{SeqLen: length, Batch: batch}
			if !p.known[at] {
				allocated, reserved := answers.PredictPeaks(length, batch)
				p.addPredicted(at, allocated, reserved)
			}
		}
	}
	p.readFixed(answers)
}

// readFixed asks what does not grow with the input, at the ends of the lengths that a memory model covers. That may be
// only a part of the range, or only some of its batch sizes.
func (p *peakFit) readFixed(answers recommend.Group) {
	sizes := slices.SortedFunc(maps.Keys(p.known), func(a, b envelope.Size) int {
		return cmp.Or(a.Batch-b.Batch, a.SeqLen-b.SeqLen)
	})
	for _, sameBatch := range lists.Group(sizes, func(at envelope.Size) int { return at.Batch }) {
		shortest, atShortest := findFixed(answers, slices.All(sameBatch))
		if atShortest == 0 {
			continue
		}
		longest, atLongest := findFixed(answers, slices.Backward(sameBatch))
		p.fixed = atLongest
		if float64(longest) >= leastSpan*float64(shortest) {
			p.fixedAtEnds = []proto.Bytes{atShortest, atLongest}
		}
		return
	}
}

// findFixed returns the length of the first size that a memory model covers, and its fixed memory. Both may be 0.
func findFixed(answers recommend.Group, sizes iter.Seq2[int, envelope.Size]) (length int, fixed proto.Bytes) {
	for _, at := range sizes {
		fixed = answers.FixedAtPeak(at.SeqLen, at.Batch)
		if fixed > 0 {
			return at.SeqLen, fixed
		}
	}
	return 0, 0
}

// spreadOver returns up to n numbers in equal ratios, from the first to the last of some sorted ones.
func spreadOver(sorted []int, n int) []int {
	first := float64(sorted[0])
	last := float64(sorted[len(sorted)-1])
	numbers := make([]int, n)
	for i := range numbers {
		numbers[i] = int(math.Round(first * math.Pow(last/first, float64(i)/float64(max(1, n-1)))))
	}
	return slices.Compact(numbers)
}

// describe returns a fit as it is stored.
func (p *peakFit) describe(m fit.Model) (proto.Coefficients, error) {
	if p.predicted > 0 {
		m.Notes = append(m.Notes, fmt.Sprintf("the peaks of %s are replayed, not measured",
			lists.Counted(p.predicted, "size")))
	}
	c, err := p.encode(storedModel{Model: m})
	if err != nil || m.Target != fit.Allocated {
		return c, err
	}
	if p.fixed > 0 {
		widenConstant(c, p.fixed)
	}
	doubts := formulaset.FindDoubts(c, p.outside, p.weights, p.fixedAtEnds)
	if p.fixed == 0 && len(p.known) < fewestWithoutModel {
		doubts.UncertainOverhead = true
	}
	doubted, err := p.encode(storedModel{m, doubts})
	c.Model = doubted.Model
	return c, err
}

func (p *peakFit) encode(m storedModel) (proto.Coefficients, error) {
	text, err := json.Marshal(m)
	if err != nil {
		return proto.Coefficients{}, fmt.Errorf("encode the fitted formula for %s memory: %w", m.Target, err)
	}
	c := proto.Coefficients{
		Group: p.Group, QuotaKind: p.Key.QuotaKind, Origin: p.Key.Origin, Target: string(m.Target),
		ResidualMaxRel: m.ResidualMaxRel,
		Domain:         proto.Domain{SeqLen: m.Domain.SeqLen, Batch: m.Domain.Batch},
		Points:         m.Points, Notes: m.Notes, Model: text,
		Terms: lists.Map(m.Terms, func(t fit.Term) proto.Term { return proto.Term(t) }),
	}
	width := func(r proto.Range) int { return r[1] - r[0] + 1 }
	if c.Points < width(c.Domain.SeqLen)*width(c.Domain.Batch) {
		c.ResidualMaxRel *= unseenError
	}
	return c, nil
}

// storedModel is the Model of a fit of peaks.
type storedModel struct {
	fit.Model
	formulaset.Doubts
}

// widenConstant makes the interval of a fit's free constant reach the memory that is known not to grow. Where the peak
// moves to another operation, a sum can follow it closely with a wrong constant and a narrow interval.
func widenConstant(c proto.Coefficients, fixed proto.Bytes) {
	shortfall := float64(fixed - c.Bytes(0, 0))
	for i, term := range slices.Backward(c.Terms) { // the measured weights come first
		if term.Unit == "bytes" {
			c.Terms[i].Lo = min(term.Lo, max(0, term.Value+shortfall))
			c.Terms[i].Hi = max(term.Hi, term.Value+shortfall)
			return
		}
	}
}
