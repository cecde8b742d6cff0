package jobchange

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// recorded returns a sample with these allocations, a peak in MiB, and 600 MiB outside the allocator.
func recorded(allocations string, peak proto.Bytes) sample {
	return sample{allocations, peak * proto.MiB, peak * proto.MiB, 600 * proto.MiB, 500 * proto.MiB}
}

func withOutside(s sample, outside, context proto.Bytes) sample {
	s.outside = outside * proto.MiB
	s.context = context * proto.MiB
	return s
}

func TestWhatASpotCheckDecides(t *testing.T) {
	old := recorded("a", 1000)
	grown := withOutside(old, 900, 500)
	for name, c := range map[string]struct {
		before sample
		now    []sample
		want   Finding
	}{
		"the same allocations":             {old, []sample{old}, Same},
		"the same peaks in an old result":  {recorded("", 1000), []sample{old}, Same},
		"far more":                         {old, []sample{recorded("b", 3000)}, Different},
		"a little more, once":              {old, []sample{recorded("b", 1002)}, Undecided},
		"a little more, twice":             {old, []sample{recorded("b", 1002), recorded("b", 1002)}, Different},
		"another order with the same peak": {old, []sample{recorded("b", 1000), recorded("b", 1000)}, Different},
		"another order in every run":       {old, []sample{recorded("b", 1000), recorded("c", 1000)}, Same},
		"peaks that vary around the old":   {old, []sample{recorded("b", 1020), recorded("c", 990)}, Same},
		"peaks that vary above the old":    {old, []sample{recorded("b", 1100), recorded("c", 1110)}, Undecided},
		"more outside the allocator":       {old, []sample{grown, grown}, Different},
		"a GPU with a larger context":      {old, []sample{withOutside(old, 900, 800)}, Same},
	} {
		check := comparison{before: []sample{c.before}, now: c.now}
		if got := check.decide(registry.Tolerance); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// A job's peak varies by 100 MiB from run to run. An edit that adds nothing should seldom cost a sweep, and one that
// adds more than twice that must never pass.
func TestAJobWhoseAllocationsVary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	record := func(base proto.Bytes) sample {
		return recorded(fmt.Sprint(random.Uint64()), base+proto.Bytes(random.IntN(100)))
	}
	const trials = 1000
	countSame := func(added proto.Bytes) (same int) {
		for range trials {
			check := comparison{before: []sample{record(1000)}}
			for check.decide(registry.Tolerance) == Undecided {
				check.now = append(check.now, record(1000+added))
			}
			if check.decide(registry.Tolerance) == Same {
				same++
			}
		}
		return same
	}
	if same := countSame(0); same < trials*9/10 {
		t.Errorf("only %d of %d harmless edits passed", same, trials)
	}
	if same := countSame(201); same > 0 {
		t.Errorf("%d of %d harmful edits passed", same, trials)
	}
}
