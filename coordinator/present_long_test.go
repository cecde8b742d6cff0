//go:build long

package coordinator

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

// Random histories of firmware updates, checks, sweeps and removals. Once an updated GPU has run anything, so that the
// fleet can know of it, no quota or formula of a swept length may lie below its need without a warning.
func TestNodeByNodeUpdatesAreNeverTooLowSilently(t *testing.T) {
	memory, lengths := NewCardMemory(), []int{64, 65, 66, 67}
	updated := NewRig(t, memory, sim.Driver)
	updateFirmware(updated.GPUs...)
	updated.SweepMatrix("all", "seq_len: [64, 65, 66, 67], driver: installed")
	for seed := range uint64(8) {
		r, random := NewRig(t, memory, SameDriver(3)...), rand.New(rand.NewPCG(seed, 7))
		for _, g := range r.GPUs {
			g.NoBaseline = seed%2 == 1 // then only its runs show the update
		}
		r.Sweep("")
		var history []string
		var removable []proto.MatrixID
		runsAtUpdate := map[*GPU]int{}
	steps:
		for range 12 {
			g, length := r.GPUs[random.IntN(3)], lengths[random.IntN(4)]
			switch step := random.IntN(6); {
			case step < 2 && g.Odd.Context == 0:
				updateFirmware(g)
				runsAtUpdate[g], history = g.CellRuns+g.checkRuns, append(history, "update "+string(g.ID))
			case step < 3:
				r.check(g)
				history = append(history, "check "+string(g.ID))
			case step < 5 && !r.Verdict(g).SetAside:
				for _, other := range r.GPUs {
					other.Busy = other != g
				}
				removable = append(removable, r.SubmitMatrix(fmt.Sprint("m", len(history)), fmt.Sprintf("seq_len: [%d], driver: installed", length), "checks: 0", step == 4))
				r.Settle()
				for _, other := range r.GPUs {
					other.Busy = false
				}
				history = append(history, fmt.Sprintf("%s L%d on %s", map[int]string{3: "sweep", 4: "remeasure"}[step], length, g.ID))
			case len(removable) > 0:
				r.RemoveSweep(removable[len(removable)-1])
				removable, history = removable[:len(removable)-1], append(history, "remove the last sweep")
			}
			r.Settle()
			if !slices.ContainsFunc(r.GPUs, func(g *GPU) bool { return g.Odd.Context > 0 && g.CellRuns+g.checkRuns > runsAtUpdate[g] }) {
				continue
			}
			for _, length := range lengths {
				a, err := r.FullAdviser().Recommend(QuestionAbout(length))
				if err != nil || a.Basis != quota.BasisBoundary || warningsOf(a) != "" {
					continue
				}
				need := updated.QuotaOf(length).Card
				if formula := r.formulaReserve(length); a.Card < need || formula > 0 && formula < need {
					t.Errorf("seed %d: length %d needs %s, and gets %s (formula: %s) without a warning, after: %s",
						seed, length, need.InMiB(), a.Card.InMiB(), formula.InMiB(), strings.Join(history, ", "))
					break steps
				}
			}
		}
	}
}
