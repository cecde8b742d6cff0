package agent

import (
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/desktop"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// steadyMargin is how far steady use may move. A CUDA context takes more on any card with
	// room for a model, and a process is charged some MiB less than it adds to the card.
	steadyMargin = 128 * proto.MiB
	// settleTime is how long use must be steady to be taken for a desktop's. Unlisted memory
	// that has appeared while the agent watched is more likely a job's, and needs unlistedSettleTime.
	settleTime         = 5 * time.Second
	unlistedSettleTime = 5 * time.Minute
	// looksToYield is how many looks in a row must find another process. NVML reads used memory
	// and processes one after the other, so a single look can be wrong.
	looksToYield = 4
)

// steadyUse follows one kind of background memory, and learns its usual level.
type steadyUse struct {
	usual proto.Bytes
	known bool
	// Use has been within steadyMargin of recent since this time.
	recent proto.Bytes
	since  time.Time
}

// excess takes a reading and returns by how much it is above the usual level, or 0 within
// steadyMargin. A higher level, up to limit, becomes the usual one once it has lasted for riseTime.
func (s *steadyUse) excess(now time.Time, used, limit proto.Bytes, riseTime time.Duration) proto.Bytes {
	if s.since.IsZero() || max(used-s.recent, s.recent-used) > steadyMargin {
		s.recent, s.since = used, now
	}
	if !s.known || s.recent < s.usual {
		riseTime = settleTime
	}
	if s.recent <= limit && now.Sub(s.since) >= riseTime || !s.known && used <= steadyMargin {
		s.usual, s.known = s.recent, true
	}
	if used <= s.usual+steadyMargin {
		return 0
	}
	return used - s.usual
}

// occupancy decides from a series of looks at the GPU whether it is idle. It starts as not idle.
type occupancy struct {
	resumeAfter       time.Duration
	desktop, unlisted steadyUse
	alarms            falseAlarms
	idle              bool
	// suspicious counts the looks in a row that found another process on an idle GPU.
	suspicious int
	// resumeAt is when the GPU has been quiet for long enough.
	resumeAt time.Time
}

// observe takes a look, or the error that prevented it, and returns why the agent must wait,
// or "" if it may work.
func (o *occupancy) observe(now time.Time, others probe.Others, err error) string {
	var user string
	var unlisted proto.Bytes
	if err != nil {
		user = "cannot tell whether the GPU is idle: " + err.Error()
	} else {
		user, unlisted = o.findUser(now, others)
		o.alarms.observe(now, others.DuringRun, user != "")
	}
	if user == "" {
		o.suspicious = 0
		if o.idle = o.idle || !now.Before(o.resumeAt); o.idle {
			return ""
		}
		return fmt.Sprintf("another process has just used the GPU: work resumes after %v without one", o.resumeAfter)
	}
	if o.idle {
		if o.suspicious++; o.suspicious < looksToYield {
			return ""
		}
		if others.DuringRun {
			o.alarms.raise(unlisted)
		}
	}
	// A desktop that was there at the start only needs time to prove steady.
	small := others.Desktop <= desktop.MaxListed && others.Unlisted <= desktop.MaxUnlisted
	mayBeDesktop := len(others.Jobs) == 0 && small && others.Utilization < desktop.BusyUtilization
	if o.idle || !o.resumeAt.IsZero() || !mayBeDesktop {
		o.resumeAt = now.Add(o.resumeAfter)
	}
	o.idle, o.suspicious = false, 0
	return user
}

// findUser says who keeps the GPU busy, "" for nobody, and how much more unlisted memory there is than usual.
func (o *occupancy) findUser(now time.Time, others probe.Others) (user string, unlisted proto.Bytes) {
	graphics := o.desktop.excess(now, others.Desktop, desktop.MaxListed, settleTime)
	limit := desktop.MaxUnlisted
	if others.DuringRun {
		limit = 0 // the memory may be the run's own, and must not become the usual level
	}
	unlisted = o.unlisted.excess(now, others.Unlisted, limit, unlistedSettleTime)
	if others.DuringRun && unlisted <= o.alarms.allowance {
		unlisted = 0
	}
	// While the agent works, the utilization is its own.
	computing := !o.idle && others.Utilization >= desktop.BusyUtilization
	switch {
	case len(others.Jobs) > 0 && !(others.DuringRun && o.alarms.distrustsIDs()):
		return probe.DescribeJobs(others.Jobs), unlisted
	case unlisted > 0 || computing && others.Unlisted >= others.Desktop:
		return fmt.Sprintf("processes that the driver does not list hold %s of the GPU", others.Unlisted.InUnits()), unlisted
	case graphics > 0 || computing:
		return fmt.Sprintf("graphics programs hold %s of the GPU", others.Desktop.InUnits()), 0
	}
	return "", 0
}

const (
	// verifyTime is how long the memory of a killed run may take to become free.
	verifyTime = time.Second
	// A neighbour can vanish by chance too, so one false alarm changes nothing. Listed processes
	// are seldom misjudged, and need more.
	alarmsToAllow    = 2
	alarmsToDistrust = 5
	// allowanceLifetime is how long an allowance lasts at least. A run that ends by itself after that removes it.
	allowanceLifetime = time.Hour
)

// falseAlarms keeps an agent from yielding to its own runs for ever. An alarm was false if the
// other process is gone as soon as the run is. After some of those in a row, runs may have
// twice the unlisted memory that caused the last one.
type falseAlarms struct {
	inARow    int
	allowance proto.Bytes
	allowedAt time.Time
	// pending says that the last alarm has yet to be verified, by the deadline, which is set when its run is gone.
	pending  bool
	deadline time.Time
	unlisted proto.Bytes
}

func (f *falseAlarms) raise(unlisted proto.Bytes) {
	f.pending, f.deadline, f.unlisted = true, time.Time{}, unlisted
}

func (f *falseAlarms) observe(now time.Time, duringRun, busy bool) {
	if !f.pending || duringRun {
		return
	}
	if f.deadline.IsZero() {
		f.deadline = now.Add(verifyTime)
	}
	switch {
	case !busy:
		f.pending = false
		f.inARow++
		if f.inARow >= alarmsToAllow {
			f.allowance, f.allowedAt = max(f.allowance, 2*f.unlisted), now
		}
	case now.After(f.deadline):
		f.pending, f.inARow = false, 0
	}
}

func (f *falseAlarms) distrustsIDs() bool { return f.inARow >= alarmsToDistrust }

// runFinished notes a run that ended by itself.
func (f *falseAlarms) runFinished(now time.Time) {
	f.inARow = 0
	if now.Sub(f.allowedAt) > allowanceLifetime {
		f.allowance = 0
	}
}
