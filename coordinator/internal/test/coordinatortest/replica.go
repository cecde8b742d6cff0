package coordinatortest

import (
	"bytes"
	"context"
	"errors"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// Replica is a registry over a real machine, committed at once. Lead and Fail are
// what tests play with.
type Replica struct {
	mu      sync.Mutex // guards all below
	machine *registry.Machine
	// Index is that of the last entry.
	Index   uint64
	began   time.Time     // of the log's time
	applied chan struct{} // closed at the next entry
	leading bool
	turned  chan struct{} // closed when leading changes
	// Fail is asked before each proposal (n counts from 1). An error that is
	// ErrUncertain commits all the same.
	Fail func(n int, cmd registry.Command) error
	// Proposals counts them.
	Proposals int
}

// NewReplica is one that leads and is empty.
func NewReplica() *Replica {
	return &Replica{machine: registry.New(), applied: make(chan struct{}), leading: true, turned: make(chan struct{}), began: time.Unix(0, 0)}
}

// From sets the log's time for entries to come.
func (r *Replica) From(began time.Time) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.began = began
}

// Failing sets Fail while others propose.
func (r *Replica) Failing(fail func(n int, cmd registry.Command) error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Fail = fail
}

// Propose commits a command, unless Fail says otherwise.
func (r *Replica) Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error) {
	if err := ctx.Err(); err != nil {
		return registry.Reply{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.leading {
		return registry.Reply{}, &registry.NotLeaderError{}
	}
	r.Proposals++
	var fault error
	if r.Fail != nil {
		if fault = r.Fail(r.Proposals, cmd); fault != nil && !errors.Is(fault, registry.ErrUncertain) {
			return registry.Reply{}, fault
		}
	}
	text, err := registry.EncodeCommand(cmd) // through the codec, as a log would
	if err != nil {
		return registry.Reply{}, err
	}
	if cmd, err = registry.DecodeCommand(text); err != nil {
		return registry.Reply{}, err
	}
	r.Index++
	reply := r.machine.Apply(r.Index, r.began.Add(time.Duration(r.Index)*time.Second), cmd)
	close(r.applied)
	r.applied = make(chan struct{})
	if fault != nil {
		return registry.Reply{}, fault
	}
	return reply, nil
}

// Restore puts a state in place of the present one, as a backup does.
func (r *Replica) Restore(v registry.View) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.Index += 10
	var text bytes.Buffer
	if err := v.Replacing(r.machine.View(), r.Index).WriteSnapshot(&text); err != nil {
		return err
	}
	if err := r.machine.Restore(&text); err != nil {
		return err
	}
	close(r.applied)
	r.applied = make(chan struct{})
	return nil
}

// View is the present state.
func (r *Replica) View() registry.View { return r.machine.View() }

// Changed returns a channel that is closed once the index is above after.
func (r *Replica) Changed(after uint64) <-chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.Index > after {
		c := make(chan struct{})
		close(c)
		return c
	}
	return r.applied
}

// Leadership is what Lead said last.
func (r *Replica) Leadership() (bool, <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.leading, r.turned
}

// Lead says whether this node leads.
func (r *Replica) Lead(leading bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading != leading {
		r.leading = leading
		close(r.turned)
		r.turned = make(chan struct{})
	}
}

// Wipe makes the state that of a registry that nobody has written to.
func (r *Replica) Wipe() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.machine = registry.New()
}
