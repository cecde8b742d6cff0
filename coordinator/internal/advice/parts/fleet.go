package parts

import (
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/cover"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Fleet is the facts at one raft index, with the GPUs that the fleet knows. It is safe for concurrent use.
type Fleet struct {
	facts.Reader
	// Now is the current time.
	Now time.Time
	// Agents, if set, lists the GPUs that the fleet knows, online or not. Asking for all drivers means their drivers.
	Agents func() []proto.AgentInfo
	// LiveAgents, if set, is a fresher list than Agents. Only the remedies in warnings go by it.
	LiveAgents func() []proto.AgentInfo
	// Inventory must not be nil.
	Inventory Inventory

	memo sync.Map
}

// WithoutGPUs returns the fleet as if it knew no GPU, so that it answers from its results alone.
func (f *Fleet) WithoutGPUs() *Fleet {
	return &Fleet{Reader: f.Reader.WithoutGPUs(), Now: f.Now, Inventory: noGPUs{}}
}

// Inventory describes the fleet's GPUs as they are now. It is safe for concurrent use.
type Inventory interface {
	// Pool returns the GPUs of a model and driver.
	Pool(origin proto.Origin, model, driver string) cover.Pool
	// ListUnreported returns the hosts of a model's GPUs that have not reported since a restore, once for each GPU.
	ListUnreported(origin proto.Origin, model string, now time.Time) []string
}

type noGPUs struct{}

func (noGPUs) Pool(proto.Origin, string, string) cover.Pool { return cover.Pool{} }

func (noGPUs) ListUnreported(proto.Origin, string, time.Time) []string { return nil }

// MemoKey is the name of a value, and all that it depends on.
type MemoKey [7]any

// Remember computes a value once for each key. With it, a look at all formulas does not repeat for each group what
// they have in common.
func Remember[T any](f *Fleet, key MemoKey, compute func() T) T {
	value, isKnown := f.memo.Load(key)
	if !isKnown {
		value, _ = f.memo.LoadOrStore(key, compute())
	}
	return value.(T)
}

// pool returns the GPUs of a table's model that have a driver.
func (f *Fleet) pool(t *facts.Table, driver string) cover.Pool {
	return f.Inventory.Pool(t.Origin, t.Group.GPU, driver)
}

// Gaps is what an answer does not cover.
type Gaps struct {
	GPUs cover.Gaps
	// Drivers were asked for, and have neither results nor a GPU.
	Drivers []string
}

// FindGaps returns what an answer that rests on some results does not cover, among the GPUs that have a place's model
// and one of some drivers.
func (f *Fleet) FindGaps(at Place, drivers []string, covered []cover.Part) (gaps Gaps) {
	for _, driver := range drivers {
		gpus := f.Inventory.Pool(at.Origin, at.GPU, driver)
		for _, gap := range gpus.FindGaps(covered) {
			gaps.GPUs = append(gaps.GPUs, f.adviseOnGap(at, gap))
		}
		isMeasured := slices.ContainsFunc(covered, func(part cover.Part) bool { return part.Driver == driver })
		if len(gpus.Groups) == 0 && !isMeasured {
			gaps.Drivers = append(gaps.Drivers, driver)
		}
	}
	return gaps
}

// FindCommonGaps returns the GPUs of a model with some drivers on which any answer may be too low.
func (f *Fleet) FindCommonGaps(origin proto.Origin, model string, drivers ...string) (gaps Gaps) {
	for _, driver := range drivers {
		gaps.GPUs = append(gaps.GPUs, f.Inventory.Pool(origin, model, driver).FindCommonGaps()...)
	}
	return gaps
}

// With returns the gaps of two answers, each once.
func (g Gaps) With(more Gaps) Gaps {
	g.Drivers = lists.AddNew(g.Drivers, more.Drivers...)
	for _, gap := range more.GPUs {
		isSame := func(known cover.Gap) bool {
			hasSameWords := known.Detail == gap.Detail && known.Remedy == gap.Remedy
			return known.Reason == gap.Reason && hasSameWords && known.Members[0] == gap.Members[0]
		}
		if !slices.ContainsFunc(g.GPUs, isSame) {
			g.GPUs = append(slices.Clip(g.GPUs), gap)
		}
	}
	return g
}

// Warnings names all the gaps.
func (g Gaps) Warnings() warning.List {
	return warnOfGaps(g.GPUs).With(lists.Map(g.Drivers, wording.UnmeasuredDriver)...)
}

// WarningsInBrief has one sentence for each cause.
func (g Gaps) WarningsInBrief() warning.List {
	return warnOfGapsInBrief(g.GPUs).With(lists.Map(g.Drivers, wording.UnmeasuredDriver)...)
}
