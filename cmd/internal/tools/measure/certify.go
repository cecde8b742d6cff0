package measure

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// maxCaps is how many recommended caps are tried before Certify gives up.
const maxCaps = 5

// Certificate is what runs under caps have shown.
type Certificate struct {
	// Holds reports whether the job passed at the boundary and ran out of memory one
	// step below. Why says what happened instead.
	Holds bool   `json:"holds"`
	Why   string `json:"why,omitempty"`
	// PassedCap is the recommended cap, under which the last run passed; 0 if none did.
	PassedCap proto.Bytes `json:"passed_cap_bytes,omitempty"`
	Runs      []Trial     `json:"runs"`
}

// Certify runs the job at its boundary, one step below, and under the recommended cap.
// After a miss it records the job again or raises the cap, and tries anew. Once it has run
// the job, the measurement has a cap that passed or no cap at all, also after an error.
func (m *Measurement) Certify(ctx context.Context) error {
	c := &Certificate{Runs: []Trial{}}
	m.Certified = c
	switch {
	case m.Interrupted:
		c.Why = "an interrupted job is not run again"
	case m.Outcome != Passed:
		c.Why = "the recorded run did not pass: " + cmp.Or(m.Error, "it had an out-of-memory error")
	case !m.HasCap():
		c.Why = "the recording shows no cap to try"
	}
	if c.Why != "" {
		return nil
	}
	err := m.verifyBoundary(ctx)
	if err == nil {
		err = m.verifyCap(ctx)
	}
	if err != nil {
		c.Holds, c.Why = false, err.Error()
	}
	if c.PassedCap == 0 {
		for i := range m.Needs {
			m.Needs[i].recorded.Boundary = proto.Boundary{}
			m.Needs[i].recommend()
		}
	}
	return err
}

// verifyBoundary tries both sides of the boundary. One miss may be explained by a new
// recording, whose boundary is then tried instead.
func (m *Measurement) verifyBoundary(ctx context.Context) error {
	c := m.Certified
	if m.Needs[0].Result.ColdCompile {
		if _, err := m.recordAgain(ctx, "now that torch.compile's cache is warm"); err != nil {
			return err
		}
	}
	for retried := false; ; retried = true {
		switch result := &m.Needs[0].Result; {
		case m.Needs[0].Run.Unexplained() && result.Bounds.AtMost != nil:
			return m.bisectBoundary(ctx)
		case !result.Exact():
			c.Why = "the recording does not show the exact boundary"
			return nil
		case result.Spread != nil:
			c.Why = "the boundary depends on the order of the job's steps"
			return nil
		}
		at, err := m.try(ctx, m.Needs[0].Result.Least())
		if err != nil {
			return err
		}
		if at.Outcome == Passed {
			return m.tryBelow(ctx, at)
		}
		if c.Why = "the job " + at.String(); retried || at.Outcome == Failed {
			return nil
		}
		if larger, err := m.recordAgain(ctx, "because it "+at.String()); !larger || err != nil {
			return err
		}
	}
}

func (m *Measurement) tryBelow(ctx context.Context, at Trial) error {
	c, first := m.Certified, &m.Needs[0]
	below, err := m.try(ctx, max(1, at.Quota-proto.DefaultStep)) // 0 would be no cap
	switch {
	case err != nil:
	case below.Outcome.LackedMemory():
		c.Holds, c.Why, first.recorded.Probed = true, "", true
		first.recommend()
	case below.Outcome == Passed:
		c.Why = fmt.Sprintf("the job also %s, so it needs less when memory is short", below)
	default:
		c.Why = "the job " + below.String()
	}
	return err
}

// verifyCap runs the job under the recommended cap, and raises that until a run passes.
func (m *Measurement) verifyCap(ctx context.Context) error {
	c := m.Certified
	for misses := 0; ; misses++ {
		t, err := m.try(ctx, m.Needs[0].AllocatorCap)
		if err != nil {
			return err
		}
		if t.Outcome == Passed {
			c.PassedCap = t.Quota
			if n := &m.Needs[0]; len(m.Needs) == 1 && n.recorded.Outside != nil { // under a cap, libraries may load other kernels
				n.recorded.Outside = new(max(*n.recorded.Outside, t.outside))
				n.recommend()
			}
			return nil
		}
		c.Holds, c.Why = false, "the job "+t.String()
		if t.Outcome == Failed || misses == maxCaps-1 || t.Quota >= m.Needs[0].recorded.CardTotal {
			return nil
		}
		if len(c.Runs) == 1 || misses == 1 { // the boundary was not tried, or raising did not help
			if _, err := m.recordAgain(ctx, "because it "+t.String()); err != nil {
				return err
			}
		}
		m.addNotes("the job's runs differ from each other, so a later one may need more than those that were tried")
		m.Needs[0].raiseAbove(t, misses)
	}
}

// raiseAbove makes room for the request that a run was refused, and for at least 5 % more
// after the first miss, 10 % after the second, and so on.
func (n *Need) raiseAbove(t Trial, misses int) {
	enough := min(t.Quota+max(t.refused, sizing.FailedRun.ShareOf(t.Quota)<<misses), n.recorded.CardTotal)
	n.recorded.Boundary, n.recorded.Probed = proto.Boundary{Boundary: max(enough, n.recorded.Boundary.Boundary)}, false
	n.recommend()
}

// recordAgain records the job once more without a cap. If that run needs more, it replaces
// the first one, in the files too.
func (m *Measurement) recordAgain(ctx context.Context, why string) (larger bool, err error) {
	m.job.reportProgress("recording the job again, " + why)
	r, err := m.job.watchAgain(ctx, recorder.Order{Stacks: !m.options.NoStacks}, m.timeout())
	defer os.RemoveAll(r.folder)
	if err != nil {
		return false, err
	}
	again := &Measurement{source: m.source}
	if again.analyze(ctx, r) != nil || again.Outcome != Passed || !again.HasCap() {
		return false, nil // the runs under caps will tell
	}
	old, now := m.Needs[0], again.Needs[0]
	if larger = now.recorded.Boundary.Boundary > old.recorded.Boundary.Boundary; larger {
		m.Needs, err = again.Needs, again.save()
		m.addNotes(again.Notes...)
	}
	first := &m.Needs[0]
	if old.recorded.Outside != nil && now.recorded.Outside != nil {
		first.recorded.Outside = new(max(*old.recorded.Outside, *now.recorded.Outside))
	}
	if old.Result.ColdCompile {
		first.Result.Warnings = slices.DeleteFunc(first.Result.Warnings, func(w string) bool {
			return w == recording.ColdCompileWarning
		})
		m.addNotes(fmt.Sprintf("the boundary was %s while torch.compile compiled, and %s in the next run; the cap covers both", old.Result.Least(), now.Result.Least()))
	} else if larger {
		m.addNotes(fmt.Sprintf("two recordings differ, with boundaries of %s and %s; the cap covers both", old.Result.Least(), now.Result.Least()))
	}
	first.recommend()
	return larger, err
}

func (m *Measurement) timeout() time.Duration {
	return time.Duration(3*m.Seconds)*time.Second + time.Minute
}

// try runs the job under a cap and adds the run to the certificate.
func (m *Measurement) try(ctx context.Context, limit proto.Bytes) (Trial, error) {
	order := recorder.Order{Quota: int64(limit)}
	if !slices.ContainsFunc(m.Needs, func(n Need) bool { return n.PID != m.Needs[0].PID }) { // else each would get a context on every GPU
		order.Devices = lists.Map(m.Needs, func(n Need) int { return n.Device })
	}
	t, err := m.job.try(ctx, order, m.timeout())
	if err == nil {
		m.Certified.Runs = append(m.Certified.Runs, t)
	}
	return t, err
}
