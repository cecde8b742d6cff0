//go:build long

package toyfleet

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

var updatedLengths = []int{64, 65, 66, 67}

// Random histories of firmware updates, checks, sweeps and removals. Once an updated GPU has run anything, so that the
// fleet can know of it, no quota or formula of a swept length may lie below its need without a warning.
func TestNodeByNodeUpdatesAreNeverTooLowSilently(t *testing.T) {
	memory := NewCardMemory()
	updated := NewRig(t, memory, sim.Driver)
	updateFirmware(updated.GPUs...)
	updated.SweepMatrix("all", "seq_len: [64, 65, 66, 67], driver: installed")
	for seed := range uint64(8) {
		r := NewRig(t, memory, SameDriver(3)...)
		for _, g := range r.GPUs {
			g.NoBaseline = seed%2 == 1 // then only its runs show the update
		}
		r.Sweep("")
		h := updateHistory{Rig: r, choice: rand.New(rand.NewPCG(seed, 7)), runsAtUpdate: map[*GPU]int{}}
		for range 12 {
			h.takeStep()
			if fault := h.findSilentlyLow(updated); fault != "" {
				t.Errorf("seed %d: %s, after: %s", seed, fault, strings.Join(h.steps, ", "))
				break
			}
		}
	}
}

// updateHistory is a fleet whose GPUs get a new firmware one by one.
type updateHistory struct {
	*Rig
	choice       *rand.Rand
	steps        []string
	removable    []proto.MatrixID
	runsAtUpdate map[*GPU]int
}

func (h *updateHistory) takeStep() {
	g := h.GPUs[h.choice.IntN(3)]
	length := updatedLengths[h.choice.IntN(4)]
	switch step := h.choice.IntN(6); {
	case step < 2 && g.Odd.Context == 0:
		updateFirmware(g)
		h.runsAtUpdate[g] = g.CellRuns + g.checkRuns
		h.steps = append(h.steps, "update "+string(g.ID))
	case step < 3:
		h.check(g)
		h.steps = append(h.steps, "check "+string(g.ID))
	case step < 5 && !h.Verdict(g).SetAside:
		for _, other := range h.GPUs {
			other.Busy = other != g
		}
		axes := fmt.Sprintf("seq_len: [%d], driver: installed", length)
		h.removable = append(h.removable, h.SubmitMatrix(fmt.Sprint("m", len(h.steps)), axes, "checks: 0", step == 4))
		h.Settle()
		for _, other := range h.GPUs {
			other.Busy = false
		}
		kind := map[int]string{3: "sweep", 4: "remeasure"}[step]
		h.steps = append(h.steps, fmt.Sprintf("%s L%d on %s", kind, length, g.ID))
	case len(h.removable) > 0:
		h.RemoveSweep(h.removable[len(h.removable)-1])
		h.removable = h.removable[:len(h.removable)-1]
		h.steps = append(h.steps, "remove the last sweep")
	}
	h.Settle()
}

// findSilentlyLow describes an answer without a warning that lies below that of an updated fleet, or returns "".
func (h *updateHistory) findSilentlyLow(updated *Rig) string {
	hasRunUpdated := func(g *GPU) bool { return g.Odd.Context > 0 && g.CellRuns+g.checkRuns > h.runsAtUpdate[g] }
	if !slices.ContainsFunc(h.GPUs, hasRunUpdated) {
		return ""
	}
	for _, length := range updatedLengths {
		a, err := h.FullAdviser().Recommend(QuestionAbout(length))
		if err != nil || a.Basis != answer.BasisBoundary || warningsOf(a) != "" {
			continue
		}
		need := updated.QuotaOf(length).Reserve
		if formula := h.formulaReserve(length); a.Reserve < need || (formula > 0 && formula < need) {
			return fmt.Sprintf("length %d needs %s, and gets %s (formula: %s) without a warning",
				length, need.InMiB(), a.Reserve.InMiB(), formula.InMiB())
		}
	}
	return ""
}
