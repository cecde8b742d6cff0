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

var afterEdit = rules{reason: registry.SpotCheckForCopy, margin: registry.Tolerance}

func thrice(s sample) []sample { return []sample{s, s, s} }

func TestWhatASpotCheckDecides(t *testing.T) {
	old := recorded("a", 1000)
	grown := withOutside(old, 900, 500)
	for name, c := range map[string]struct {
		before sample
		now    []sample
		want   verdict
	}{
		"the same allocations":             {old, []sample{old}, same},
		"the same peaks in an old result":  {recorded("", 1000), []sample{old}, same},
		"far more":                         {old, []sample{recorded("b", 3000)}, different},
		"a little more, once":              {old, []sample{recorded("b", 1002)}, undecided},
		"a little more, each time":         {old, thrice(recorded("b", 1002)), different},
		"another order with the same peak": {old, thrice(recorded("b", 1000)), different},
		"another order in every run":       {old, []sample{recorded("b", 1000), recorded("c", 1000)}, same},
		"peaks that vary around the old":   {old, []sample{recorded("b", 1020), recorded("c", 990)}, same},
		"peaks that vary above the old":    {old, []sample{recorded("b", 1050), recorded("c", 1060)}, undecided},
		"one equal run after a higher one": {old, []sample{recorded("b", 1500), old, old}, different},
		"peaks that vary far above":        {old, []sample{recorded("b", 1400), recorded("c", 1200), old}, different},
		"more outside the allocator":       {old, thrice(grown), different},
		"a GPU with a larger context":      {old, []sample{withOutside(old, 900, 800)}, same},
	} {
		check := comparison{before: []sample{c.before}, now: c.now, rules: afterEdit}
		if got := check.decide(); got != c.want {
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
	countSame := func(added proto.Bytes) (passed int) {
		for range trials {
			check := comparison{before: []sample{record(1000)}, now: []sample{record(1000 + added)}, rules: afterEdit}
			for check.decide() == undecided {
				check.now = append(check.now, record(1000+added))
			}
			if check.decide() == same {
				passed++
			}
		}
		return passed
	}
	if n := countSame(0); n < trials*995/1000 {
		t.Errorf("only %d of %d harmless edits passed", n, trials)
	}
	if n := countSame(201); n > 0 {
		t.Errorf("%d of %d harmful edits passed", n, trials)
	}
}

func TestAnEditThatLooksUpOtherVariablesIsAChange(t *testing.T) {
	asking := func(variables ...proto.WithheldVariable) *registry.Record {
		return &registry.Record{Runs: []registry.Run{{Habits: proto.Habits{Withheld: variables}}}}
	}
	dtype := proto.WithheldVariable{Name: "DTYPE"}
	token := proto.WithheldVariable{Name: "HF_TOKEN", Private: true, Credential: true}
	for name, c := range map[string]struct {
		old, now *registry.Record
		want     bool
	}{
		"a new variable":        {asking(), asking(dtype), true},
		"one fewer":             {asking(dtype), asking(), true},
		"the same":              {asking(dtype), asking(dtype), false},
		"a new credential":      {asking(), asking(token), false},
		"a cell that never ran": {&registry.Record{}, asking(dtype), false},
	} {
		if got := looksUpOtherVariables(c.now, c.old, registry.SpotCheckForCopy); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}
