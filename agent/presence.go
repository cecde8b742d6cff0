package agent

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
)

// presence is what the agent says of itself at any moment.
type presence struct {
	wake  chan struct{} // capacity 1, no data: the info is the truth
	first chan struct{} // closed at the first announcement

	mu       sync.Mutex // guards the rest
	info     proto.AgentInfo
	draining bool
	// isDismissed says that an operator has asked for the drain, so nobody need miss the agent.
	isDismissed bool
	// gpuBusy says who else uses the GPU, while the agent waits for that to end.
	gpuBusy stop
}

// set replaces everything but what is known of the jobs' files.
func (p *presence) set(info proto.AgentInfo) {
	p.change(func(i *proto.AgentInfo) {
		info.Jobs = i.Jobs
		info.Looked = i.Looked
		*i = info
	})
}

// stop is why an agent takes no work. It is the zero value for one that does.
type stop struct {
	reason  string
	cause   proto.StopCause
	failure proto.Failure
}

// serviceError is an error of the trace store or the queue, which is no fault of the agent's.
type serviceError struct {
	error
	cause proto.StopCause
}

func (e serviceError) Unwrap() error { return e.error }

func stopFor(err error) stop {
	if service, ok := errors.AsType[serviceError](err); ok {
		return stop{reason: err.Error(), cause: service.cause, failure: failure.Of(err)}
	}
	return stop{reason: err.Error(), cause: proto.StopFault}
}

func (s stop) writeTo(info *proto.AgentInfo) {
	info.Reason = s.reason
	info.Cause = s.cause
	info.Failure = s.failure
}

// state changes what the agent is doing.
func (p *presence) state(s proto.AgentState, why stop, task proto.TaskID) {
	p.change(func(i *proto.AgentInfo) {
		i.State = s
		i.Task = task
		why.writeTo(i)
	})
}

func (p *presence) change(f func(*proto.AgentInfo)) {
	p.mu.Lock()
	f(&p.info)
	p.mu.Unlock()
	select {
	case p.wake <- struct{}{}:
	default:
	}
}

// drain lets every state from now on be that of draining.
func (p *presence) drain() { p.change(func(*proto.AgentInfo) { p.draining = true }) }

func (p *presence) dismiss() { p.change(func(*proto.AgentInfo) { p.isDismissed = true }) }

// waitForGPU makes an agent without a task announce that it waits, until the reason is "". A
// reason that only changes goes out with the next renewal: it has an amount, which may change often.
func (p *presence) waitForGPU(why stop) {
	p.mu.Lock()
	toggled := (p.gpuBusy.reason == "") != (why.reason == "")
	p.gpuBusy = why
	p.mu.Unlock()
	if toggled {
		p.change(func(*proto.AgentInfo) {})
	}
}

func (p *presence) now() proto.AgentInfo {
	p.mu.Lock()
	defer p.mu.Unlock()
	info := p.info
	if p.gpuBusy.reason != "" && (info.State == proto.AgentIdle || info.State == proto.AgentWaiting) {
		info.State = proto.AgentWaiting
		p.gpuBusy.writeTo(&info)
	}
	if p.draining {
		info.State = proto.AgentDraining
	}
	info.MeantToRun = info.MeantToRun && !p.isDismissed
	return info
}

// announce keeps the announcement alive until ctx ends, then takes it back. It
// alone speaks for the agent, so that no old word can follow a newer one: when
// the card is another one, the old card's announcement is taken back here too.
func (a *Agent) announce(ctx context.Context) {
	var known proto.AgentID // what may be announced now
	ready := sync.OnceFunc(func() { close(a.self.first) })
	for {
		info := a.self.now()
		if known != "" && known != info.ID {
			a.retire(ctx, known)
		}
		known = info.ID
		info.SeenUnixMS = time.Now().UnixMilli()
		err := a.deps.Queue.Announce(ctx, info, a.cfg.Presence)
		switch {
		case err == nil:
			ready()
		case ctx.Err() == nil:
			a.log.Warn("announcement failed", "error", err)
		}
		select {
		case <-ctx.Done():
			a.announceDismissal(ctx, info)
			a.retire(ctx, known)
			return
		case <-a.self.wake:
		case <-time.After(a.renewAfter()):
		}
	}
}

// announceDismissal makes up for a drain that was over before it was announced. The sign-off repeats the last
// announcement, which must not say that the agent is meant to run.
func (a *Agent) announceDismissal(ctx context.Context, last proto.AgentInfo) {
	if !last.MeantToRun || a.self.now().MeantToRun {
		return
	}
	last.MeantToRun = false
	last.State = proto.AgentDraining
	// Detached: the agent is ending.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handBackTimeout)
	defer cancel()
	if err := a.deps.Queue.Announce(ctx, last, a.cfg.Presence); err != nil {
		a.log.Warn("announcement failed", "error", err)
	}
}

// renewAfter returns up to a third of the time for which an announcement holds. It varies, so that a coordinator
// which reads the announcements at a fixed pace sees both of two agents that have one id.
func (a *Agent) renewAfter() time.Duration {
	longest := max(a.cfg.Presence/3, time.Millisecond)
	return longest - rand.N(longest/3)
}

func (a *Agent) retire(ctx context.Context, id proto.AgentID) {
	// Detached: the announcement must go although the agent ends.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), handBackTimeout)
	defer cancel()
	if err := a.deps.Queue.Retire(ctx, id); err != nil {
		a.log.Warn("cannot sign off, the agent stays listed until its entry expires", "agent", id, "error", err)
	}
}
