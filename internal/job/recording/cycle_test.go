package recording

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

func repeatLength(length, steps int) []int { return slices.Repeat([]int{length}, steps) }

func TestCapCoversAFewOddStepsInAnyOrder(t *testing.T) {
	usual := repeatLength(400, 11)
	for name, lengths := range map[string][]int{
		"one long":       slices.Concat(usual, []int{900}, usual, usual),
		"two long":       slices.Concat(usual, []int{700}, usual, usual, []int{1000}, usual),
		"truncated":      slices.Concat(usual, []int{350}, usual, usual, []int{290}, usual),
		"sorted buckets": slices.Concat(repeatLength(900, 12), repeatLength(700, 9), usual),
	} {
		rec, _ := network{stacks: name != "two long"}.run(lengths).record(t, "", allocator.Limit{})
		res := analyze(t, rec)
		if res.Spread == nil {
			t.Errorf("%s: taken for steady steps", name)
		}
		random := rand.New(rand.NewPCG(7, 7))
		for range 30 {
			random.Shuffle(len(lengths), func(i, j int) { lengths[i], lengths[j] = lengths[j], lengths[i] })
			if _, run := (network{}).run(lengths).record(t, "", allocator.Limit{Cap: int64(res.Cap)}); run.OOM {
				t.Fatalf("%s: out of memory at %s in the order %v", name, res.Cap, lengths)
			}
		}
	}
}

func TestAnEpochsLastBatchIsSteady(t *testing.T) {
	for epochs := 1; epochs <= 4; epochs++ {
		rec, _ := network{stacks: epochs%2 == 0}.run(slices.Repeat(append(repeatLength(500, 19), 200), epochs)).record(t, "", allocator.Limit{})
		if res := analyze(t, rec); res.Spread != nil {
			t.Errorf("%d epochs: %q", epochs, res.Warnings)
		}
	}
}
