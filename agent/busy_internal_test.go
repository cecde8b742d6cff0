package agent

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// watchedGPU feeds an occupancy with looks at the real interval.
type watchedGPU struct {
	*testing.T
	occupancy
	now time.Time
}

func newWatchedGPU(t *testing.T) *watchedGPU {
	return &watchedGPU{T: t, occupancy: occupancy{resumeAfter: DefaultResumeAfter}, now: time.Unix(1e9, 0)}
}

// show lets the GPU look like this for a while, and returns the last reason.
func (g *watchedGPU) show(others probe.Others, d time.Duration) (reason string) {
	for end := g.now.Add(d); g.now.Before(end); g.now = g.now.Add(lookInterval) {
		reason = g.observe(g.now, others, nil)
	}
	return reason
}

func jobOf(mib proto.Bytes) probe.Others {
	return probe.Others{Jobs: []probe.Job{{Process: probe.Process{PID: 42, Used: new(mib * proto.MiB)}, Name: "python"}}}
}

func desktopOf(mib proto.Bytes) probe.Others  { return probe.Others{Desktop: mib * proto.MiB} }
func unlistedOf(mib proto.Bytes) probe.Others { return probe.Others{Unlisted: mib * proto.MiB} }

func TestWhenAGPUIsBusy(t *testing.T) {
	const soon, quiet = 500 * time.Millisecond, "work resumes after 30s"
	type step struct {
		others probe.Others
		lasts  time.Duration
		reason string // at its end
	}
	empty := step{unlistedOf(4), lookInterval, ""}
	for name, steps := range map[string][]step{
		"a small job":            {empty, {jobOf(90), soon, `process 42 ("python") holds 90`}, {jobOf(90), time.Hour, "process 42"}},
		"a job from before":      {{jobOf(300), lookInterval, "process 42"}, {empty.others, 29 * time.Second, quiet}, {empty.others, 2 * time.Second, ""}},
		"a job of unknown size":  {{probe.Others{Jobs: make([]probe.Job, 2)}, soon, "uses the GPU, and is one of 2"}},
		"a gap between two jobs": {empty, {jobOf(900), soon, "process"}, {empty.others, 20 * time.Second, quiet}, {jobOf(900), soon, "process"}, {empty.others, 20 * time.Second, quiet}},
		"one wrong look":         {empty, {unlistedOf(9000), lookInterval, ""}, empty, {unlistedOf(9000), 3 * lookInterval, ""}, empty},
		"a desktop":              {{desktopOf(1500), 6 * time.Second, ""}, {desktopOf(1600), time.Minute, ""}, {desktopOf(1450), time.Minute, ""}},
		"a large desktop":        {{desktopOf(2311), 6 * time.Second, ""}},
		"a login":                {empty, {desktopOf(600), soon, "graphics programs hold 600"}, {desktopOf(600), 36 * time.Second, ""}},
		"a game":                 {{desktopOf(400), 6 * time.Second, ""}, {desktopOf(5000), time.Hour, "graphics"}},
		"a small renderer":       {{probe.Others{Desktop: 900 * proto.MiB, Utilization: 95}, time.Hour, "graphics"}},
		"an unlisted desktop":    {{unlistedOf(400), 6 * time.Second, ""}, {unlistedOf(900), soon, "does not list hold 900"}, {unlistedOf(400), 31 * time.Second, ""}},
		"an unlisted large job":  {{unlistedOf(1100), time.Hour, "does not list"}},
		"an unlisted small job":  {empty, {unlistedOf(500), 4 * time.Minute, "does not list"}, {unlistedOf(500), 2 * time.Minute, ""}},
		"one that computes":      {{probe.Others{Unlisted: 500 * proto.MiB, Utilization: 95}, time.Hour, "does not list"}},
		"one that grows":         {{unlistedOf(300), 3 * time.Second, "300"}, {unlistedOf(500), 3 * time.Second, "500"}, {unlistedOf(700), 3 * time.Second, "700"}},
		"one that creeps":        {{unlistedOf(300), 6 * time.Second, ""}, {unlistedOf(400), time.Minute, ""}, {unlistedOf(500), soon, "500"}},
		"a job after a logout":   {{unlistedOf(800), 6 * time.Second, ""}, {empty.others, 6 * time.Second, ""}, {unlistedOf(600), soon, "600"}},
		"our own utilization":    {{unlistedOf(400), 6 * time.Second, ""}, {probe.Others{Unlisted: 400 * proto.MiB, Utilization: 100}, time.Second, ""}},
	} {
		t.Run(name, func(t *testing.T) {
			g := newWatchedGPU(t)
			for i, s := range steps {
				if got := g.show(s.others, s.lasts); !strings.Contains(got, s.reason) || (got == "") != (s.reason == "") {
					t.Fatalf("after step %d the reason is %q, want %q", i, got, s.reason)
				}
			}
		})
	}
}

func TestAGPUThatCannotBeReadIsBusy(t *testing.T) {
	g := newWatchedGPU(t)
	if got := g.observe(g.now, probe.Others{}, errors.New("the card is lost")); !strings.Contains(got, "cannot tell whether the GPU is idle: the card is lost") {
		t.Error(got)
	}
}

// TestAgentDoesNotYieldToItselfForEver plays runs that look like another process.
func TestAgentDoesNotYieldToItselfForEver(t *testing.T) {
	for name, c := range map[string]struct {
		run    probe.Others
		yields int
	}{"unlisted": {unlistedOf(900), alarmsToAllow}, "under another id": {jobOf(9000), alarmsToDistrust}} {
		t.Run(name, func(t *testing.T) {
			g, yields := newWatchedGPU(t), 0
			c.run.DuringRun = true
			for ; g.show(probe.Others{}, time.Minute) == "" && g.show(c.run, time.Second) != "" && yields < 100; yields++ {
			}
			if yields != c.yields || g.show(c.run, time.Hour) != "" {
				t.Errorf("it yielded %d times, want %d", yields, c.yields)
			}
			if g.show(probe.Others{Unlisted: 4 * proto.GiB, DuringRun: true}, time.Second) == "" {
				t.Error("it does not yield to a large process any more")
			}
			g.alarms.runFinished(g.now)
			if g.show(probe.Others{}, time.Minute); g.show(c.run, time.Second) == "" {
				t.Error("the allowance never ends")
			}
		})
	}
}

func TestRealNeighboursEarnNoAllowance(t *testing.T) {
	g := newWatchedGPU(t)
	for i := range 10 {
		g.show(probe.Others{}, time.Minute)
		if g.show(probe.Others{Unlisted: 600 * proto.MiB, DuringRun: true}, time.Second) == "" {
			t.Fatalf("it does not yield to neighbour %d", i)
		}
		g.show(unlistedOf(600), 2*time.Second)
	}
}
