//go:build long

package coordinator

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// changeJob edits the script on one, some or all hosts, or rolls it back. A sweep may be under way meanwhile.
func (h *history) changeJob() string {
	text := ""
	if name := pick(h, "", "", "short", "long"); name != "" {
		h.sweepOne(name, true)
		h.step()
		text = "while " + name + " runs, "
	}
	script := pick(h, smallScript, largeScript) + pick(h, "", "", "# tidied")
	online := h.online()
	for _, at := range h.choice.Perm(len(online))[:pick(h, 1, 2, len(online), len(online))] {
		h.install(script, online[at])
		text += string(online[at].id) + " "
	}
	return text + "get " + script
}

// takeJobStep does one random thing to a fleet whose agents watch their job, and says what.
func (h *history) takeJobStep() string {
	switch kind := pick(h, "job", "job", "job", "job", "submit", "submit", "policy", "gpus", "check", "leader"); kind {
	case "job":
		return h.changeJob()
	case "submit":
		name := pick(h, "short", "long")
		h.sweepOne(name, false)
		return "submit " + name
	case "policy":
		h.submit(false, withPolicy)
		return kind
	case "gpus":
		return h.changeGPUs()
	case "check":
		h.startCheck()
		return kind
	default:
		h.elect()
		return kind
	}
}

// TestRandomJobHistories plays edits, rollbacks and hosts with different copies, among changes of the GPUs and of the
// leader. It asks just after each step, and again when the fleet has come to rest.
// Each of -history.n stands for three histories.
func TestRandomJobHistories(t *testing.T) {
	t.Parallel()
	memory := newCardMemory()
	needs := measureNeeds(t, memory, smallScript)
	largeNeeds := measureNeeds(t, memory, largeScript)
	count := 3 * *historyCount
	for seed := *firstHistory; seed < *firstHistory+count; seed++ {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			h := newHistory(t, memory, seed)
			h.needs = needs
			h.largeNeeds = largeNeeds
			h.install(smallScript)
			h.sweepOne("short", false)
			h.sweepOne("long", false)
			h.settle()
			for range 10 {
				h.steps = append(h.steps, h.takeJobStep())
				h.step()
				h.wantCoveredOrNamed()
				h.restLong()
				h.wantCoveredOrNamed()
				h.wantUnmixed()
			}
			h.wantAllCoveredOnceSubmitted()
		})
	}
}

// wantAllCoveredOnceSubmitted fails if following the warnings' advice leaves a host named for its job.
func (h *history) wantAllCoveredOnceSubmitted() {
	h.finishGPUs()
	h.sweepOne("short", false)
	h.restLong()
	q := questionAbout(64)
	for _, q.GPU = range []string{h.gpus[0].info().Stack.GPU, secondModel} {
		a, err := h.fullAdviser().Recommend(q)
		h.must(err)
		for _, named := range a.NotCoveredGPUs {
			if named.Reason == proto.UncoveredJobChanged {
				h.failf("after the matrix was submitted again: %q", a.NotCovered)
			}
		}
	}
}
