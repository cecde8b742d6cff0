package predict

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/envelope"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/phasefit"
	"github.com/oomfleet/oomfleet/coordinator/plan"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// The memory model is asked for the peaks of this many sizes, as far as peakEvents allows: half a second or so.
	fewestPeakSizes, mostPeakSizes = 12, 96
	peakEvents                     = 1 << 23
	// mostPeakBatches is how many batch sizes those have. Memory grows in proportion to the batch, so few will do.
	mostPeakBatches = 4
	// lengthsOfSide is how many more lengths each side of a jump gets, its two ends included.
	lengthsOfSide = 6
	// unseenError is how many times the worst error of a sample is stated for the sizes outside it.
	unseenError = 1.5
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
	// hasGaps says that the memory model knows no peak for some sizes between the cells.
	hasGaps bool
	// samples are what the job's phases are fitted to.
	samples []phasefit.Sample
	sides   []proto.Domain
}

// fitPeaks fits a group's peaks over the whole range of its cells. Runs alone would not do: any sum of terms passes
// through a few of them, however far off it is between them.
func (pr *Predictor) fitPeaks(ctx context.Context, f plan.Fit) ([]proto.Coefficients, error) {
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	p := peakFit{Fit: f, known: map[envelope.Size]bool{}}
	p.weights, p.outside = fixedMemory(f)
	p.addCells()
	answers, found := pr.openFleet(ctx, abort).OpenGroup(f.Key.Origin, f.Key.QuotaKind, f.Group)
	if found && len(p.known) > 1 {
		p.sides = listSides(answers.Models.Jumps())
		p.addSizesBetween(answers)
	}
	if found {
		p.samples = p.listSamples(answers)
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
	between := spreadOver(lengths, sizes/len(batches))
	for _, side := range p.sides {
		between = lists.AddNew(between, spreadOver(side.SeqLen[:], lengthsOfSide)...)
	}
	for _, batch := range batches {
		for _, length := range between {
			at := envelope.Size{SeqLen: length, Batch: batch}
			if !p.known[at] {
				allocated, reserved := answers.PredictPeaks(length, batch)
				p.addPredicted(at, allocated, reserved)
				p.hasGaps = p.hasGaps || reserved == 0
			}
		}
	}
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
	if err != nil || m.Target != fit.Allocated || len(p.samples) == 0 {
		return c, err
	}
	described, err := p.encode(storedModel{m, p.fitPhases(c)})
	c.Model = described.Model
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
	formulaset.StoredFit
}
