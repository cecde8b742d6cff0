//go:build long

package histories

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The histories sweep 64, 68 and 72, and their jobs report at these lengths.
const shortestReported, longestReported = 62, 74

const reportedLengths = "seq_len: [64, 68, 72], driver: installed"

// reportHistory is a fleet whose jobs report, truly and falsely.
type reportHistory struct {
	history
	// large is the length at which the script is large.
	large int
}

func newReportHistory(t *testing.T, memory *toyfleet.CardMemory, seed uint64) *reportHistory {
	h := &reportHistory{}
	h.Rig = toyfleet.NewRig(t, memory, toyfleet.SameDriver(2)...)
	h.choice = rand.New(rand.NewPCG(seed, 89))
	return h
}

// begin sweeps the job under a policy.
func (h *reportHistory) begin() {
	h.large = h.pickLength()
	h.Install(toyfleet.LargeScript + toyfleet.OnlyAt(h.large))
	h.SubmitPolicy(reportedLengths, toyfleet.Uncertified)
	h.Settle()
}

func (h *reportHistory) pickLength() int {
	return shortestReported + h.choice.IntN(longestReported-shortestReported+1)
}

// report says that a job of some length hit its cap. One beyond the sweep had the cap of the longest length.
func (h *reportHistory) report(length int) {
	report := h.ReportAt(min(length, 72), jobreport.OutOfMemory)
	report.Question.SeqLen = length
	report.Host = pick(&h.history, h.GPUs...).Info().Host
	h.Send(report)
}

// edit moves the script's large length, and makes its peak vary or not.
func (h *reportHistory) edit() string {
	h.large = pick(&h.history, h.large, h.pickLength())
	isNoisy := pick(&h.history, false, true)
	h.Install(fmt.Sprint(toyfleet.LargeScript, toyfleet.OnlyAt(h.large), "# edit ", len(h.steps)))
	for _, g := range h.GPUs {
		g.Job.Noise = nil
		if isNoisy {
			g.Job.Noise = func() proto.Bytes { return proto.Bytes(h.Random.IntN(20)) * 30 * proto.MiB }
		}
	}
	return fmt.Sprintf("an edit, large at %d, noisy: %v", h.large, isNoisy)
}

// editAndCancel cancels the spot check of an edit after its first runs, unless those have decided it.
func (h *reportHistory) editAndCancel() string {
	edit := h.edit()
	for range 3 {
		h.Step()
	}
	for _, check := range h.Replica.View().Jobs.ListSpotChecks((*registry.SpotCheck).IsRunning) {
		_, err := h.Leader.Cancel(h.T.Context(), check.Sweep)
		h.Must(err)
	}
	return edit + "; its spot check is cancelled"
}

// takeStep does one random thing, and says what.
func (h *reportHistory) takeStep() string {
	kinds := []string{
		"true", "true", "any", "any", "many", "edit", "edit", "cancel", "submit", "weights", "day", "leader",
	}
	switch pick(&h.history, kinds...) {
	case "cancel":
		return h.editAndCancel()
	case "submit":
		h.SubmitPolicy(reportedLengths, toyfleet.Uncertified)
		return "the matrix is submitted again"
	case "true":
		h.report(h.large)
		return fmt.Sprint("a report at the large length ", h.large)
	case "any":
		length := h.pickLength()
		h.report(length)
		return fmt.Sprint("a report at ", length)
	case "many":
		for range 5 {
			h.report(h.pickLength())
		}
		return "five reports, which spend the day's runs"
	case "edit":
		return h.edit()
	case "weights":
		for _, g := range h.GPUs {
			g.Job.Heavy = true
		}
		return "larger weights"
	case "day":
		h.Wait(25 * time.Hour)
		return "a day passes"
	}
	h.Elect()
	return "another leader"
}

// follow lets the fleet work for some steps, or until it is at rest, and holds its answers against its runs after each.
func (h *reportHistory) follow() {
	quiet := 0
	for steps := pick(&h.history, 3, 8, 200, 200); steps > 0 && quiet < 8; steps-- {
		quiet++
		if h.Step() {
			quiet = 0
		} else if quiet < 8 {
			continue
		}
		if err := h.FindAnswerBelowRun(); err != nil {
			h.failf("%v", err)
		}
	}
}

func TestRandomReportHistories(t *testing.T) { playReportHistories(t, *firstHistory, 2**historyCount) }

// playReportHistories plays reports at any size among edits, noisy jobs, spent limits and passing days. After no step
// may a quota or a formula lie below a run of the job as it is now.
func playReportHistories(t *testing.T, first, count uint64) {
	t.Parallel()
	memory := toyfleet.NewCardMemory()
	for seed := first; seed < first+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := newReportHistory(t, memory, seed)
			h.begin()
			for range 8 {
				h.steps = append(h.steps, h.takeStep())
				h.follow()
			}
		})
	}
}

// In this history, a spot check ends just as a rollout policy begins to measure its cells again.
func TestASpotChecksHighRunOutlastsARemeasure(t *testing.T) { playReportHistories(t, 42, 1) }
