package evidence

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/base/lists"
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
type asker func(scope, answer.Question) (quotaAnswer, error)

// answerForEach asks about each version, driver and torch that the question covers, and returns an answer that holds
// for all. It names the GPUs for which that is not known.
func (s scope) answerForEach(q answer.Question, ask asker) (answer.Recommendation, error) {
	a, err := s.answerForVersions(q, ask)
	if err != nil {
		return a.Recommendation, err
	}
	isForFleetsCard := q.CardMemory == 0 && q.CardName == ""
	if isForFleetsCard {
		for i := range a.parts {
			a.parts[i].Cap = a.AllocatorCap
			a.parts[i].Card = cover.ReadingOf(a.CardTotal)
		}
	}
	gaps := s.source.data().findGaps(q.Origin, s.subject.GPU, s.askedDrivers(), a.parts)
	r := a.Recommendation
	r.Article = judgeRulesAgain(r)
	r.NotCovered = gaps.Warnings()
	r.NotCoveredGPUs = gaps.GPUs()
	stopped := s.source.data().DescribeStopped(q.Origin, s.subject.GPU, s.askedDrivers(), q.Workload)
	r.Notes = lists.AddNew(r.Notes, s.variantNote, stopped)
	r.Notes = lists.AddNew(r.Notes, r.NotCovered...)
	return r, nil
}

func (s scope) askedDrivers() []string {
	if s.drivers == nil {
		return []string{s.subject.Driver}
	}
	return lists.Map(s.drivers.asked, func(d Driver) string { return d.Version })
}

func (s scope) answerForDrivers(q answer.Question, ask asker) (quotaAnswer, error) {
	if s.drivers == nil {
		return s.answerForTorches(q, ask)
	}
	all := driverAnswers{driverScopes: s.drivers, q: q, ask: ask, known: map[string]*quotaAnswer{}}
	var answers []quotaAnswer
	for _, driver := range all.asked {
		a := all.answerOrEstimate(driver.Version)
		if all.misfit != nil { // no other driver's answer can stand in for a run that did not fit
			return quotaAnswer{}, all.misfit
		}
		if a == nil {
			return quotaAnswer{}, all.refusal
		}
		a.Drivers[0].KeptBy = driver.KeptBy
		answers = append(answers, *a)
	}
	out := combine(answers)
	for _, a := range answers {
		out.Drivers = append(out.Drivers, a.Drivers...)
		if keptBy := a.Drivers[0].KeptBy; keptBy != "" {
			out.Notes = append(slices.Clip(out.Notes), keptBy)
		}
	}
	if out.MixesDrivers() {
		out.Notes = append([]string{"for the drivers " + out.DriverSummary()}, out.Notes...)
	}
	return out, nil
}

// driverAnswers puts one question to the results of each driver, at most once.
type driverAnswers struct {
	*driverScopes
	q   answer.Question
	ask asker
	// known has nil for a driver under which the job cannot be sized.
	known map[string]*quotaAnswer
	// misfit is set if the job does not fit under an asked driver. refusal is the most useful of the other errors.
	misfit, refusal error
}

// answerFrom returns the answer from one driver's own results, or nil.
func (d *driverAnswers) answerFrom(s scope) *quotaAnswer {
	q := d.q
	q.Driver = s.subject.Driver
	if a, asked := d.known[q.Driver]; asked {
		return a
	}
	a, err := s.answerForTorches(q, d.ask)
	if err != nil {
		d.known[q.Driver] = nil
		d.noteRefusal(q.Driver, err)
		return nil
	}
	d.known[q.Driver] = &a
	return &a
}

func (d *driverAnswers) noteRefusal(driver string, err error) {
	isAsked := slices.ContainsFunc(d.asked, func(asked Driver) bool { return asked.Version == driver })
	if isAsked && answer.IsRefusal(err, answer.NothingFits) {
		d.misfit = err
		return
	}
	// NotCovered only says that a driver has too few measurements so far. Any other error is more useful to the user.
	isVague := answer.IsRefusal(err, answer.NotCovered)
	earlierIsVague := answer.IsRefusal(d.refusal, answer.NotCovered)
	saysMore := earlierIsVague && !isVague
	winsTie := earlierIsVague == isVague && driver == d.widest
	if d.refusal == nil || saysMore || winsTie {
		d.refusal = err
	}
}

// answerOrEstimate returns the answer from a driver's own measurements. If that is missing or only a rough upper bound,
// it makes an estimate from another driver's measurements. It returns nil if that fails too.
func (d *driverAnswers) answerOrEstimate(driver string) *quotaAnswer {
	best := d.ownAnswer(driver)
	for _, s := range d.swept {
		if best != nil && best.needsNoEstimate() {
			break
		}
		other := d.answerFrom(s)
		if other == nil || s.subject.Driver == driver {
			continue
		}
		estimate := estimateForDriver(*other, s, driver)
		if best == nil || estimate.improvesOn(*best) {
			best = &estimate
		}
	}
	return best
}

func (d *driverAnswers) ownAnswer(driver string) *quotaAnswer {
	at := slices.IndexFunc(d.swept, func(s scope) bool { return s.subject.Driver == driver })
	if at < 0 || d.answerFrom(d.swept[at]) == nil {
		return nil
	}
	own := *d.answerFrom(d.swept[at])
	own.Drivers = []answer.DriverQuota{{Driver: driver, Quota: own.Quota, Reserve: own.Reserve}}
	return &own
}

// needsNoEstimate reports whether an answer for one driver is as good as any that another driver could give. One that
// was raised above a failed run stays, however rough it is.
func (a quotaAnswer) needsNoEstimate() bool {
	if a.Drivers[0].Unmeasured {
		return false
	}
	return !a.IsLoose() || sizing.Margins(a.Margins).Total(sizing.FailedRun) > 0
}

// improvesOn reports whether an estimate from another driver's measurements beats the best answer so far.
func (a quotaAnswer) improvesOn(best quotaAnswer) bool {
	if unmeasured := a.Drivers[0].Unmeasured; unmeasured != best.Drivers[0].Unmeasured {
		return !unmeasured
	}
	isMoreExact := best.IsLoose() && !a.IsLoose()
	return isMoreExact && (best.Reserve == 0 || a.Quota < best.Quota)
}
