package histories

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// The teams of a history sweep lengths and batch sizes within these limits.
const (
	shortestSwept = 32
	longestSwept  = 91
	largestSwept  = 6
	teamCount     = 3
)

// runHistory is a fleet in which several teams sweep the toy job at random, while the job grows, shrinks, varies from
// run to run and fails. Their ranges overlap, but no two teams sweep the same length.
type runHistory struct {
	history
	// matrices has what each team last submitted, and sweeps all that it has submitted.
	matrices [teamCount]toyfleet.Matrix
	sweeps   [teamCount][]proto.MatrixID
	// afterStep is called whenever the fleet or its operator has done something.
	afterStep func()
	// afterSubmit and afterRemoval tell of the operator's steps that can retire runs.
	afterSubmit  func(m toyfleet.Matrix, id proto.MatrixID)
	afterRemoval func()
	// isSubmittingAgain is set while the fleet takes a matrix with --remeasure --again.
	isSubmittingAgain bool
}

func newRunHistory(t *testing.T, seed uint64) *runHistory {
	h := &runHistory{
		afterStep:    func() {},
		afterSubmit:  func(toyfleet.Matrix, proto.MatrixID) {},
		afterRemoval: func() {},
	}
	h.Rig = toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	h.choice = rand.New(rand.NewPCG(seed, 97))
	return h
}

// play takes some random steps. After each, the fleet works for a short while or until it is at rest.
func (h *runHistory) play(steps int) {
	h.steps = append(h.steps, h.sweepNewSizes(0))
	h.work(untilAtRest)
	for range steps {
		h.steps = append(h.steps, h.takeStep())
		h.afterStep()
		h.work(pick(&h.history, 1, 3, 6, untilAtRest, untilAtRest))
	}
	h.Toy.Spoil = nil
	h.work(untilAtRest)
}

const untilAtRest = 400

func (h *runHistory) work(steps int) {
	for quiet := 0; steps > 0 && quiet < 2; steps-- {
		quiet++
		if h.Step() {
			quiet = 0
			h.afterStep()
		}
	}
}

// takeStep does one random thing, and says what.
func (h *runHistory) takeStep() string {
	team := h.choice.IntN(teamCount)
	kind := pick(&h.history, "sweep", "sweep", "sweep", "remeasure", "remeasure", "remeasure", "remeasure",
		"cancel", "cancel", "oversized", "driver", "remove", "leader")
	switch kind {
	case "sweep":
		return h.sweepNewSizes(team)
	case "remeasure":
		return h.remeasure(team)
	case "cancel":
		text := h.remeasure(team)
		h.afterStep()
		h.work(pick(&h.history, 1, 2, 4))
		return text + ", and " + h.cancelAll()
	case "oversized":
		h.SubmitToy(toyfleet.Matrix{Name: "oversized", Axes: toyfleet.OversizedAxes, Search: "checks: 0"})
		return "a size that fills the card is swept"
	case "driver":
		return h.switchDriver()
	case "remove":
		return h.removeSweeps(team)
	}
	h.Elect()
	return "another leader"
}

// drawAxes returns a few of a team's lengths, and a few batch sizes.
func (h *runHistory) drawAxes(team int) string {
	var lengths []int
	for _, i := range h.choice.Perm((longestSwept - shortestSwept + 1) / teamCount)[:pick(&h.history, 2, 2, 3, 4)] {
		lengths = append(lengths, shortestSwept+i*teamCount+team)
	}
	slices.Sort(lengths)
	batches := pick(&h.history, "1", "1", "1, 2", "2, 4", "1, 3, 6", "4")
	return fmt.Sprintf("seq_len: [%s], batch: [%s]", strings.Join(lists.Map(lengths, strconv.Itoa), ", "), batches)
}

func (h *runHistory) sweepNewSizes(team int) string {
	search := pick(&h.history, "", "", "certify: none", "checks: 0", "checks: 0, certify: none", "strategy: bisect")
	h.matrices[team] = toyfleet.Matrix{Name: fmt.Sprint("team-", team), Axes: h.drawAxes(team), Search: search}
	return h.submitFor(team, h.matrices[team])
}

func (h *runHistory) submitFor(team int, m toyfleet.Matrix) string {
	h.isSubmittingAgain = m.Remeasure && m.Again
	id := h.SubmitToy(m)
	h.isSubmittingAgain = false
	h.sweeps[team] = append(h.sweeps[team], id)
	h.afterSubmit(m, id)
	return fmt.Sprintf("%+v is submitted", m)
}

// remeasure changes the job, and measures a team's last matrix again.
func (h *runHistory) remeasure(team int) string {
	if h.matrices[team].Name == "" {
		return h.sweepNewSizes(team)
	}
	change := h.changeJob()
	m := h.matrices[team]
	m.Remeasure = true
	m.Again = h.choice.IntN(4) == 0
	return change + ", and " + h.submitFor(team, m)
}

func (h *runHistory) changeJob() string {
	job := h.Toy
	job.Spoil = nil
	job.Noise = nil
	job.Weights = pick(&h.history, job.Weights, 400*proto.MiB, 600*proto.MiB, 2000*proto.MiB)
	manner := pick(&h.history, "steady", "steady", "steady", "noisy", "noisy", "crashing", "short of room", "refused")
	switch manner {
	case "noisy":
		job.Noise = func() proto.Bytes { return proto.Bytes(h.Random.IntN(6)) * 60 * proto.MiB }
	case "crashing":
		job.Spoil = toyfleet.Crash
	case "short of room":
		job.Spoil = toyfleet.LackRoom
	case "refused":
		job.Spoil = toyfleet.RefuseOnce
	}
	return fmt.Sprintf("the job has %s of weights and is %s", job.Weights.InMiB(), manner)
}

// cancelAll cancels every sweep that is still running.
func (h *runHistory) cancelAll() string {
	for _, id := range slices.Concat(h.sweeps[:]...) {
		if _, err := h.Leader.Cancel(h.T.Context(), id); !errors.As(err, new(*coordinator.RefusedError)) {
			h.Must(err)
		}
	}
	return "all sweeps are cancelled"
}

// switchDriver upgrades the second GPU, or rolls it back. Sweeps that would wait for its old driver are cancelled.
func (h *runHistory) switchDriver() string {
	h.cancelAll()
	g := h.GPUs[1]
	if g.Driver == sim.Driver {
		g.Driver = toyfleet.NextDriver
		g.ContextOffset = 48 * proto.MiB
	} else {
		g.Driver = sim.Driver
		g.ContextOffset = 0
	}
	return "all sweeps are cancelled, and a GPU gets driver " + g.Driver
}

// removeSweeps removes all that a team has submitted.
func (h *runHistory) removeSweeps(team int) string {
	h.cancelAll()
	for _, id := range slices.Backward(h.sweeps[team]) {
		if h.Replica.View().Sweeps[id] != nil {
			_, err := h.Leader.Retract(h.T.Context(), coordinator.RetractRequest{Sweep: id, Remove: true})
			h.Must(err)
		}
	}
	h.afterRemoval()
	h.sweeps[team] = nil
	h.matrices[team] = toyfleet.Matrix{}
	return fmt.Sprintf("all sweeps are cancelled, and those of team %d are removed", team)
}
