package quota

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// AllDrivers in the place of a driver asks for the quota that is safe under every driver
// in service: those of the online agents with that GPU or, without any, all that were
// swept. Versions between commas ask for exactly those, and may be listed together with it.
const AllDrivers = "all"

// maxDrivers bounds the work of one question.
const maxDrivers = 32

// DriverQuota is what a job needs under one of several drivers.
type DriverQuota struct {
	Driver string      `json:"driver"`
	Quota  proto.Bytes `json:"quota_bytes"`
	Card   proto.Bytes `json:"card_bytes,omitempty"`
	// CarriedFrom is set when this is an estimate: that driver's answer, with Change more
	// of the card. Unmeasured means that no cell has run under both drivers yet.
	CarriedFrom string      `json:"carried_from,omitempty"`
	Change      proto.Bytes `json:"change_bytes,omitempty"`
	Unmeasured  bool        `json:"unmeasured,omitempty"`
}

// String names the driver, and marks an estimate.
func (d DriverQuota) String() string {
	switch {
	case d.Unmeasured:
		return fmt.Sprintf("%s (NOT MEASURED yet, carried over from %s)", d.Driver, d.CarriedFrom)
	case d.CarriedFrom != "":
		return fmt.Sprintf("%s (carried over from %s, +%d MiB)", d.Driver, d.CarriedFrom, d.Change/proto.MiB)
	}
	return d.Driver
}

// DriverSummary lists the drivers that an answer is for.
func (r Recommendation) DriverSummary() string {
	var names []string
	for _, d := range r.Drivers {
		names = append(names, d.String())
	}
	return cmp.Or(strings.Join(names, ", "), r.Driver)
}

// MixesDrivers reports whether the answer is for other drivers than that of its evidence.
func (r Recommendation) MixesDrivers() bool { return r.DriverSummary() != r.Driver }

// driverScopes is what a question about several drivers rests on.
type driverScopes struct {
	asked []string
	// swept has a scope for each driver that knows the subject, asked or not, the most
	// recently run first.
	swept []scope
}

func (q Question) namesSeveralDrivers() bool {
	return q.Driver == AllDrivers || strings.Contains(q.Driver, ",")
}

// scopeOfDrivers returns the scope of the driver that knows most, with all others attached.
func (a *Adviser) scopeOfDrivers(q Question) (scope, error) {
	named := q.Driver
	if q.Driver = ""; a.Carried {
		s, err := a.scopeOf(q)
		if named != AllDrivers { // the built-in data has one driver
			s.borrowed = strings.TrimSpace(s.borrowed + " " + named)
		}
		return s, err
	}
	swept, err := a.sweptScopes(q)
	if err != nil {
		return scope{}, err
	}
	if len(swept) == 0 {
		return a.scopeOf(q) // which says what is missing
	}
	s := slices.MaxFunc(swept, func(x, y scope) int {
		sx, sy := x.cells.summary(), y.cells.summary()
		return cmp.Or(sx.domain.Batch[1]-sy.domain.Batch[1], sx.domain.SeqLen[1]-sy.domain.SeqLen[1], sx.count-sy.count)
	})
	asked := strings.FieldsFunc(named, func(r rune) bool { return r == ',' || r == ' ' })
	if len(asked) == 0 || len(asked) > maxDrivers {
		return scope{}, refusef(BadQuestion, "driver must be a version, up to %d versions between commas, or %s", maxDrivers, AllDrivers)
	}
	if slices.Contains(asked, AllDrivers) {
		asked = slices.DeleteFunc(asked, func(driver string) bool { return driver == AllDrivers })
		asked = append(asked, a.driversInService(q.Origin, s.subject.GPU)...)
	}
	s.drivers = &driverScopes{asked: slices.Compact(slices.Sorted(slices.Values(asked))), swept: swept}
	return s, nil
}

// sweptDrivers lists the drivers with results, on one GPU or on any.
func (a *Adviser) sweptDrivers(origin proto.Origin, gpu string) []string {
	x := a.index()
	defer x.mu.Unlock()
	drivers := map[string]bool{}
	for _, k := range x.allLocked(origin) {
		if k.answers() && k.group.Driver != "" && (gpu == "" || k.group.GPU == gpu) {
			drivers[k.group.Driver] = true
		}
	}
	return slices.Sorted(maps.Keys(drivers))
}

func (a *Adviser) driversInService(origin proto.Origin, gpu string) (drivers []string) {
	if a.Agents != nil {
		for _, agent := range a.Agents() {
			if agent.Origin == origin && agent.Stack.GPU == gpu && agent.Stack.Driver != "" {
				drivers = append(drivers, agent.Stack.Driver)
			}
		}
	}
	if len(drivers) == 0 {
		return a.sweptDrivers(origin, gpu)
	}
	return drivers
}

func (a *Adviser) sweptScopes(q Question) (swept []scope, err error) {
	for _, q.Driver = range a.sweptDrivers(q.Origin, "") {
		if q.namesSeveralDrivers() {
			continue
		}
		s, err := a.scopeOf(q)
		var refused *Refusal
		switch {
		case errors.As(err, &refused) && (refused.Code == Ambiguous || refused.Code == BadQuestion):
			return nil, err
		case err != nil || s.cells == nil && len(s.sets) == 0:
		case len(swept) > 0 && s.subject.GPU != swept[0].subject.GPU:
			return nil, refusef(Ambiguous, "several GPU models are known (%s; %s): name one with gpu", swept[0].subject.GPU, s.subject.GPU)
		case len(swept) > 0 && !maps.Equal(s.subject.Params, swept[0].subject.Params):
			if _, command := (proto.Workload{Name: q.Workload, Params: s.subject.Params}).Command(); !command {
				return nil, refusef(Ambiguous, "the drivers were swept with different variants of %s (%s; %s): name one with param",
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
	if run := s.cells.summary().card; run != nil {
		return run.Index
	}
	return 0
}

// driverAdviser answers for several drivers at once.
type driverAdviser struct{ Adviser }

// answerForDrivers asks under each driver, and returns one answer that holds under all.
func (a driverAdviser) answerForDrivers(all scope, q Question, ask func(scope, Question) (Recommendation, error)) (Recommendation, error) {
	known := map[string]*Recommendation{} // nil for a refusal
	var refusal error
	answerOf := func(s scope) *Recommendation {
		q.Driver = s.subject.Driver
		if _, asked := known[q.Driver]; !asked {
			known[q.Driver] = nil
			if r, err := ask(s, q); err == nil {
				known[q.Driver] = &r
			} else if refusal == nil || isNotCovered(refusal) && !isNotCovered(err) ||
				q.Driver == all.subject.Driver && isNotCovered(refusal) == isNotCovered(err) {
				refusal = err
			}
		}
		return known[q.Driver]
	}
	var answers []Recommendation
	for _, driver := range all.drivers.asked {
		r := a.answerForDriver(driver, all.drivers.swept, answerOf)
		if r == nil {
			return Recommendation{}, refusal
		}
		answers = append(answers, *r)
	}
	return combine(answers), nil
}

// isNotCovered reports whether a driver has too few runs to say where its answers end, as
// during its first sweep. Another driver's refusal says more.
func isNotCovered(err error) bool {
	refused, ok := errors.AsType[*Refusal](err)
	return ok && refused.Code == NotCovered
}

// answerForDriver returns a driver's own answer. Where that is missing or only a loose
// upper bound, another driver's is carried over. It is nil if no driver has an answer.
func (a driverAdviser) answerForDriver(driver string, swept []scope, answerOf func(scope) *Recommendation) (best *Recommendation) {
	if i := slices.IndexFunc(swept, func(s scope) bool { return s.subject.Driver == driver }); i >= 0 {
		if own := answerOf(swept[i]); own != nil {
			best = new(*own)
			best.Drivers = []DriverQuota{{Driver: driver, Quota: own.Quota, Card: own.Card}}
		}
	}
	for _, s := range swept {
		if best != nil && !best.isLoose() && !best.Drivers[0].Unmeasured {
			break
		}
		if other := answerOf(s); other != nil && s.subject.Driver != driver {
			if carried := a.carryOver(*other, s, driver); best == nil || carried.improvesOn(*best) {
				best = &carried
			}
		}
	}
	return best
}

func (r Recommendation) isLoose() bool {
	return r.Basis == BasisNeighbour || r.Basis == BasisCoefficients || r.Card == 0
}

// improvesOn reports whether an answer that was carried over is the better of two.
func (r Recommendation) improvesOn(best Recommendation) bool {
	if unmeasured := r.Drivers[0].Unmeasured; unmeasured != best.Drivers[0].Unmeasured {
		return !unmeasured
	}
	return best.isLoose() && !r.isLoose() && (best.Card == 0 || r.Quota < best.Quota)
}

// combine returns the largest answer, raised so that each amount holds under every driver.
func combine(answers []Recommendation) Recommendation {
	out := slices.MaxFunc(answers, func(x, y Recommendation) int {
		return cmp.Or(cmp.Compare(x.Quota, y.Quota), cmp.Compare(x.Card, y.Card))
	})
	out.Drivers = nil
	var beside proto.Bytes
	for _, r := range answers {
		out.Drivers = append(out.Drivers, r.Drivers...)
		out.AllocatorCap, out.Outside = max(out.AllocatorCap, r.AllocatorCap), max(out.Outside, r.Outside)
		out.Extrapolated, out.BandsKnown = out.Extrapolated || r.Extrapolated, out.BandsKnown && r.BandsKnown
		if r.Card > 0 && r.AllocatorCap > 0 {
			beside = max(beside, r.Card-r.AllocatorCap)
		}
		if r.CardTotal > 0 { // the smallest total gives the largest fraction
			out.CardTotal = min(cmp.Or(out.CardTotal, r.CardTotal), r.CardTotal)
		}
		if r.NoRetry == nil || out.NoRetry != nil && *r.NoRetry > *out.NoRetry {
			out.NoRetry = r.NoRetry
		}
		if BeforeTorch210(r.Torch) {
			out.Torch = r.Torch
		}
	}
	if beside > 0 { // a job may fill the largest cap under the driver with the largest context
		out.Card = max(out.Card, out.AllocatorCap+beside)
	}
	if out.MixesDrivers() {
		out.Notes = append([]string{"for the drivers " + out.DriverSummary()}, out.Notes...)
	}
	return out
}
