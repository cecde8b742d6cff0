package jobspec

import (
	"maps"
	"slices"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// MeasureCommand returns the command that has the fleet measure a question's size, and then answers the question.
func MeasureCommand(q answer.Question) string {
	words := []string{"fleetctl", "quota", "recommend"}
	add := func(flag, value, usual string) {
		if value != "" && value != usual {
			words = append(words, flag, value)
		}
	}
	addPairs := func(flag string, pairs map[string]string) {
		for _, name := range slices.Sorted(maps.Keys(pairs)) {
			words = append(words, flag, name+"="+pairs[name])
		}
	}

	add("--workload", q.Workload, "")
	addPairs("--param", q.Params)
	add("--seq-len", strconv.Itoa(q.SeqLen), "")
	add("--batch", strconv.Itoa(q.Batch), "1")
	add("--chunk-size", strconv.Itoa(q.ChunkSize), "0")
	addPairs("--env", q.Env)
	add("--gpu", q.GPU, "")
	add("--driver", q.Driver, "")
	add("--torch", q.Torch, "")
	add("--kind", string(q.Kind), string(proto.QuotaAllocator))
	add("--origin", string(q.Origin), "")
	return QuoteCommand(append(words, "--measure")...)
}
