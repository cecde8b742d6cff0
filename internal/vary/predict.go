package vary

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/memorymodel"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/proto"
)

// tooLarge is the need of a value whose sizes overflow.
const tooLarge proto.Bytes = 1 << 56

// estimate is what the scenarios of one value need.
type estimate struct {
	// cap is the recommended cap, which covers them all.
	cap proto.Bytes
	// least is the smallest cap under which the luckiest one passes.
	least proto.Bytes
}

// predictor replays a study's models under one value of PYTORCH_CUDA_ALLOC_CONF.
type predictor struct {
	*Study
	conf string
	stop func() bool
}

func (s *Study) newPredictor(ctx context.Context, conf string) predictor {
	return predictor{s, conf, func() bool { return ctx.Err() != nil }}
}

func (p predictor) ask(of process, value int) memorymodel.Question {
	q := memorymodel.Question{Size: p.sizeAt(value), Kind: proto.QuotaAllocator, Env: []string{allocator.EnvConf + "=" + p.conf}}
	q.Chunk = of.chunk
	return q
}

// estimate replays the likeliest scenario of each process, or all of them.
func (p predictor) estimate(value int, all bool) (estimate, error) {
	e := estimate{p.leastCap, p.leastCap}
	for _, of := range p.processes {
		least := proto.Bytes(math.MaxInt64)
		for run, err := range of.model.Scenarios(p.ask(of, value)) {
			switch outside := errors.Is(err, allocator.ErrOutOfDomain); {
			case outside && value < p.largestRecorded(): // a longer run is an upper bound
				next, _ := slices.BinarySearch(p.Values, value+1)
				return p.estimate(p.Values[next], all)
			case outside:
				return estimate{tooLarge, tooLarge}, nil
			case err != nil:
				return e, err
			}
			b, _, err := run.Sweep(p.stop)
			if err != nil {
				return e, err
			}
			e.cap = max(e.cap, of.model.Recommend(proto.Bytes(of.headroom*float64(b.Boundary.Boundary))).AllocatorCap)
			least = min(least, b.LowestPass)
			if !all || run.AllocatorSettings().Expandable { // hardly fragments, so the largest workspaces are the worst
				break
			}
		}
		if of.headroom > 1 { // one lucky run would say nothing about the next
			least = e.cap
		}
		e.least = max(e.least, least)
	}
	return e, nil
}

// findSafe returns the largest value that fits under the cap in every scenario.
func (p predictor) findSafe(limit proto.Bytes) (int, error) {
	capOf := func(all bool) needFunc {
		return func(value int) (proto.Bytes, error) {
			e, err := p.estimate(value, all)
			return e.cap, err
		}
	}
	likely, err := findLargest(capOf(false), limit, p.largestRecorded())
	if err != nil {
		return 0, err
	}
	return stepDown(capOf(true), limit, likely)
}

// findPossible returns the largest value that fits in some scenario, without a margin.
func (p predictor) findPossible(limit proto.Bytes, safe int) (int, error) {
	return findLargest(func(value int) (proto.Bytes, error) {
		e, err := p.estimate(value, true)
		return e.least, err
	}, limit, safe)
}

// findBestSetting returns the setting with the lowest cap at this value. Within
// half a percent the earlier of recording.Settings wins, and the current one first.
func (p predictor) findBestSetting(value int) (string, error) {
	current, err := p.estimate(value, true)
	if err != nil {
		return "", err
	}
	best, toBeat := p.conf, current.cap-current.cap/200
	for _, p.conf = range recording.Settings() {
		if s, _ := allocator.ParseSettings(p.conf); s.Expandable && s.MaxSplit > 0 {
			continue // fills any card, and takes thousands of replays
		}
		if e, err := p.estimate(value, false); err != nil || e.cap >= toBeat {
			continue // a setting that cannot be replayed is not recommended
		}
		if e, err := p.estimate(value, true); err == nil && e.cap < toBeat {
			best, toBeat = p.conf, e.cap-e.cap/200
		}
	}
	return best, nil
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
		needs := p.model.Recommend(proto.GiB)
		most = max(most, cmp.Or(needs.Card, needs.AllocatorCap+assumedContext)-needs.AllocatorCap)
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
func (s *Study) needsOf(limit proto.Bytes) quota.Needs {
	needs := quota.Needs{AllocatorCap: limit}
	for _, use := range s.gpus {
		needs.Card = max(needs.Card, (limit+s.overhead())*proto.Bytes(use.growing)+use.fixed)
	}
	return needs
}
