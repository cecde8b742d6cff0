package boundary

import (
	"cmp"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// Finder finds the boundaries of one question's job, at any size. It is safe for concurrent use if its tools are.
type Finder struct {
	parts.Situation
	Placement
	Models *models.Set
	// Now is the time from which the age of evidence is counted.
	Now time.Time

	fleet    *parts.Fleet
	question answer.Question
	formulas func() []Formula
	holes    func() []hole

	fitBeforeGrowth func() *facts.Fit
}

// Placement says how the measurements relate to the GPU that the job will run on.
type Placement struct {
	// BuiltIn is the workload's memory model if the results are built-in data, and nil if they are a fleet's.
	BuiltIn *workloads.Model
	// Borrowed names the job's GPU and driver if the measurements were made on others.
	Borrowed string
	// IsOtherModel says that the question names another GPU model than the measured one.
	IsOtherModel bool
	// IsOnMeasuredGPU says that the job runs on the measured model, unless the question has a CardName.
	IsOnMeasuredGPU bool
}

// Open prepares some results for a question. The error is a *answer.Refusal if the job's torch rejects its allocator
// settings. The finder can be used all the same, but never replays.
func Open(
	fleet *parts.Fleet, situation parts.Situation, q answer.Question, place Placement, tools models.Tools,
) (*Finder, error) {
	settings, err := models.ReadSettings(situation.Knowledge, place.BuiltIn != nil)
	q.Torch = situation.Torch
	finder := &Finder{
		Situation: situation,
		Placement: place,
		Now:       fleet.Now,
		fleet:     fleet,
		question:  q,
	}
	if total := finder.FindCard().Usable; total > 0 {
		settings.Settings = settings.OnCard(int64(total))
	}
	finder.Models = models.Open(situation.Knowledge, settings, tools)
	finder.formulas = sync.OnceValue(finder.listFormulas)
	finder.holes = sync.OnceValue(finder.listHoles)
	finder.fitBeforeGrowth = sync.OnceValue(func() *facts.Fit { return fleet.FindFitBeforeGrowth(situation.Knowledge) })
	return finder, answer.RefuseSettings(err)
}

// Fleet returns the one that the results are from.
func (finder *Finder) Fleet() *parts.Fleet { return finder.fleet }

// Subject names the job, with the GPU, driver and parameters of its results.
func (finder *Finder) Subject() answer.Subject {
	env := finder.Env
	if env == nil {
		env = map[string]string{}
	}
	return answer.Subject{
		Workload:  finder.Group.Workload.Name,
		Params:    finder.Group.Workload.Params,
		GPU:       finder.Group.GPU,
		Driver:    finder.Group.Driver,
		ChunkSize: finder.Group.ChunkSize,
		Env:       env,
	}
}

// Query is a job at one size. It never changes.
type Query struct {
	*Finder
	facts.Size
	Options models.Options
	facts.AtSize
	// Here is AtSize.ListCells.
	Here []*facts.Fact
	// Outside is what the job holds outside the allocator.
	Outside facts.Outside
	// Card is the GPU that the job will run on.
	Card Card
	// Twin is the built-in memory model from which the margins for other GPUs and scripts are found, or nil.
	Twin *workloads.Model

	// wantsBounds makes the sources read only the cells whose boundary is an upper bound, which they otherwise skip.
	wantsBounds bool
}

// Ask returns the query for one size.
func (finder *Finder) Ask(size facts.Size, o models.Options) *Query {
	q := &Query{Finder: finder, Size: size, Options: o, AtSize: finder.At(size), Card: finder.FindCard()}
	q.Here = q.ListCells()
	q.Twin = q.findTwin()
	q.Outside = q.findOutside(q.AllHere)
	return q
}

// ForManyInputs returns the query for a process that loads the kernels for every length.
func (q *Query) ForManyInputs() *Query {
	many := *q
	many.Outside = q.findOutside(nil)
	return &many
}

// Question returns what was asked, at the query's size.
func (q *Query) Question() answer.Question {
	question := q.question
	question.SeqLen = q.SeqLen
	question.Batch = q.Batch
	return question
}

// Margin returns what the question wants in place of the usual margins, or nil.
func (q *Query) Margin() *proto.Bytes { return q.question.Margin }

// Request returns what a replay of the size needs.
func (q *Query) Request() models.Request {
	return models.Request{Size: q.Size, Options: q.Options, Outside: q.Outside}
}

// findTwin also gives a fleet the built-in model, if it measured a built-in workload on an H200 and the job runs on
// another GPU. The margins are then the same with and without a fleet.
func (q *Query) findTwin() *workloads.Model {
	isFleetsH200 := q.BuiltIn == nil && q.Group.GPU == workloads.GPU && q.Origin != proto.OriginImported
	if !isFleetsH200 || !q.Card.IsBorrowed {
		return q.BuiltIn
	}
	twin, _ := workloads.Open(q.Group.Workload.Name, q.Group.Workload.Params) // nil unless it is built in
	return twin
}

// findOutside returns what some cells held outside the allocator or, if none was recorded, what all the job's cells
// did. It depends on which kernels were loaded, and hardly on the size.
func (q *Query) findOutside(cells facts.Overview) facts.Outside {
	o := cmp.Or(cells.Outside(), q.Summary.Outside)
	if q.Twin == nil || q.Group.GPU != workloads.GPU {
		return o
	}
	// The table gives each GPU's context relative to the H200's, so only an H200's measurement may be lowered by it.
	card, _ := cards.Lookup(q.Card.Asked.Name)
	if less := -workloads.Allowances()[card.Name].Context; less > 0 && o.Most > less {
		o.Most -= less
		o.Least = min(o.Least, o.Most)
		o.Context = min(o.Context, o.Most)
	}
	return o
}
