package toyfleet

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The coordinator waits so long for an agent: to get a version of a job, and to take a check.
const (
	abandonsAfter = 30 * time.Second
	checksWaitFor = time.Minute
)

// Rig is the real coordinator with simulated cards, on one goroutine and with a clock of its own.
// It is also their queue.
type Rig struct {
	T       testing.TB
	Replica *coordinatortest.Replica
	config  coordinator.Config
	Leader  *coordinator.Coordinator
	Term    *coordinator.Term
	Now     time.Time
	Random  *rand.Rand
	// Noise is the most by which a run's context is larger than the card's.
	Noise    proto.Bytes
	Memory   *CardMemory
	GPUs     []*GPU
	Tasks    []proto.Task
	Departed []proto.AgentInfo
	catchUp  *catchUpTracker
	// isStoreLost makes the trace store list no object.
	isStoreLost bool
	// Toy runs the cells of Workload.
	Toy *Job
	// ErrorLog has the errors that the leaders have logged.
	ErrorLog strings.Builder
	// AfterCommand, if set, sees each command of the coordinator with the registry before it.
	AfterCommand func(command registry.Command, before registry.View)
}

// watchedReplica calls its rig's AfterCommand.
type watchedReplica struct {
	*coordinatortest.Replica
	rig *Rig
}

func (w watchedReplica) Propose(ctx context.Context, command registry.Command) (registry.Reply, error) {
	before := w.View()
	reply, err := w.Replica.Propose(ctx, command)
	if w.rig.AfterCommand != nil {
		w.rig.AfterCommand(command, before)
	}
	return reply, err
}

func NewRig(t testing.TB, memory *CardMemory, drivers ...string) *Rig {
	r := &Rig{
		T:       t,
		Replica: coordinatortest.NewReplica(),
		Now:     time.Unix(1_800_000_000, 0),
		Random:  rand.New(rand.NewPCG(1, 1)),
		Memory:  memory,
	}
	for _, driver := range drivers {
		r.Add(driver)
	}
	r.Elect()
	return r
}

// Elect replaces the leader by one that remembers nothing.
func (r *Rig) Elect() {
	var err error
	now := func() time.Time { return r.Now }
	log := slog.New(slog.NewTextHandler(&r.ErrorLog, &slog.HandlerOptions{Level: slog.LevelError}))
	deps := coordinator.Deps{Registry: watchedReplica{r.Replica, r}, Queue: r, Traces: r.Memory, Now: now, Log: log}
	deps.Garbage = listedStore{rig: r}
	r.config.ReplayWorkers = 2 // the order of the leader's jobs, and so a seed's history, depends on it
	r.Leader, err = coordinator.New(r.config, deps)
	r.Must(err)
	r.Term = r.Leader.NewTerm(func(work func()) { work() })
	r.catchUp = &catchUpTracker{}
}

func (r *Rig) Must(err error) {
	r.T.Helper()
	if err != nil {
		r.T.Fatal(err)
	}
}

// Propose commits a command as a coordinator does, where no method of the leader would.
func (r *Rig) Propose(command registry.Command) error {
	command, err := r.Replica.View().Prepare(command)
	if err != nil {
		return err
	}
	_, err = watchedReplica{r.Replica, r}.Propose(r.T.Context(), command)
	return err
}

// Wait moves the clock, and the log's with it.
func (r *Rig) Wait(d time.Duration) {
	r.Now = r.Now.Add(d)
	r.Replica.From(r.Now.Add(-time.Duration(r.Replica.Index) * time.Second))
}

// Step is five seconds: an audit, and at most one run on each GPU. It reports whether anything happened.
func (r *Rig) Step() bool {
	r.T.Helper()
	began := r.Replica.Index
	ran := false
	r.Wait(5 * time.Second)
	var before uint64
	for audit := true; audit || before != r.Replica.Index; audit = false {
		before = r.Replica.Index
		_, err := r.Term.Round(r.T.Context(), audit)
		r.Must(err)
	}
	r.Must(r.Term.FollowJobReports(r.T.Context()))
	for _, g := range r.inPullOrder() {
		if task, ok := r.pull(g); ok {
			result := g.Job.addManifest(task, r.addNoise(g, r.run(g, task)))
			r.Must(r.Term.TakeResult(r.T.Context(), result))
			ran = true
		}
	}
	return ran || r.Replica.Index != began
}

// mostStepsToRest must allow one GPU to run the oracle's largest matrices, with all their check runs, even if
// it has to bisect their cells.
const mostStepsToRest = 3000

// Settle steps until nothing happens any more.
func (r *Rig) Settle() {
	r.T.Helper()
	for steps, quiet := 0, 0; quiet < 2; steps++ {
		if quiet++; r.Step() {
			quiet = 0
		}
		if steps > mostStepsToRest {
			r.T.Fatalf("the fleet does not come to rest: %+v", r.Replica.View().SweepList())
		}
	}
}

// RestLong lets the fleet finish its work, also what it waits half a minute or a minute for.
func (r *Rig) RestLong() {
	r.T.Helper()
	for range 2 {
		r.Settle()
		r.Wait(2 * abandonsAfter)
	}
	r.Settle()
}
