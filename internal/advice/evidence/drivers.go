package evidence

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// driverScopes holds the measurements for a job that must fit under several driver versions.
type driverScopes struct {
	// asked lists the driver versions under which the memory limit must be safe.
	asked []Driver
	// swept holds the workload's measurements under every driver that has any, the most recently run driver first.
	swept []scope
	// widest is the driver version under which the largest inputs were measured.
	widest string
}

// asker answers a question from the measurements under one driver and torch.
type asker func(scope, answer.Question) (answer.Recommendation, error)

// answerForEach asks about each driver and torch that the question covers, and returns an answer that holds under all.
func (s scope) answerForEach(q answer.Question, ask asker) (r answer.Recommendation, err error) {
	forTorches := func(s scope, q answer.Question) (answer.Recommendation, error) { return s.answerForTorches(q, ask) }
	drivers := []Driver{{Version: s.subject.Driver}}
	if s.drivers != nil {
		drivers = s.drivers.asked
		r, err = s.drivers.answer(q, forTorches)
	} else {
		r, err = forTorches(s, q)
	}
	if err == nil && q.CardMemory == 0 && q.CardName == "" {
		for _, d := range drivers {
			gpus := s.source.data().findGPUs(q.Origin, s, d.Version, "")
			r.NotCovered = lists.AddNew(r.NotCovered, gpus.WarnOfFraction(r.AllocatorCap, r.CardTotal)...)
		}
	}
	r.Notes = lists.AddNew(r.Notes, r.NotCovered...)
	return r, err
}

func namesSeveralDrivers(q answer.Question) bool {
	return q.Driver == answer.AllDrivers || strings.Contains(q.Driver, ",")
}

// findDriverScopes returns a job's measurements under the driver that ran the largest inputs, with the measurements
// under all other drivers attached.
func (f *Fleet) findDriverScopes(q answer.Question) (scope, error) {
	named := q.Driver
	q.Driver = ""
	swept, err := f.sweptScopes(q)
	if err != nil {
		return scope{}, err
	}
	if len(swept) == 0 {
		return f.findScope(q) // returns an error that says which measurements are missing
	}
	s := slices.MaxFunc(swept, func(x, y scope) int {
		sx, sy := x.facts, y.facts
		return cmp.Or(sx.domain.Batch[1]-sy.domain.Batch[1], sx.domain.SeqLen[1]-sy.domain.SeqLen[1], sx.count-sy.count)
	})
	asked, err := answer.SplitDrivers(named)
	if err != nil {
		return scope{}, err
	}
	s.drivers = &driverScopes{asked: f.ListDrivers(asked, q.Origin, s.subject.GPU), swept: swept, widest: s.subject.Driver}
	return s, nil
}

// sweptScopes returns a job's measurements under each driver that has any, the most recently run driver first.
func (f *Fleet) sweptScopes(q answer.Question) (swept []scope, err error) {
	x := f.lockIndex()
	matches, _ := x.narrowLocked(lists.Keep(x.listLocked(q.Origin, q.Workload), (*known).answers), q) // the caller reports an empty list
	gpus, drivers := lists.Distinct(matches, gpuOf), lists.Distinct(matches, driverOf)
	x.mu.Unlock()
	if len(gpus) > 1 {
		return nil, refuseSeveralGPUs(gpus)
	}
	for _, q.Driver = range slices.DeleteFunc(drivers, func(driver string) bool { return driver == "" }) {
		q.GPU = gpus[0]
		s, err := f.findDriverScope(q)
		switch {
		case answer.IsRefusal(err, answer.Ambiguous, answer.BadQuestion):
			return nil, err
		case err != nil || s.cells == nil && len(s.formulas) == 0:
		case len(swept) > 0 && !maps.Equal(s.subject.Params, swept[0].subject.Params):
			if _, command := (proto.Workload{Name: q.Workload, Params: s.subject.Params}).Command(); !command {
				return nil, answer.Refusef(answer.Ambiguous, "the drivers were swept with different variants of %s (%s; %s): name one with param",
					q.Workload, proto.EnvString(swept[0].subject.Params), proto.EnvString(s.subject.Params))
			}
			fallthrough
		default:
			swept = append(swept, s)
		}
	}
	slices.SortStableFunc(swept, func(x, y scope) int { return cmp.Compare(y.lastRun(), x.lastRun()) })
	return swept, nil
}

func (s scope) lastRun() uint64 {
	if run := s.facts.card; run != nil {
		return run.Index
	}
	return 0
}

// answer gets a recommendation for each driver from the ask function, and merges them into one that is safe for all.
func (d *driverScopes) answer(q answer.Question, ask asker) (answer.Recommendation, error) {
	known := map[string]*answer.Recommendation{} // nil for a driver under which the job cannot be sized
	var refusal, misfit error
	// NotCovered only says that a driver has too few measurements so far. Any other error is more useful to the user.
	isNotCovered := func(err error) bool { return answer.IsRefusal(err, answer.NotCovered) }
	answerOf := func(s scope) *answer.Recommendation {
		q.Driver = s.subject.Driver
		if _, asked := known[q.Driver]; !asked {
			known[q.Driver] = nil
			if r, err := ask(s, q); err == nil {
				known[q.Driver] = &r
			} else if answer.IsRefusal(err, answer.NothingFits) && slices.ContainsFunc(d.asked, func(d Driver) bool { return d.Version == q.Driver }) {
				misfit = err
			} else if refusal == nil || isNotCovered(refusal) && !isNotCovered(err) ||
				q.Driver == d.widest && isNotCovered(refusal) == isNotCovered(err) {
				refusal = err
			}
		}
		return known[q.Driver]
	}
	var answers []answer.Recommendation
	for _, driver := range d.asked {
		r := answerForDriver(driver.Version, q.Torch, d.swept, answerOf)
		if r == nil || misfit != nil { // no other driver's answer can stand in for a run that did not fit
			return answer.Recommendation{}, cmp.Or(misfit, refusal)
		}
		r.Drivers[0].KeptBy = driver.KeptBy
		answers = append(answers, *r)
	}
	out := combine(answers)
	for _, r := range answers {
		if out.Drivers = append(out.Drivers, r.Drivers...); r.Drivers[0].KeptBy != "" {
			out.Notes = append(slices.Clip(out.Notes), r.Drivers[0].KeptBy)
		}
	}
	if out.MixesDrivers() {
		out.Notes = append([]string{"for the drivers " + out.DriverSummary()}, out.Notes...)
	}
	return out, nil
}

// answerForDriver returns the recommendation from a driver's own measurements. If that is missing or only a rough upper
// bound, it makes an estimate from another driver's measurements. It returns nil if that fails too.
func answerForDriver(driver, torch string, swept []scope, answerOf func(scope) *answer.Recommendation) (best *answer.Recommendation) {
	if i := slices.IndexFunc(swept, func(s scope) bool { return s.subject.Driver == driver }); i >= 0 {
		if own := answerOf(swept[i]); own != nil {
			best = new(*own)
			best.Drivers = []answer.DriverQuota{{Driver: driver, Quota: own.Quota, Card: own.Card}}
		}
	}
	for _, s := range swept {
		if best != nil && (!best.IsLoose() || sizing.Margins(best.Margins).Total(sizing.FailedRun) > 0) && !best.Drivers[0].Unmeasured {
			break
		}
		if other := answerOf(s); other != nil && s.subject.Driver != driver {
			if estimate := estimateForDriver(*other, s, driver, torch); best == nil || improvesOn(estimate, *best) {
				best = &estimate
			}
		}
	}
	return best
}

// improvesOn reports whether an estimate from another driver's measurements beats the best recommendation so far.
func improvesOn(r, best answer.Recommendation) bool {
	if unmeasured := r.Drivers[0].Unmeasured; unmeasured != best.Drivers[0].Unmeasured {
		return !unmeasured
	}
	return best.IsLoose() && !r.IsLoose() && (best.Card == 0 || r.Quota < best.Quota)
}

// combine merges the recommendations for several drivers or versions of torch, so that each amount is safe under all.
func combine(answers []answer.Recommendation) answer.Recommendation {
	out := slices.MaxFunc(answers, func(x, y answer.Recommendation) int {
		return cmp.Or(cmp.Compare(x.Quota, y.Quota), cmp.Compare(x.Card, y.Card))
	})
	out.Drivers = nil
	var beside proto.Bytes
	for _, r := range answers {
		out.NotCovered = lists.AddNew(out.NotCovered, r.NotCovered...)
		if out.OutOfDate == "" && r.OutOfDate != "" {
			out.OutOfDate, out.Notes = r.OutOfDate, append(slices.Clip(out.Notes), r.OutOfDate)
		}
		out.AllocatorCap, out.Outside = max(out.AllocatorCap, r.AllocatorCap), max(out.Outside, r.Outside)
		out.Extrapolated, out.BandsKnown = out.Extrapolated || r.Extrapolated, out.BandsKnown && r.BandsKnown
		if r.Card > 0 && r.AllocatorCap > 0 {
			beside = max(beside, r.Card-r.AllocatorCap)
		}
		if r.CardTotal > 0 { // users set the limit as a fraction of the GPU's total, so the smallest total is safe
			out.CardTotal = min(cmp.Or(out.CardTotal, r.CardTotal), r.CardTotal)
		}
		if r.NoRetry == nil || out.NoRetry != nil && *r.NoRetry > *out.NoRetry {
			out.NoRetry = r.NoRetry
		}
		if answer.BeforeTorch210(r.Torch) {
			out.Torch = r.Torch
		}
	}
	if beside > 0 { // the process must have room for the largest allocator limit plus the largest CUDA context
		out.Card = max(out.Card, out.AllocatorCap+beside)
	}
	return out
}
