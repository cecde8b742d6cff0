//go:build long

package histories

import (
	"fmt"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// changeJob edits the script on one, some or all hosts, or rolls it back. The edit may affect only one length, one
// GPU model or one group. A sweep may be under way meanwhile.
func (h *history) changeJob() string {
	text := ""
	if name := pick(h, "", "", "short", "long"); name != "" {
		h.sweepOne(name, true)
		h.Step()
		text = "while " + name + " runs, "
	}
	limit := pick(h, "", toyfleet.OnlyAt(64+h.choice.IntN(4)), toyfleet.OnlyAt(64+h.choice.IntN(4)),
		toyfleet.OnlyOn(toyfleet.SecondModel), toyfleet.OnlyWithMode)
	large := toyfleet.LargeScript + limit
	script := pick(h, toyfleet.SmallScript, large, large) + pick(h, "", "", "# tidied")
	online := h.Online()
	for _, at := range h.choice.Perm(len(online))[:pick(h, 1, 2, len(online), len(online))] {
		h.Install(script, online[at])
		text += string(online[at].ID) + " "
	}
	return text + "get " + script
}

func (h *history) submitJobMatrix(name string) {
	if name != "mode" {
		h.sweepOne(name, false)
		return
	}
	h.SubmitMatrix(name, "seq_len: 65, driver: installed, env: ["+toyfleet.ModeEnv+"]", "checks: 0", false)
}

// wantEveryCellCoveredOrNamed holds the quota of each swept cell against the script of each GPU.
func (h *history) wantEveryCellCoveredOrNamed() {
	adviser := h.FullAdviser()
	cells := append(toyfleet.AtLengths(64, 65, 66, 67), proto.Cell{SeqLen: 65, Env: map[string]string{"MODE": "eval"}})
	for _, cell := range cells {
		for _, cell.GPU = range []string{sim.GPU, toyfleet.SecondModel} {
			q := toyfleet.QuestionAbout(cell.SeqLen)
			q.GPU = cell.GPU
			q.Env = cell.Env
			a, err := adviser.Recommend(q)
			h.Must(err)
			h.wantEnoughForEach(cell, a)
		}
	}
}

func (h *history) wantEnoughForEach(cell proto.Cell, a answer.Recommendation) {
	for _, g := range h.GPUs {
		needs := h.needs
		if g.Job.IsLarge(cell) {
			needs = h.largeNeeds
		}
		need := needs[g.Odd.Torch][cell.SeqLen] + g.ContextOffset + g.Odd.Context
		isNamed := slices.ContainsFunc(a.NotCoveredGPUs, func(u proto.UncoveredGPU) bool { return u.Agent == g.ID })
		if g.Info().Stack.GPU == cell.GPU && a.Reserve < need && !isNamed {
			h.failf("%s needs %s of %s with %q, and gets %s", cell, need.InMiB(), g.ID, g.Job.Script, a.Reserve.InMiB())
		}
	}
}

// wantWarningsExplained fails if a fleet at rest names a host for its job, and has no finding about that.
func (h *history) wantWarningsExplained() {
	q := toyfleet.QuestionAbout(64)
	for _, q.GPU = range []string{sim.GPU, toyfleet.SecondModel} {
		a, err := h.FullAdviser().Recommend(q)
		h.Must(err)
		isChanged := func(u proto.UncoveredGPU) bool { return u.Reason == proto.UncoveredJobChanged }
		if slices.ContainsFunc(a.NotCoveredGPUs, isChanged) && jobstatus.Findings(h.JobStatuses()) == nil {
			h.failf("no finding explains %q; under way is %q",
				a.NotCovered(), jobstatus.ListActivities(h.JobStatuses()))
		}
	}
}

// playJobStep takes a step, and follows the fleet for a while or until it has come to rest.
func (h *history) playJobStep() {
	h.steps = append(h.steps, h.takeJobStep())
	for range 1 + h.choice.IntN(8) {
		h.Step()
		h.wantEveryCellCoveredOrNamed()
	}
	h.wantCoveredOrNamed()
	if pick(h, true, false, false) {
		h.steps = append(h.steps, "and before the fleet has come to rest,")
		return
	}
	h.RestLong()
	h.wantEveryCellCoveredOrNamed()
	h.wantCoveredOrNamed()
	h.wantWarningsExplained()
}

// takeJobStep does one random thing to a fleet whose agents watch their job, and says what.
func (h *history) takeJobStep() string {
	switch kind := pick(h, "job", "job", "job", "job", "submit", "submit", "policy", "gpus", "check", "leader"); kind {
	case "job":
		return h.changeJob()
	case "submit":
		name := pick(h, "short", "long", "mode")
		h.submitJobMatrix(name)
		return "submit " + name
	case "policy":
		h.Submit(false, toyfleet.WithPolicy)
		return kind
	case "gpus":
		return h.changeGPUs()
	case "check":
		h.StartCheck()
		return kind
	default:
		h.Elect()
		return kind
	}
}

// TestRandomJobHistories plays edits, rollbacks and hosts with different copies, among changes of the GPUs and of the
// leader. It asks about every cell while the fleet works, and when it has come to rest. Some steps follow each other
// before that.
// Each of -history.n stands for three histories.
func TestRandomJobHistories(t *testing.T) {
	t.Parallel()
	memory := toyfleet.NewCardMemory()
	needs := measureNeeds(t, memory, toyfleet.SmallScript)
	largeNeeds := measureNeeds(t, memory, toyfleet.LargeScript)
	count := 3 * *historyCount
	for seed := *firstHistory; seed < *firstHistory+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := newHistory(t, memory, seed)
			h.needs = needs
			h.largeNeeds = largeNeeds
			h.Install(toyfleet.SmallScript)
			h.sweepOne("short", false)
			h.sweepOne("long", false)
			h.submitJobMatrix("mode")
			if seed%3 > 0 {
				h.Submit(false, toyfleet.WithPolicy)
			}
			h.Settle()
			for range 10 {
				h.playJobStep()
			}
			h.wantAllCoveredOnceSubmitted()
		})
	}
}

// wantAllCoveredOnceSubmitted fails if following the warnings' advice leaves a host named for its job.
func (h *history) wantAllCoveredOnceSubmitted() {
	h.finishGPUs()
	h.sweepOne("short", false)
	h.RestLong()
	q := toyfleet.QuestionAbout(64)
	for _, q.GPU = range []string{h.GPUs[0].Info().Stack.GPU, toyfleet.SecondModel} {
		a, err := h.FullAdviser().Recommend(q)
		h.Must(err)
		for _, named := range a.NotCoveredGPUs {
			if named.Reason == proto.UncoveredJobChanged {
				h.failf("after the matrix was submitted again: %q", a.NotCovered())
			}
		}
	}
}
