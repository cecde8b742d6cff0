// Package quota answers "how much GPU memory does this job need?" from a fleet's registry or from the built-in
// measurements. Each answer names its evidence and its margins. The package reads no clock and no file.
//
// It is the way into coordinator/internal/advice. There, boundary finds what a size needs, and raises adds what has
// been seen since and the margins of package sizing. In coordinator/internal, largest searches for the largest size and
// remedy suggests changes. Package answer defines the documents.
//
// Start reading at Adviser.Answer, which the API calls.
package quota

import (
	"cmp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/lift"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/remedy"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Library reads stored memory models and recordings. Without its functions, nothing stored is replayed.
type Library models.Library

// Index speeds up questions about large registries. The zero value is ready, and safe for concurrent use.
type Index recommend.Index

// Adviser answers questions from one view of a registry. It is safe for concurrent use if its Library is.
// Every error from its methods is a *Refusal.
type Adviser struct {
	View    registry.View
	Library Library
	// Index is kept from one question to the next. Without it, each question reads the whole view.
	Index *Index
	// At says how fresh View is. Every answer includes it.
	At answer.Stamp
	// Now is the current time, from which the age of each piece of evidence is computed.
	Now time.Time
	// Carried means that View holds the built-in measurements. They answer for any GPU and driver, with a warning.
	Carried bool
	// Stop, if set, is called during replays. Once it returns true they end, and the answer must be thrown away.
	Stop func() bool
	// Agents, if set, lists the GPUs that the fleet knows, online or not; see AllDrivers.
	Agents func() []proto.AgentInfo
	// BuiltIn, if set, returns an Adviser for the built-in measurements. It supplies remedies that the fleet has not measured.
	BuiltIn func() (Adviser, error)
}

func (a Adviser) source() *recommend.Source {
	s := (*recommend.Index)(cmp.Or(a.Index, &Index{})).Open(a.View)
	s.Library = models.Library(a.Library)
	s.At = a.At
	s.Now = a.Now
	s.Stop = a.Stop
	s.Agents = a.Agents
	s.IsBuiltIn = a.Carried
	return s
}

func (a Adviser) finder() remedy.Finder {
	f := remedy.Finder{Source: a.source()}
	if !a.Carried && a.BuiltIn != nil {
		f.Fallback = func() (*recommend.Source, error) {
			builtIn, err := a.BuiltIn()
			builtIn.Stop = a.Stop
			return builtIn.source(), err
		}
	}
	return f
}

// ListDrivers returns the fleet's drivers for a GPU model that these full or shortened versions, or AllDrivers, mean.
func (a Adviser) ListDrivers(names []string, origin proto.Origin, gpu string) []string {
	return lists.Map(a.DriverLister()(names, origin, gpu), func(d parts.Driver) string { return d.Version })
}

// DriverLister returns a ListDrivers that also names the offline GPUs that keep a driver in the list.
// It calls Agents at most once, and serves one goroutine.
func (a Adviser) DriverLister() func(names []string, origin proto.Origin, gpu string) []parts.Driver {
	return a.source().ListDrivers
}

// Formulas returns a group's formulas as the fleet serves them: raised until they hold on the GPUs as they are now.
func (a Adviser) Formulas(set *registry.CoefficientSet) []proto.Coefficients {
	fleet := a.source().Fleet
	return slices.Clone(lift.Open(fleet, fleet.FitOf(set)).Serve())
}

// Recommend returns the quota for one run, from the best evidence that there is.
func (a Adviser) Recommend(q answer.Question) (answer.Recommendation, error) {
	return a.source().Recommend(q, models.Options{})
}

// Answer is Recommend for any job, also one that works through many inputs. It adds remedies if the question asks for
// advice.
func (a Adviser) Answer(j answer.Job) (answer.Recommendation, error) {
	r, err := a.finder().Answer(j)
	r.SweptVariables = a.ListSweptVariables(j.Question)
	r.SettingsUse = a.source().FindSettingsUse(r)
	return r, err
}

// ListSweptVariables returns what Recommendation.SweptVariables has, also for a question without an answer.
func (a Adviser) ListSweptVariables(q answer.Question) []string {
	return a.source().ListSweptVariables(q)
}

// FindLargest returns the largest length whose quota, margins included, is within a limit, or the largest batch size
// for a question without one. It adds remedies if the question asks for advice. A limit of 0 means the question's card.
func (a Adviser) FindLargest(q answer.Question, limit proto.Bytes) (answer.Largest, error) {
	return a.finder().FindLargest(q, limit)
}

// ReplicasOn returns how many copies of a run fit on a card with this much memory. 0 means the question's card, or else
// the measured one.
func (a Adviser) ReplicasOn(q answer.Question, card proto.Bytes) (answer.Replicas, error) {
	if card < 0 {
		return answer.Replicas{}, answer.Refusef(answer.BadQuestion,
			"card_memory_bytes is %d, and must not be negative", int64(card))
	}
	q.CardMemory = cmp.Or(card, q.CardMemory)
	return a.CountReplicas(answer.Job{Question: q})
}

// CountReplicas is ReplicasOn for any job, on the card that its question names.
func (a Adviser) CountReplicas(j answer.Job) (answer.Replicas, error) {
	f := a.finder()
	r, err := f.Answer(j)
	if err != nil {
		return answer.Replicas{}, err
	}
	return f.Source.CountReplicas(j.Question, r)
}

// Compare answers two questions side by side. Both must have the same kind of quota and the same origin.
func (a Adviser) Compare(one, other answer.Question) (answer.SideBySide, error) {
	return a.source().Compare(one, other)
}

// Remark fills in the reason of each predicted cell that needs more memory than its card has or its matrix allows.
func (a Adviser) Remark(cells []proto.CellReport) {
	source := a.source()
	for i, c := range cells {
		if c.State == proto.CellPredicted && c.Reason == "" {
			cells[i].Reason = source.ExplainExcess(c.Origin, c.ID)
		}
	}
}
