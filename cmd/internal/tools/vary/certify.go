package vary

import (
	"context"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Certificate is what test runs under the GPU's cap have shown.
type Certificate struct {
	// Holds reports whether the answer's Largest passed. Why says why none did.
	Holds bool   `json:"holds"`
	Why   string `json:"why,omitempty"`
	// Predicted is the answer's Largest before the test runs.
	Predicted int   `json:"predicted"`
	Runs      []Run `json:"runs"`
}

// precision is the share of a value, one in so many, that is not worth another run.
const precision = 50

// Certify runs the predicted value under the cap that the GPU allows. It goes on
// downwards if that fails, and upwards if clearly more is possible. Afterwards
// Largest is a value that passed, or 0. A GPU larger than this machine's cannot be
// tried, and keeps its prediction.
func (s *Study) Certify(ctx context.Context, a *Answer) error {
	c := &Certificate{Predicted: a.Largest, Runs: []Run{}}
	a.Certified = c
	s = s.forCard(a.card)
	tried := s.withoutGPUMargin(a.limit)
	if tried > s.Model().Total {
		c.Why = fmt.Sprintf("this machine's GPU has only %d MiB", s.Model().Total/proto.MiB)
		return nil
	}
	passed, err := searchByRuns(a.Largest, a.Possible, func(value int) (bool, error) {
		run, err := s.try(ctx, value, tried)
		if s.coldShare > 0 && err == nil && run.Outcome == measure.Passed { // once more, with the compile cache warm
			cold := run.Seconds
			run, err = s.try(ctx, value, tried)
			run.Seconds += cold
		}
		c.Runs = append(c.Runs, run)
		return run.Outcome == measure.Passed, err
	})
	if err != nil {
		return err
	}
	if a.Largest, c.Holds = passed, passed > 0; c.Holds {
		a.Breakdown = measure.Breakdown{Needs: s.needsOf(a.limit), Boundary: tried, Margins: sizing.Margins{}.With(sizing.OtherGPU, a.limit-tried, "")}
	} else {
		c.Why = "no value passed"
	}
	if passed < c.Predicted {
		// The other predictions come from the same model.
		a.Setting, a.WithSetting, a.Possible, a.Cards, a.Predicted = nil, passed, passed, []Fit{}, nil
		a.Notes = append(a.Notes, fmt.Sprintf("the predicted %s %d did not pass, so the other predictions are left out", s.Noun(), c.Predicted))
	}
	return nil
}

func (s *Study) try(ctx context.Context, value int, limit proto.Bytes) (Run, error) {
	s.reportProgress("trying %s %d under a cap of %d MiB", s.Noun(), value, limit/proto.MiB)
	job := s.jobAt(value)
	job.Progress = nil
	// Ranks may wait for ever for one that ran out of memory. A single process may take its time.
	var timeout time.Duration
	if last := s.passed[len(s.passed)-1]; len(last.Needs) > 1 {
		timeout = time.Minute + time.Duration(last.Seconds*min(100, 3+float64(value)/float64(s.largestRecorded())))*time.Second
	}
	t, err := measure.Try(ctx, job, limit, timeout)
	return Run{Value: value, Outcome: t.Outcome, Seconds: t.Seconds, Cap: limit, Error: t.Said}, err
}

// searchByRuns returns the largest value that passed, or 0. It starts at predicted
// and ends within precision of a value that failed, or of possible.
func searchByRuns(predicted, possible int, passes func(int) (bool, error)) (int, error) {
	passed, most := 0, max(predicted, possible)
	value, step := max(predicted, 1), max(1, predicted/precision)
	for most-passed > passed/precision {
		ok, err := passes(value)
		if err != nil {
			return passed, err
		}
		if ok {
			passed = value
		} else {
			most = value - 1
		}
		switch {
		case ok && value == predicted: // usually the prediction is right, and this run ends the search
			value = passed + passed/precision + 1
		case passed > 0:
			value = (passed + most + 1) / 2
		default:
			value, step = max(value-step, value/2, 1), min(4*step, MaxValue)
		}
	}
	return passed, nil
}

// MayFitMore reports whether Certify would try values above the prediction.
func (a *Answer) MayFitMore() bool { return a.Possible-a.Largest > a.Largest/precision }
