package vary

import (
	"cmp"
	"context"
	"fmt"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Question says which GPU the answer is for, and which further values to predict.
type Question struct {
	// Card is zero for this machine's GPU.
	Card cards.Card
	// Cap, if set, limits the allocator instead of the card.
	Cap     proto.Bytes
	Predict []int
}

// Fit is the largest value for one GPU; 0 if none fits.
type Fit struct {
	GPU         string      `json:"gpu"`
	GB          int         `json:"gb,omitempty"`
	Usable      proto.Bytes `json:"usable_bytes"`
	Largest     int         `json:"largest"`
	WithSetting int         `json:"largest_with_setting"`

	limit proto.Bytes // the largest cap that the GPU allows
	card  cards.Card
}

// Predicted is what a value needs that was not recorded.
type Predicted struct {
	Value int `json:"value"`
	measure.Breakdown
	WithSetting measure.Breakdown `json:"with_setting"`
	// Fits names the cards that hold it, in words.
	Fits string `json:"-"`
	// BelowRecordings marks a length that is shorter than all recorded ones.
	BelowRecordings bool `json:"below_recordings,omitempty"`
}

// Reach says how far an answer extends above and below the largest value.
type Reach struct {
	// Possible is the largest value that fits with luck and without a margin.
	Possible int `json:"largest_possible"`
	// CoversFrom is the shortest length that the cap of the largest length is expected to cover.
	CoversFrom int `json:"covers_from,omitempty"`
	// LargerStepChance is set if the recorded steps vary and do not show the largest. It is the
	// probability that a long run has a larger one, which no cap of the answer covers.
	LargerStepChance float64 `json:"larger_step_probability,omitempty"`
}

// Answer is the document of `measure --vary --json`.
type Answer struct {
	Variable string `json:"variable"`
	Fit
	// Breakdown is that of Largest, or of the value 1 if none fits.
	measure.Breakdown
	Reach
	// Setting is the best value of PYTORCH_CUDA_ALLOC_CONF; nil if none allows a larger value.
	Setting   *string               `json:"best_setting,omitempty"`
	Cards     []Fit                 `json:"cards"`
	Predicted []Predicted           `json:"predicted,omitempty"`
	Runs      []Run                 `json:"runs"`
	LeftOut   []memorymodel.LeftOut `json:"left_out,omitempty"`
	Certified *Certificate          `json:"certified,omitempty"`
	Notes     []string              `json:"notes,omitempty"`
	// DryRun marks an answer from dry runs. If one of them guessed, the answer has no caps.
	recording.DryRun
}

// Answer searches the models for the largest value on the asked GPU and on common ones.
func (s *Study) Answer(ctx context.Context, q Question) (*Answer, error) {
	s.reportProgress("predicting larger runs")
	a := &Answer{Variable: s.Name, Fit: s.chooseTarget(q), Runs: s.runs, LeftOut: s.Model().LeftOut, Notes: slices.Clone(s.notes)}
	for _, n := range s.passed[len(s.passed)-1].Needs {
		if n.Result.MayMeetLargerStep() {
			a.LargerStepChance = max(a.LargerStepChance, n.Result.Spread.LargerStepChance)
		}
	}
	recorded := s.newPredictor(ctx)
	if err := recorded.checkFailedRun(); err != nil {
		return nil, err
	}
	current := recorded.on(q.Card)
	if err := a.findRange(current); err != nil {
		return nil, err
	}
	best, largest, err := current.findBestSetting(a.limit, a.Largest)
	if err != nil {
		return nil, err
	}
	if a.WithSetting = largest; best.conf != current.conf {
		a.Setting = &best.conf
	}
	if a.Cards, err = fitCommonCards(recorded, best); err != nil {
		return nil, err
	}
	for _, value := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(q.Predict, s.Values[len(s.passed):])))) {
		plain, err := current.recommendCap(value)
		tuned, tunedErr := best.recommendCap(value)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if cmp.Or(err, tunedErr) != nil {
			a.Notes = append(a.Notes, fmt.Sprintf("%s %d is too large to predict", s.Noun(), value))
			continue
		}
		below := s.Name == SeqLen && value < s.Values[0]
		p := Predicted{Value: value, Breakdown: current.breakDown(plain), WithSetting: current.breakDown(tuned),
			Fits: s.listFittingCards(current.withoutGPUMargin(plain)), BelowRecordings: below}
		if a.Predicted = append(a.Predicted, p); below {
			a.Notes = append(a.Notes, describeBelowRecordings(value))
		}
	}
	guessing := slices.IndexFunc(s.passed, func(m *measure.Measurement) bool { return m.Needs[0].Result.IsEstimate() })
	if guessing < 0 {
		guessing = len(s.passed) - 1
	}
	a.markDryRun(s.passed[guessing].Needs[0].Result.DryRun)
	return a, nil
}

// markDryRun withdraws the caps that rest on a dry run's guesses.
func (a *Answer) markDryRun(d recording.DryRun) {
	if a.Virtual, a.Guessed, a.SafeGuesses = d.Virtual, d.Guessed, d.SafeGuesses; !d.IsEstimate() {
		return
	}
	a.Estimate = a.Reserve
	a.AllocatorCap = 0
	a.Margins = nil
	for i := range a.Predicted {
		p := &a.Predicted[i]
		p.AllocatorCap, p.Margins, p.WithSetting.AllocatorCap, p.WithSetting.Margins = 0, nil, 0, nil
	}
}

// findRange sets Largest, Possible and Needs.
func (a *Answer) findRange(p predictor) (err error) {
	if a.Largest, err = p.findSafe(a.limit); err != nil {
		return err
	}
	if p.Name == SeqLen {
		a.Notes = append(a.Notes, "only memory is considered: the model itself may have a maximum length")
	}
	if a.Largest == MaxValue {
		a.Notes = append(a.Notes, fmt.Sprintf("values above %d were not searched", MaxValue))
	}
	if a.Possible, err = p.findPossible(a.limit, a.Largest); err != nil {
		return err
	}
	needed, err := p.recommendCap(max(a.Largest, 1))
	if err != nil {
		return err
	}
	if a.Largest > 0 && needed > a.limit { // fail bands above the GPU's memory do not matter here
		a.Notes = append(a.Notes, fmt.Sprintf("set exactly this cap: some larger ones can run out of memory, through fragmentation. "+
			"Every cap from %s up is safe, which is what `program predict` prints", needed))
		needed = a.limit
	}
	a.Breakdown = p.breakDown(needed)
	return a.checkShorterLengths(p)
}

// checkFailedRun refuses a model by which a run should have fitted that did not.
func (p predictor) checkFailedRun() error {
	if len(p.runs) == len(p.passed) {
		return nil
	}
	failed := p.runs[len(p.runs)-1].Value
	needed, err := p.recommendCap(failed)
	if err == nil && needed <= p.chooseTarget(Question{}).limit {
		return exitcode.Usagef("%s %d ran out of memory, although the smaller runs predict only %d MiB for it. Check that nothing else uses or limits the GPU; "+
			"or leave that value out and add --certify", p.Noun(), failed, p.needsOf(needed).Reserve/proto.MiB)
	}
	return nil
}

func (s *Study) chooseTarget(q Question) Fit {
	m := s.Model()
	if q.Card.Name != "" {
		return s.describeCard(q.Card)
	}
	f := Fit{GPU: m.Stack.GPU, Usable: cmp.Or(q.Card.Usable, m.Total), card: q.Card}
	f.limit = s.forCard(q.Card).capFor(f.Usable)
	if _, own := s.readSettings(); q.Cap == 0 && own < f.limit {
		q.Cap = own
	}
	if q.Cap > 0 {
		f.limit = q.Cap.RoundDown(proto.DefaultStep)
		f.Usable = s.needsOf(f.limit).Reserve
	}
	return f
}

func (s *Study) describeCard(c cards.Card) Fit {
	return Fit{GPU: c.Name, GB: c.GB, Usable: c.Usable, limit: s.forCard(c).capFor(c.Usable), card: c}
}

func fitCommonCards(current, best predictor) ([]Fit, error) {
	common := cards.Common()
	best.Study = current.Study
	fits := make([]Fit, len(common))
	var searches errgroup.Group
	searches.SetLimit(runtime.GOMAXPROCS(0))
	for i, c := range common {
		searches.Go(func() (err error) {
			f := current.describeCard(c)
			f.Largest, err = current.on(c).findSafe(f.limit)
			if f.WithSetting = f.Largest; err == nil && best.conf != current.conf {
				f.WithSetting, err = best.on(c).findSafe(f.limit)
			}
			fits[i] = f
			return err
		})
	}
	return fits, searches.Wait()
}
