package toyfleet

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const NextDriver = sim.Driver + sim.SyntheticSuffix

const LaterDriver = "590.44" + sim.SyntheticSuffix

const (
	SecondModel = "NVIDIA H200 NVL"
	NewTorch    = "2.12.0"
)

const Firmware = 500 * proto.MiB

func SameDriver(n int) []string { return slices.Repeat([]string{sim.Driver}, n) }

// GPU is a simulated card with its agent.
type GPU struct {
	// FindsNoSteps says that its agent is of release 0.14.0 or earlier.
	FindsNoSteps bool
	sim.Config
	ID proto.AgentID
	// Model replaces the simulated card's name.
	Model string
	// host replaces the name that is made of its id.
	host string
	// command is the text of its Command, if it has that.
	command string
	// A deaf agent hears no orders.
	Offline, deaf, crashes bool
	// An agent without a baseline is one of release 0.6.0.
	NoBaseline bool
	// HidesContext makes its runs like those of a command, which do not show the context before the first tensor.
	HidesContext bool
	// isFaithful makes it heed all of a cell's variables and report the weights, as a simulated agent does.
	isFaithful bool
	// Job is nil for an agent that watches no files.
	Job *WatchedJob
	// Busy says that another process uses the card.
	Busy                bool
	direct              []proto.Task
	Taken               map[string]bool
	aside               proto.SetAside
	asideUntil          time.Time
	CellRuns, checkRuns int
}

func (g *GPU) Info() proto.AgentInfo {
	var baseline proto.Baseline
	if !g.NoBaseline {
		baseline = g.Baseline()
	}
	host := cmp.Or(g.host, "host-"+string(g.ID))
	info := proto.AgentInfo{ID: g.ID, Baseline: baseline, Origin: proto.OriginSimulated, Host: host,
		State: proto.AgentIdle, TakesChecks: true, FindsSteps: !g.FindsNoSteps,
		QuotaKinds: proto.QuotaKinds(), Card: proto.Card{UUID: string(g.ID), Total: g.Total()},
		Stack: proto.Stack{GPU: cmp.Or(g.Model, sim.GPU), Driver: g.Driver, CUDA: sim.CUDA,
			Torch: g.Torch(), Transformers: sim.Transformers}}
	if g.command != "" {
		info.Commands = map[string]string{Command: g.command}
	}
	return g.Job.announce(info)
}

func (r *Rig) Add(driver string) *GPU {
	id := proto.AgentID(fmt.Sprintf("gpu-%03d", len(r.GPUs)))
	g := &GPU{Config: sim.Config{Driver: driver}, ID: id, Taken: map[string]bool{}}
	if driver != sim.Driver {
		g.ContextOffset = 48 * proto.MiB
	}
	r.GPUs = append(r.GPUs, g)
	return g
}

func (r *Rig) Online() []*GPU {
	return lists.Keep(r.GPUs, func(g *GPU) bool { return !g.Offline })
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
	stack := g.Info().Stack
	aside := r.Now.Before(g.asideUntil)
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
	c := task.Cell
	a := g.Info()
	result := proto.Result{Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin, Kind: task.Kind,
		Quota: task.Quota, Agent: a.ID, Stack: a.Stack, Card: a.Card, Outcome: proto.OutcomePass}
	if g.crashes {
		result.Outcome, result.Why = proto.OutcomeCrash, "segmentation fault"
		return result
	}
	if c.Workload.Name == Workload || c.Workload.Name == Command {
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
		r.Memory.Events[digest] = trial.Events
		result.Evidence.Trace = &proto.TraceRef{Digest: digest, Size: 1, Events: int64(len(trial.Events))}
	}
	return result
}
