package web

import (
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// mostWarnings is how many sentences about uncovered GPUs stand in the open. It takes a sentence to name about
// 16 hosts, so those of a large fleet would push the rest of an answer off the screen.
const mostWarnings = 2

// uncovered is the warning about the GPUs that an answer does not cover.
type uncovered struct {
	Sentences []string
	// Summary is empty unless the sentences are too many, and are folded away behind it.
	Summary string
}

func describeUncovered(all warning.List, gpus []proto.UncoveredGPU) uncovered {
	sentences := all.Only(warning.NotCovered).Messages()
	shown := uncovered{Sentences: sentences}
	if len(sentences) > mostWarnings && len(gpus) > 0 {
		hosts := statustext.ListNames(lists.Map(gpus, func(g proto.UncoveredGPU) string { return g.Host }))
		shown.Summary = "this may not hold on the GPUs of " + hosts
	}
	return shown
}
