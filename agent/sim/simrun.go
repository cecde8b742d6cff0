package sim

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// eventsFD is where a run writes its events.
const eventsFD = 3

// Run is the whole of a run's process, the hidden subcommand that Server.Run
// names: it reads its job from stdin, writes events to descriptor 3 and returns
// the exit status, 0 for a run that ended well.
func Run(args []string, stdin io.Reader) int {
	if len(args) == 1 && args[0] == grandchildArg {
		grandchild()
	}
	out := os.NewFile(eventsFD, "events")
	var j job
	if err := json.NewDecoder(stdin).Decode(&j); err != nil {
		fmt.Fprintf(os.Stderr, "simulated run: read job: %v\n", err)
		return 2
	}
	r := run{job: j, id: runner.RunID{ID: j.Request.ID}, out: out}
	ok, err := r.answer()
	if err != nil {
		fmt.Fprintf(os.Stderr, "simulated run: %v\n", err)
		return 2
	}
	if !ok {
		return 1
	}
	return 0
}

func (j job) fault() Fault {
	if name, ok := strings.CutPrefix(j.Request.Workload.Name, workloadPrefix); ok && j.Config.TestWorkloads {
		return Fault(name)
	}
	return j.Config.Fault
}

// run is one simulated run.
type run struct {
	job
	id  runner.RunID
	out *os.File
}

// world is everything that decides how a run goes.
type world struct {
	recording
	environment
	model     *workloads.Model
	deviation Deviation
	// adapts: the run catches a refusal.
	adapts bool
	limit  allocator.Limit
	// context and outsideNow are the bytes outside the allocator: at the start
	// and at the peak, with the driver's and the environment's part.
	context, outsideNow proto.Bytes
	// total is the card's memory, and free what other processes leave of it.
	total, free proto.Bytes
}

// answer runs the job; ok is whether the workload came to its end. A rejection becomes the run's last event.
func (r *run) answer() (ok bool, err error) {
	defer func() {
		if why, rejected := errors.AsType[*rejection](err); rejected {
			err = runner.WriteEvent(r.out, &runner.Failed{RunID: r.id, Phase: "start", Exception: why.exception, Message: why.message,
				Traceback: why.exception + ": " + why.message, BadCell: why.bad})
		}
	}()
	if err := runner.WriteEvent(r.out, &runner.Started{RunID: r.id, PID: os.Getpid()}); err != nil {
		return false, err
	}
	if err := hold(); err != nil {
		return false, err
	}
	if fault := r.fault(); fault != "" {
		if err := fault.validate(); err != nil {
			return false, unsupported("%v", err)
		}
		if err := fault.misbehave(r.out, r.Self); err != nil {
			return false, fmt.Errorf("fault %s: %w", fault, err)
		}
		if err := fault.broken(); err != nil {
			return false, err
		}
		if strings.HasPrefix(r.Request.Workload.Name, workloadPrefix) {
			r.Request.Workload.Name = "esmfold"
		}
	}
	if r.Request.Workload.Name == runner.WorkloadCheck {
		return true, runner.WriteEvent(r.out, &runner.Done{RunID: r.id, OutputFinite: new(true)})
	}
	w, err := r.prepare()
	if err != nil {
		return false, err
	}
	return r.play(w)
}

// prepare finds recording, settings and limit of the request, and what this run
// does of its own.
func (r *run) prepare() (w world, err error) {
	if w, err = worldOf(r.Config, r.Request); err != nil {
		return w, err
	}
	w.deviate(r.Config.Deviations, r.Request, r.Config.Deviations.variantOf(r.Request, r.name()))
	w.limit, err = w.limitOf(r.Request, proto.Bytes(r.Request.QuotaBytes))
	return w, err
}

// worldOf is all that the runs of a request's cell have in common.
func worldOf(cfg Config, req runner.Request) (w world, err error) {
	if w.model, err = openModel(req); err != nil {
		return w, err
	}
	if w.environment, err = understand(req); err != nil {
		return w, err
	}
	w.recording, err = findRun(w.model, req)
	if errors.Is(err, allocator.ErrOutOfDomain) {
		return w, unsupported("a simulated agent cannot run this cell, which is %v", err)
	}
	if err != nil {
		return w, err
	}
	w.context = cfg.Baseline().Context + w.effect.context
	w.outsideNow = w.outside + cfg.ContextOffset + w.effect.outside
	w.applyOddities(cfg)
	w.deviation = cfg.Deviations.of(req)
	return w, nil
}

// deviate changes the events as the cell's deviation says, for one variant of a
// run under the request's quota.
func (w *world) deviate(d Deviations, req runner.Request, variant int) {
	switch {
	case w.deviation.Kind == DeviateAdaptive:
		w.adapts = req.QuotaBytes > 0
	case w.deviation.Kind == DeviateOrder:
		w.events, w.compiled = reordered(w.events, w.loaded, d.random(req, fmt.Sprintf("variant %d", variant))), nil
	case w.deviation.Kind == DeviateExtra && req.QuotaBytes > 0:
		w.events, w.compiled = withExtra(w.events, w.loaded, extraAddr, w.deviation.Bytes), nil
	}
}

// name is what tells this run from others of its cell: the task and its
// attempt. An agent's own counter behind it is left out, so that a task which
// is delivered twice goes the same way twice.
func (r *run) name() string {
	if i := strings.LastIndexByte(r.Request.ID, '.'); i >= 0 {
		return r.Request.ID[:i]
	}
	return r.Request.ID
}

// limitOf is the limit on the allocator's reserved bytes under a quota.
func (w *world) limitOf(req runner.Request, quota proto.Bytes) (allocator.Limit, error) {
	limit := allocator.Limit{Device: int64(w.free - w.outsideNow)}
	kind, err := proto.ParseQuotaKind(req.QuotaKind)
	if err != nil && quota > 0 {
		return limit, unsupported("%v", err)
	}
	if f := w.settings.Fraction; f > 0 && f < 1 {
		limit.Cap = int64(f * float64(w.total))
	}
	switch {
	case quota == 0:
	case kind == proto.QuotaAllocator:
		if limit.Cap != 0 && limit.Cap != int64(quota) || w.settings.ZeroFraction {
			return limit, &rejection{exception: "ValueError", bad: true,
				message: "per_process_memory_fraction conflicts with the cap that the sweep sets: remove it from the environment"}
		}
		limit.Cap = int64(quota)
	case quota < w.context:
		return limit, &rejection{exception: "AcceleratorError", message: "CUDA error: out of memory\nCUDA kernel errors might be asynchronously reported at some other API call, so the stacktrace below might be incorrect."}
	default:
		// No less than one byte: nothing would mean no limit.
		limit.Device = max(1, int64(min(quota, w.free)-w.outsideNow))
	}
	return limit, nil
}
