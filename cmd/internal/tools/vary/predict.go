package vary

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// predictor replays a study's models under one value of PYTORCH_CUDA_ALLOC_CONF.
type predictor struct {
	*Study
	conf     string
	settings allocator.Settings
	stop     func() bool
}

// newPredictor assumes the settings that the job ran under.
func (s *Study) newPredictor(ctx context.Context) predictor {
	conf, _ := s.readSettings()
	return predictor{s, conf, s.passed[len(s.passed)-1].Needs[0].Run.AllocatorSettings(), func() bool { return ctx.Err() != nil }}
}

// sizeFor returns the size to replay for a value. Where the model does not reach
// down so far, the next recorded size is an upper bound.
func (p predictor) sizeFor(of process, value int) memorymodel.Size {
	size := p.sizeAt(value)
	if size.Chunk = of.chunk; value < p.largestRecorded() {
		if _, err := of.model.Replayable().Likeliest(size); err != nil {
			next, _ := slices.BinarySearch(p.Values, value+1)
			return p.sizeFor(of, p.Values[next])
		}
	}
	return size
}

// recommendCap returns the cap that covers every scenario of a value, margin included.
func (p predictor) recommendCap(value int) (proto.Bytes, error) {
	limit := p.leastCap
	for _, of := range p.processes {
		boundary, err := of.model.Replayable().Highest(p.sizeFor(of, value), allocator.SweepOptions{Settings: p.settings, Stop: p.stop})
		if err != nil {
			return 0, err
		}
		limit = max(limit, sizing.Size(of.evidenceAt(boundary), p.card).Cap)
	}
	return limit, nil
}

// allFit replays a value for each process under a cap, and under a few caps around it: those
// below are the margin, and those above find fail bands that a larger GPU would meet.
func (p predictor) allFit(value int, limit proto.Bytes, c memorymodel.Certainty) (bool, error) {
	higher := limit / 33 // 3 %
	for _, of := range p.processes {
		caps := []proto.Bytes{sizing.LargestBoundary(of.evidenceAt, p.card, limit), limit, limit + higher/2, limit + higher}
		if c == memorymodel.AnyScenario { // without a margin
			caps = caps[1:2]
		}
		if ok, err := of.model.Replayable().Passes(p.sizeFor(of, value), caps, c, allocator.SweepOptions{Settings: p.settings, Stop: p.stop}); !ok {
			return false, err
		}
	}
	return limit >= p.leastCap, nil
}

// search returns the largest value at which all processes fit under the cap.
func (p predictor) search(limit proto.Bytes, c memorymodel.Certainty, start int) (int, error) {
	return findLargest(func(value int) (bool, error) { return p.allFit(value, limit, c) }, start)
}

// findSafe returns the largest value that fits under the cap in every scenario.
func (p predictor) findSafe(limit proto.Bytes) (int, error) {
	likely, err := p.search(limit, memorymodel.LikeliestScenario, p.largestRecorded())
	if err != nil || p.settings.Expandable { // these hardly fragment, so smaller workspaces do no harm
		return likely, err
	}
	return p.search(limit, memorymodel.EveryScenario, likely)
}

// findPossible returns the largest value that fits in some scenario, without a margin.
func (p predictor) findPossible(limit proto.Bytes, safe int) (int, error) {
	if slices.ContainsFunc(p.processes, func(of process) bool { return of.headroom > 1 }) {
		return safe, nil // one lucky run would say nothing about the next
	}
	return p.search(p.withoutGPUMargin(limit), memorymodel.AnyScenario, safe)
}

// findBestSetting returns the predictor of the setting that allows the largest
// value under the cap, and that value. A setting must gain more than 1 % over
// the current one and those before it in recording.Settings.
func (p predictor) findBestSetting(limit proto.Bytes, largest int) (predictor, int, error) {
	best, ties := p, p.settings.Ties
	for _, p.conf = range recording.Settings() {
		var err error
		if p.settings, err = allocator.ParseSettings(p.conf); err != nil || p.settings.Expandable && p.settings.MaxSplit > 0 {
			continue // that pair fills any card
		}
		p.settings.Ties = ties
		if ok, err := p.allFit(largest+largest/100+1, limit, memorymodel.EveryScenario); !ok && err == nil {
			continue
		}
		value, err := p.findSafe(limit)
		if err != nil {
			return best, 0, err
		}
		if value > largest+largest/100 {
			best, largest = p, value
		}
	}
	return best, largest, nil
}

// readSettings returns the allocator settings that the job ran under, and apart
// from them the cap that its memory fraction sets, or 0.
func (s *Study) readSettings() (conf string, ownCap proto.Bytes) {
	run := s.passed[len(s.passed)-1].Needs[0].Run
	options := slices.DeleteFunc(strings.Split(run.Conf(), ","), func(o string) bool { return strings.Contains(o, "per_process_memory_fraction") })
	return strings.Join(options, ","), proto.Bytes(run.AllocatorSettings().Fraction * float64(run.Meta.DeviceTotal)).RoundDown(proto.DefaultStep)
}

// overhead returns what a process takes of the GPU beyond its cap.
func (s *Study) overhead() (most proto.Bytes) {
	for _, p := range s.processes {
		size := sizing.Size(recording.OnCard(p.model.EvidenceAt(proto.GiB), s.card), cards.Card{})
		most = max(most, cmp.Or(size.Reserve, size.Cap+assumedContext)-size.Cap)
	}
	return most
}

// capFor returns the cap of each process on a GPU with this much usable memory.
func (s *Study) capFor(usable proto.Bytes) proto.Bytes {
	limit := usable
	for _, use := range s.gpus {
		switch {
		case use.fixed > usable:
			return 0
		case use.growing > 0:
			limit = min(limit, (usable-use.fixed)/proto.Bytes(use.growing)-s.overhead())
		}
	}
	return max(0, limit).RoundDown(proto.DefaultStep)
}

// needsOf returns a cap with what the job then takes of its fullest GPU.
func (s *Study) needsOf(limit proto.Bytes) answer.Needs {
	needs := answer.Needs{AllocatorCap: limit}
	for _, use := range s.gpus {
		needs.Reserve = max(needs.Reserve, (limit+s.overhead())*proto.Bytes(use.growing)+use.fixed)
	}
	return needs
}
