package coordinator

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/queue"
	"github.com/oomfleet/oomfleet/storage/registry"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// The coordinator waits so long for an agent: to get a version of a job, and to take a check.
const (
	abandonsAfter = 30 * time.Second
	checksWaitFor = time.Minute
)

const nextDriver = sim.Driver + sim.SyntheticSuffix

// rigGPU is a simulated card with its agent.
type rigGPU struct {
	sim.Config
	id proto.AgentID
	// model replaces the simulated card's name.
	model string
	// host replaces the name that is made of its id.
	host string
	// An old agent takes no checks and hears no orders. A deaf one is new, but hears nothing either.
	offline, old, deaf, crashes bool
	// An agent without a baseline is one of release 0.6.0.
	noBaseline bool
	// hidesContext makes its runs like those of a command, which do not show the context before the first tensor.
	hidesContext bool
	// isFaithful makes it heed all of a cell's variables and report the weights, as a simulated agent does.
	isFaithful bool
	// job is nil for an agent that watches no files.
	job *rigJob
	// busy says that another process uses the card.
	busy                bool
	direct              []proto.Task
	taken               map[string]bool
	aside               proto.SetAside
	asideUntil          time.Time
	cellRuns, checkRuns int
}

func (g *rigGPU) info() proto.AgentInfo {
	var baseline proto.Baseline
	if !g.old && !g.noBaseline {
		baseline = g.Baseline()
	}
	host := cmp.Or(g.host, "host-"+string(g.id))
	info := proto.AgentInfo{ID: g.id, Baseline: baseline, Origin: proto.OriginSimulated, Host: host,
		State: proto.AgentIdle, TakesChecks: !g.old,
		QuotaKinds: proto.QuotaKinds(), Card: proto.Card{UUID: string(g.id), Total: g.Total()},
		Stack: proto.Stack{GPU: cmp.Or(g.model, sim.GPU), Driver: g.Driver, CUDA: sim.CUDA, Torch: g.Torch(), Transformers: sim.Transformers}}
	return g.job.announce(info)
}

// rig is the real coordinator with simulated cards, on one goroutine and with a clock of its own. It is also their queue.
type rig struct {
	t       testing.TB
	replica *coordinatortest.Replica
	config  Config
	c       *Coordinator
	term    *Term
	now     time.Time
	random  *rand.Rand
	// noise is the most by which a run's context is larger than the card's.
	noise     proto.Bytes
	memory    *cardMemory
	gpus      []*rigGPU
	tasks     []proto.Task
	signedOff []proto.AgentInfo
	catchUp   *catchUpTracker
	// isStoreLost makes the trace store list no object.
	isStoreLost bool
	// toy runs the cells of toyWorkload.
	toy *toyJob
	// errorLog has the errors that the leaders have logged.
	errorLog strings.Builder
	// afterCommand, if set, sees each command of the coordinator with the registry before it.
	afterCommand func(command registry.Command, before registry.View)
}

// watchedReplica calls its rig's afterCommand.
type watchedReplica struct {
	*coordinatortest.Replica
	rig *rig
}

func (w watchedReplica) Propose(ctx context.Context, command registry.Command) (registry.Reply, error) {
	before := w.View()
	reply, err := w.Replica.Propose(ctx, command)
	if w.rig.afterCommand != nil {
		w.rig.afterCommand(command, before)
	}
	return reply, err
}

func newRig(t testing.TB, memory *cardMemory, drivers ...string) *rig {
	r := &rig{t: t, replica: coordinatortest.NewReplica(), now: time.Unix(1_800_000_000, 0), random: rand.New(rand.NewPCG(1, 1)), memory: memory}
	for _, driver := range drivers {
		r.add(driver)
	}
	r.elect()
	return r
}

func (r *rig) add(driver string) *rigGPU {
	g := &rigGPU{Config: sim.Config{Driver: driver}, id: proto.AgentID(fmt.Sprintf("gpu-%03d", len(r.gpus))), taken: map[string]bool{}}
	if driver != sim.Driver {
		g.ContextOffset = 48 * proto.MiB
	}
	r.gpus = append(r.gpus, g)
	return g
}

// elect replaces the leader by one that remembers nothing.
func (r *rig) elect() {
	var err error
	now := func() time.Time { return r.now }
	log := slog.New(slog.NewTextHandler(&r.errorLog, &slog.HandlerOptions{Level: slog.LevelError}))
	deps := Deps{Registry: watchedReplica{r.replica, r}, Queue: r, Traces: r.memory, Now: now, Log: log}
	deps.Garbage = listedStore{r}
	r.config.ReplayWorkers = 2 // the order of the leader's jobs, and so a seed's history, depends on it
	r.c, err = New(r.config, deps)
	r.must(err)
	r.term = r.c.NewTerm(func(work func()) { work() })
	r.catchUp = &catchUpTracker{}
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// propose commits a command as a coordinator does, where no method of the leader would.
func (r *rig) propose(command registry.Command) error {
	command, err := r.replica.View().Prepare(command)
	if err != nil {
		return err
	}
	_, err = watchedReplica{r.replica, r}.Propose(r.t.Context(), command)
	return err
}

func (r *rig) Publish(_ context.Context, tasks []proto.Task) (int, error) {
	r.tasks = append(r.tasks, tasks...)
	return len(tasks), nil
}

func (r *rig) Waiting(context.Context) (map[proto.TaskID]bool, error) {
	ids := map[proto.TaskID]bool{}
	for _, task := range r.tasks {
		ids[task.ID] = true
	}
	return ids, nil
}

func (r *rig) Remove(_ context.Context, _ proto.Pool, ids []proto.TaskID) error {
	r.tasks = slices.DeleteFunc(r.tasks, func(task proto.Task) bool { return slices.Contains(ids, task.ID) })
	return nil
}

func (r *rig) NextReport(context.Context) (queue.Report, error) { return nil, queue.ErrClosed }
func (r *rig) ReportsPending(context.Context) (int, error)      { return 0, nil }
func (r *rig) SignedOff() []proto.AgentInfo                     { return r.signedOff }

func (r *rig) Agents(context.Context) (online []proto.AgentInfo, _ error) {
	for _, g := range r.gpus {
		a := g.info()
		if r.now.Before(g.asideUntil) && !g.aside.OwnTorch {
			a.State, a.Reason = proto.AgentWaiting, g.aside.Reason
		}
		if g.busy {
			a.State, a.Reason = proto.AgentWaiting, "another process uses the GPU"
		}
		if !g.offline {
			online = append(online, a)
		}
	}
	return online, nil
}

func (r *rig) Tell(_ context.Context, pool proto.Pool, c proto.Control) error {
	for _, g := range r.gpus {
		if g.offline || g.old || g.deaf || g.info().Stack.Pool(proto.OriginSimulated) != pool {
			continue
		}
		g.job.hear(c)
		for _, run := range c.Runs {
			if key := fmt.Sprint(run.Task.ID, " ", run.Task.Fence); slices.Contains(run.Agents, g.id) && !g.taken[key] {
				g.direct, g.taken[key] = append(g.direct, run.Task), true
			}
		}
		for _, order := range c.SetAside {
			if order.Agent == g.id {
				g.aside, g.asideUntil = order, r.now.Add(proto.SetAsideFor)
			}
		}
	}
	return nil
}

// signOff ends an agent in good order.
func (r *rig) signOff(g *rigGPU) {
	a := g.info()
	g.offline, a.SeenUnixMS = true, r.now.UnixMilli()
	r.signedOff = append(r.signedOff, a)
}

// wait moves the clock, and the log's with it.
func (r *rig) wait(d time.Duration) {
	r.now = r.now.Add(d)
	r.replica.From(r.now.Add(-time.Duration(r.replica.Index) * time.Second))
}

// step is five seconds: an audit, and at most one run on each GPU. It reports whether anything happened.
func (r *rig) step() bool {
	r.t.Helper()
	began, ran := r.replica.Index, false
	r.wait(5 * time.Second)
	for audit, before := true, uint64(0); audit || before != r.replica.Index; audit = false {
		before = r.replica.Index
		_, err := r.term.Round(r.t.Context(), audit)
		r.must(err)
	}
	r.must(r.term.FollowJobReports(r.t.Context()))
	for _, g := range r.inPullOrder() {
		if task, ok := r.pull(g); ok {
			result := g.job.addManifest(task, r.addNoise(g, r.run(g, task)))
			r.must(r.term.TakeResult(r.t.Context(), result))
			ran = true
		}
	}
	return ran || r.replica.Index != began
}

// inPullOrder lets the odd GPUs pull first in every other step, so that they do get cells.
func (r *rig) inPullOrder() []*rigGPU {
	gpus := slices.Clone(r.gpus)
	r.random.Shuffle(len(gpus), func(i, j int) { gpus[i], gpus[j] = gpus[j], gpus[i] })
	if r.random.IntN(2) == 0 {
		for i, g := range gpus {
			if g.Odd != (sim.Oddities{}) {
				gpus = slices.Insert(slices.Delete(gpus, i, i+1), 0, g)
			}
		}
	}
	return gpus
}

func (r *rig) pull(g *rigGPU) (task proto.Task, ok bool) {
	if g.offline || g.busy {
		return task, false
	}
	if len(g.direct) > 0 {
		task, g.direct = g.direct[0], g.direct[1:]
		g.checkRuns++
		return task, true
	}
	stack, aside := g.info().Stack, r.now.Before(g.asideUntil)
	at := slices.IndexFunc(r.tasks, func(task proto.Task) bool {
		if !g.job.takes(task) {
			return false
		}
		return task.Cell.GPU == stack.GPU && task.Cell.Driver == g.Driver && task.Cell.RunsOn(stack) && (!aside || g.aside.OwnTorch && task.Cell.Torch != "")
	})
	if at < 0 {
		return task, false
	}
	task = r.tasks[at]
	r.tasks = slices.Delete(r.tasks, at, at+1)
	g.cellRuns++
	return task, true
}

func (r *rig) run(g *rigGPU, task proto.Task) proto.Result {
	r.must(task.Validate())
	c, a := task.Cell, g.info()
	result := proto.Result{Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin, Kind: task.Kind,
		Quota: task.Quota, Agent: a.ID, Stack: a.Stack, Card: a.Card, Outcome: proto.OutcomePass}
	if g.crashes {
		result.Outcome, result.Why = proto.OutcomeCrash, "segmentation fault"
		return result
	}
	if c.Workload.Name == toyWorkload {
		return r.runToy(g, task, result)
	}
	c.Workload.Params = g.job.paramsFor(c)
	key := fmt.Sprint(g.Config, c.ID(), int64(task.Quota), task.Watched())
	trial, known := r.memory.trials[key]
	if !known {
		env := c.AllocatorEnv()
		if g.isFaithful {
			env = c.Env
		}
		var err error
		trial, err = sim.Try(g.Config, runner.Request{Op: runner.OpRun, ID: "run", Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params},
			SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize, Env: env,
			QuotaKind: string(c.QuotaKind), QuotaBytes: int64(task.Quota), Record: task.Watched()})
		r.must(err)
		r.memory.trials[key] = trial
	}
	text, err := json.Marshal(trial.Meters)
	r.must(err)
	m := &result.Evidence.Meters
	r.must(json.Unmarshal(text, m))
	m.BaselineContext = a.Baseline.Context
	if g.isFaithful {
		job, err := workloads.Open(c.Workload.Name, c.Workload.Params)
		r.must(err)
		m.Weights = new(job.Weights())
	}
	if g.hidesContext {
		m.Context = nil
	}
	*m.ProcessPeak += proto.Bytes(r.random.Int64N(int64(r.noise/proto.MiB)+1)) * proto.MiB
	if result.Evidence.Seconds = trial.Seconds; !trial.Passed {
		result.Outcome = proto.OutcomeOOMQuota
	}
	if task.Keeps(result.Outcome, *m) {
		digest := trace.DigestOf([]byte(key))
		r.memory.events[digest], result.Evidence.Trace = trial.Events, &proto.TraceRef{Digest: digest, Size: 1, Events: int64(len(trial.Events))}
	}
	return result
}

// mostStepsToRest must allow one GPU to run the oracle's largest matrices, with all their check runs.
const mostStepsToRest = 700

// settle steps until nothing happens any more.
func (r *rig) settle() {
	r.t.Helper()
	for steps, quiet := 0, 0; quiet < 2; steps++ {
		if quiet++; r.step() {
			quiet = 0
		}
		if steps > mostStepsToRest {
			r.t.Fatalf("the fleet does not come to rest: %+v", r.replica.View().SweepList())
		}
	}
}

const withPolicy = "rollout: {on: new-stack}"

// submit submits two short lengths for every installed driver, with further lines.
func (r *rig) submit(remeasure bool, more string) proto.MatrixID {
	r.t.Helper()
	source := "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {checks: 0}\naxes: {seq_len: [64, 65], driver: installed}\n" + more
	reply, err := r.c.Submit(r.t.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure})
	r.must(err)
	return reply.Matrix.ID
}

// sweep submits the matrix and runs it.
func (r *rig) sweep(more string) proto.MatrixID {
	r.t.Helper()
	id := r.submit(false, more)
	r.settle()
	return id
}

// startCheck starts a check on these GPUs, or on all that are online.
func (r *rig) startCheck(gpus ...*rigGPU) {
	r.t.Helper()
	var ids []proto.AgentID
	for _, g := range r.gpus {
		if !g.offline && (len(gpus) == 0 || slices.Contains(gpus, g)) {
			ids = append(ids, g.id)
		}
	}
	r.must(r.c.CheckGPUs(r.t.Context(), ids))
}

func (r *rig) check(gpus ...*rigGPU) {
	r.t.Helper()
	r.startCheck(gpus...)
	r.settle()
}

func (r *rig) known() []proto.AgentInfo {
	online, _ := r.Agents(r.t.Context())
	return inventory.List(r.replica.View(), online, r.signedOff, r.now)
}

func (r *rig) verdict(g *rigGPU) proto.GPUCheck {
	return inventory.Judge(r.replica.View())[g.id].GPUCheck
}

// answers returns the quotas of both lengths under a driver, and the formulas in force, as text.
func (r *rig) answers(driver string) (text string) {
	r.t.Helper()
	view := r.replica.View()
	adviser := quota.Adviser{View: view, Now: r.now, Agents: r.known}
	for _, length := range []int{64, 65} {
		q := quota.Question{Subject: quota.Subject{Workload: "esmfold", Driver: driver}, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
		a, err := adviser.Recommend(q)
		r.must(err)
		replicas, err := adviser.ReplicasOn(q, 0)
		r.must(err)
		text += fmt.Sprintf("L%d: cap %s, reserve %s, card %s, taken %s\n", length, a.AllocatorCap.InMiB(), a.Card.InMiB(), a.CardTotal.InMiB(), replicas.Taken.InMiB())
	}
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		for _, c := range view.Coefficients[key].Models {
			text += fmt.Sprintln(c.Group.Driver, c.Group.Torch, c.Target, c.Domain, c.Terms)
		}
	}
	return text
}
