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

const NextDriver = sim.Driver + sim.SyntheticSuffix

// rigGPU is a simulated card with its agent.
type GPU struct {
	sim.Config
	ID proto.AgentID
	// model replaces the simulated card's name.
	Model string
	// host replaces the name that is made of its id.
	host string
	// An old agent takes no checks and hears no orders. A deaf one is new, but hears nothing either.
	Offline, old, deaf, crashes bool
	// An agent without a baseline is one of release 0.6.0.
	NoBaseline bool
	// hidesContext makes its runs like those of a command, which do not show the context before the first tensor.
	HidesContext bool
	// isFaithful makes it heed all of a cell's variables and report the weights, as a simulated agent does.
	isFaithful bool
	// job is nil for an agent that watches no files.
	Job *rigJob
	// busy says that another process uses the card.
	Busy                bool
	direct              []proto.Task
	Taken               map[string]bool
	aside               proto.SetAside
	asideUntil          time.Time
	CellRuns, checkRuns int
}

func (g *GPU) Info() proto.AgentInfo {
	var baseline proto.Baseline
	if !g.old && !g.NoBaseline {
		baseline = g.Baseline()
	}
	host := cmp.Or(g.host, "host-"+string(g.ID))
	info := proto.AgentInfo{ID: g.ID, Baseline: baseline, Origin: proto.OriginSimulated, Host: host,
		State: proto.AgentIdle, TakesChecks: !g.old,
		QuotaKinds: proto.QuotaKinds(), Card: proto.Card{UUID: string(g.ID), Total: g.Total()},
		Stack: proto.Stack{GPU: cmp.Or(g.Model, sim.GPU), Driver: g.Driver, CUDA: sim.CUDA, Torch: g.Torch(), Transformers: sim.Transformers}}
	return g.Job.announce(info)
}

// rig is the real coordinator with simulated cards, on one goroutine and with a clock of its own. It is also their queue.
type Rig struct {
	T       testing.TB
	Replica *coordinatortest.Replica
	config  Config
	Leader  *Coordinator
	Term    *Term
	Now     time.Time
	Random  *rand.Rand
	// noise is the most by which a run's context is larger than the card's.
	Noise    proto.Bytes
	Memory   *CardMemory
	GPUs     []*GPU
	Tasks    []proto.Task
	Departed []proto.AgentInfo
	catchUp  *catchUpTracker
	// isStoreLost makes the trace store list no object.
	isStoreLost bool
	// toy runs the cells of toyWorkload.
	Toy *toyJob
	// errorLog has the errors that the leaders have logged.
	ErrorLog strings.Builder
	// afterCommand, if set, sees each command of the coordinator with the registry before it.
	AfterCommand func(command registry.Command, before registry.View)
}

// watchedReplica calls its rig's afterCommand.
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
	r := &Rig{T: t, Replica: coordinatortest.NewReplica(), Now: time.Unix(1_800_000_000, 0), Random: rand.New(rand.NewPCG(1, 1)), Memory: memory}
	for _, driver := range drivers {
		r.Add(driver)
	}
	r.Elect()
	return r
}

func (r *Rig) Add(driver string) *GPU {
	g := &GPU{Config: sim.Config{Driver: driver}, ID: proto.AgentID(fmt.Sprintf("gpu-%03d", len(r.GPUs))), Taken: map[string]bool{}}
	if driver != sim.Driver {
		g.ContextOffset = 48 * proto.MiB
	}
	r.GPUs = append(r.GPUs, g)
	return g
}

// elect replaces the leader by one that remembers nothing.
func (r *Rig) Elect() {
	var err error
	now := func() time.Time { return r.Now }
	log := slog.New(slog.NewTextHandler(&r.ErrorLog, &slog.HandlerOptions{Level: slog.LevelError}))
	deps := Deps{Registry: watchedReplica{r.Replica, r}, Queue: r, Traces: r.Memory, Now: now, Log: log}
	deps.Garbage = listedStore{r}
	r.config.ReplayWorkers = 2 // the order of the leader's jobs, and so a seed's history, depends on it
	r.Leader, err = New(r.config, deps)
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

// propose commits a command as a coordinator does, where no method of the leader would.
func (r *Rig) Propose(command registry.Command) error {
	command, err := r.Replica.View().Prepare(command)
	if err != nil {
		return err
	}
	_, err = watchedReplica{r.Replica, r}.Propose(r.T.Context(), command)
	return err
}

func (r *Rig) Publish(_ context.Context, tasks []proto.Task) (int, error) {
	r.Tasks = append(r.Tasks, tasks...)
	return len(tasks), nil
}

func (r *Rig) Waiting(context.Context) (map[proto.TaskID]bool, error) {
	ids := map[proto.TaskID]bool{}
	for _, task := range r.Tasks {
		ids[task.ID] = true
	}
	return ids, nil
}

func (r *Rig) Remove(_ context.Context, _ proto.Pool, ids []proto.TaskID) error {
	r.Tasks = slices.DeleteFunc(r.Tasks, func(task proto.Task) bool { return slices.Contains(ids, task.ID) })
	return nil
}

func (r *Rig) NextReport(context.Context) (queue.Report, error) { return nil, queue.ErrClosed }
func (r *Rig) ReportsPending(context.Context) (int, error)      { return 0, nil }
func (r *Rig) SignedOff() []proto.AgentInfo                     { return r.Departed }

func (r *Rig) Agents(context.Context) (online []proto.AgentInfo, _ error) {
	for _, g := range r.GPUs {
		a := g.Info()
		if r.Now.Before(g.asideUntil) && !g.aside.OwnTorch {
			a.State, a.Reason = proto.AgentWaiting, g.aside.Reason
		}
		if g.Busy {
			a.State, a.Reason = proto.AgentWaiting, "another process uses the GPU"
		}
		if !g.Offline {
			online = append(online, a)
		}
	}
	return online, nil
}

func (r *Rig) Tell(_ context.Context, pool proto.Pool, c proto.Control) error {
	for _, g := range r.GPUs {
		if g.Offline || g.old || g.deaf || g.Info().Stack.Pool(proto.OriginSimulated) != pool {
			continue
		}
		g.Job.hear(c)
		for _, run := range c.Runs {
			if key := fmt.Sprint(run.Task.ID, " ", run.Task.Fence); slices.Contains(run.Agents, g.ID) && !g.Taken[key] {
				g.direct, g.Taken[key] = append(g.direct, run.Task), true
			}
		}
		for _, order := range c.SetAside {
			if order.Agent == g.ID {
				g.aside, g.asideUntil = order, r.Now.Add(proto.SetAsideFor)
			}
		}
	}
	return nil
}

// signOff ends an agent in good order.
func (r *Rig) SignOff(g *GPU) {
	a := g.Info()
	g.Offline, a.SeenUnixMS = true, r.Now.UnixMilli()
	r.Departed = append(r.Departed, a)
}

// wait moves the clock, and the log's with it.
func (r *Rig) Wait(d time.Duration) {
	r.Now = r.Now.Add(d)
	r.Replica.From(r.Now.Add(-time.Duration(r.Replica.Index) * time.Second))
}

// step is five seconds: an audit, and at most one run on each GPU. It reports whether anything happened.
func (r *Rig) Step() bool {
	r.T.Helper()
	began, ran := r.Replica.Index, false
	r.Wait(5 * time.Second)
	for audit, before := true, uint64(0); audit || before != r.Replica.Index; audit = false {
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

// inPullOrder lets the odd GPUs pull first in every other step, so that they do get cells.
func (r *Rig) inPullOrder() []*GPU {
	gpus := slices.Clone(r.GPUs)
	r.Random.Shuffle(len(gpus), func(i, j int) { gpus[i], gpus[j] = gpus[j], gpus[i] })
	if r.Random.IntN(2) == 0 {
		for i, g := range gpus {
			if g.Odd != (sim.Oddities{}) {
				gpus = slices.Insert(slices.Delete(gpus, i, i+1), 0, g)
			}
		}
	}
	return gpus
}

func (r *Rig) pull(g *GPU) (task proto.Task, ok bool) {
	if g.Offline || g.Busy {
		return task, false
	}
	if len(g.direct) > 0 {
		task, g.direct = g.direct[0], g.direct[1:]
		g.checkRuns++
		return task, true
	}
	stack, aside := g.Info().Stack, r.Now.Before(g.asideUntil)
	at := slices.IndexFunc(r.Tasks, func(task proto.Task) bool {
		if !g.Job.takes(task) {
			return false
		}
		return task.Cell.GPU == stack.GPU && task.Cell.Driver == g.Driver && task.Cell.RunsOn(stack) && (!aside || g.aside.OwnTorch && task.Cell.Torch != "")
	})
	if at < 0 {
		return task, false
	}
	task = r.Tasks[at]
	r.Tasks = slices.Delete(r.Tasks, at, at+1)
	g.CellRuns++
	return task, true
}

func (r *Rig) run(g *GPU, task proto.Task) proto.Result {
	r.Must(task.Validate())
	c, a := task.Cell, g.Info()
	result := proto.Result{Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin, Kind: task.Kind,
		Quota: task.Quota, Agent: a.ID, Stack: a.Stack, Card: a.Card, Outcome: proto.OutcomePass}
	if g.crashes {
		result.Outcome, result.Why = proto.OutcomeCrash, "segmentation fault"
		return result
	}
	if c.Workload.Name == Workload {
		return r.runToy(g, task, result)
	}
	c.Workload.Params = g.Job.paramsFor(c)
	key := fmt.Sprint(g.Config, c.ID(), int64(task.Quota), task.Watched())
	trial, known := r.Memory.trials[key]
	if !known {
		env := c.AllocatorEnv()
		if g.isFaithful {
			env = c.Env
		}
		var err error
		trial, err = sim.Try(g.Config, runner.Request{Op: runner.OpRun, ID: "run", Workload: runner.Workload{Name: c.Workload.Name, Params: c.Workload.Params},
			SeqLen: c.SeqLen, Batch: c.Batch, ChunkSize: c.ChunkSize, Env: env,
			QuotaKind: string(c.QuotaKind), QuotaBytes: int64(task.Quota), Record: task.Watched()})
		r.Must(err)
		r.Memory.trials[key] = trial
	}
	text, err := json.Marshal(trial.Meters)
	r.Must(err)
	m := &result.Evidence.Meters
	r.Must(json.Unmarshal(text, m))
	m.BaselineContext = a.Baseline.Context
	if g.isFaithful {
		job, err := workloads.Open(c.Workload.Name, c.Workload.Params)
		r.Must(err)
		m.Weights = new(job.Weights())
	}
	if g.HidesContext {
		m.Context = nil
	}
	*m.ProcessPeak += proto.Bytes(r.Random.Int64N(int64(r.Noise/proto.MiB)+1)) * proto.MiB
	if result.Evidence.Seconds = trial.Seconds; !trial.Passed {
		result.Outcome = proto.OutcomeOOMQuota
	}
	if task.Keeps(result.Outcome, *m) {
		digest := trace.DigestOf([]byte(key))
		r.Memory.Events[digest], result.Evidence.Trace = trial.Events, &proto.TraceRef{Digest: digest, Size: 1, Events: int64(len(trial.Events))}
	}
	return result
}

// mostStepsToRest must allow one GPU to run the oracle's largest matrices, with all their check runs.
const mostStepsToRest = 700

// settle steps until nothing happens any more.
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

const WithPolicy = "rollout: {on: new-stack}"

// submit submits two short lengths for every installed driver, with further lines.
func (r *Rig) Submit(remeasure bool, more string) proto.MatrixID {
	r.T.Helper()
	source := "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {checks: 0}\naxes: {seq_len: [64, 65], driver: installed}\n" + more
	reply, err := r.Leader.Submit(r.T.Context(), SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure})
	r.Must(err)
	return reply.Matrix.ID
}

// sweep submits the matrix and runs it.
func (r *Rig) Sweep(more string) proto.MatrixID {
	r.T.Helper()
	id := r.Submit(false, more)
	r.Settle()
	return id
}

// startCheck starts a check on these GPUs, or on all that are online.
func (r *Rig) StartCheck(gpus ...*GPU) {
	r.T.Helper()
	var ids []proto.AgentID
	for _, g := range r.GPUs {
		if !g.Offline && (len(gpus) == 0 || slices.Contains(gpus, g)) {
			ids = append(ids, g.ID)
		}
	}
	r.Must(r.Leader.CheckGPUs(r.T.Context(), ids))
}

func (r *Rig) check(gpus ...*GPU) {
	r.T.Helper()
	r.StartCheck(gpus...)
	r.Settle()
}

func (r *Rig) known() []proto.AgentInfo {
	online, _ := r.Agents(r.T.Context())
	return inventory.List(r.Replica.View(), online, r.Departed, r.Now)
}

func (r *Rig) Verdict(g *GPU) proto.GPUCheck {
	return inventory.Judge(r.Replica.View())[g.ID].GPUCheck
}

// answers returns the quotas of both lengths under a driver, and the formulas in force, as text.
func (r *Rig) answers(driver string) (text string) {
	r.T.Helper()
	view := r.Replica.View()
	adviser := quota.Adviser{View: view, Now: r.Now, Agents: r.known}
	for _, length := range []int{64, 65} {
		q := quota.Question{Subject: quota.Subject{Workload: "esmfold", Driver: driver}, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator, Origin: proto.OriginSimulated}
		a, err := adviser.Recommend(q)
		r.Must(err)
		replicas, err := adviser.ReplicasOn(q, 0)
		r.Must(err)
		text += fmt.Sprintf("L%d: cap %s, reserve %s, card %s, taken %s\n", length, a.AllocatorCap.InMiB(), a.Card.InMiB(), a.CardTotal.InMiB(), replicas.Taken.InMiB())
	}
	for _, key := range slices.SortedFunc(maps.Keys(view.Coefficients), registry.GroupKey.Compare) {
		for _, c := range view.Coefficients[key].Models {
			text += fmt.Sprintln(c.Group.Driver, c.Group.Torch, c.Target, c.Domain, c.Terms)
		}
	}
	return text
}
