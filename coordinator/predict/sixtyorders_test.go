//go:build nightly && !race

package predict

import (
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	sixtyDocument = "../../docs/measured/sixty-simulated.txt"
	// documentSeed plants the deviations that the document describes.
	documentSeed = 4
	sixtyOrders  = 16
)

// TestSixtyCellsInAnyOrder shows that the order in which work ends changes only what a sweep costs, and checks the
// range of costs that the document gives.
func TestSixtyCellsInAnyOrder(t *testing.T) {
	t.Parallel()
	m := newMemory()
	inRounds := m.sweep(t, documentSeed, proto.StrategyPredict)
	var costs []float64
	for order := range uint64(sixtyOrders) {
		f := m.submitSixty(t, documentSeed, proto.StrategyPredict)
		f.settleInRandomOrder(rand.New(rand.NewPCG(order, 0)))
		seconds := 0.0
		for name, rec := range f.recordsByName() {
			seconds += spent(rec)
			if why := m.wrong(t, f.card, rec); why != "" {
				t.Errorf("order %d, %s: %s", order, name, why)
			}
			if want := inRounds[name].Settled.State; rec.Settled.State != want {
				t.Errorf("order %d, %s: ended %s, want %s", order, name, rec.Settled.State, want)
			}
		}
		costs = append(costs, seconds)
	}
	document, err := os.ReadFile(sixtyDocument)
	if err != nil {
		t.Fatal(err)
	}
	want := fmt.Sprintf("prediction took from %.0f to %.0f GPU-seconds", slices.Min(costs), slices.Max(costs))
	if !strings.Contains(string(document), want) {
		t.Errorf("%s should say: %s", sixtyDocument, want)
	}
}

// settleInRandomOrder finishes one random run, replay or program at a time, and plans again after each.
func (f *simFleet) settleInRandomOrder(random *rand.Rand) {
	f.t.Helper()
	var running []proto.Task
	for !f.settled() {
		actions := f.planner.Next(f.replica.View())
		if actions.Empty() && len(running) == 0 {
			f.t.Fatal("nothing to do, and cells have not settled")
		}
		running = append(running, f.issueAndSettle(actions)...)
		var choices []func()
		for _, replay := range actions.Predict {
			choices = append(choices, func() { f.replay(replay) })
		}
		for _, build := range actions.Build {
			choices = append(choices, func() { f.build(build) })
		}
		for i, task := range running {
			choices = append(choices, func() {
				running = slices.Delete(running, i, i+1)
				f.run(task)
			})
		}
		if len(choices) > 0 {
			finish := choices[random.IntN(len(choices))]
			finish()
		}
	}
}
