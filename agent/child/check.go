package child

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/proto"
)

// Check runs the runner's built-in workload, without a quota, and returns nil
// when it came to its end with the right numbers: the card makes contexts, holds
// memory and computes. It ends as every run does, after Timing.Check at the
// latest; under a cancelled context it returns the cause.
func (p *Prober) Check(ctx context.Context) error {
	if err := p.endRunner(ctx); err != nil {
		return err
	}
	seen, err := p.Run(ctx, p.ownTask(runner.WorkloadCheck))
	if err != nil {
		return err
	}
	if p.cfg.Virtual && seen.Evidence.Phase == "done" && seen.Evidence.Exception == "" {
		return nil // it has no numbers to check
	}
	if why := failing(seen.Evidence); why != "" {
		return fmt.Errorf("%s; check nvidia-smi -q and dmesg, then stop the agent and reset the card, or take it out of service", why)
	}
	return nil
}

// endRunner makes the next run start a new runner. A warm one keeps the driver's libraries that it has loaded, and
// would pass a check on a machine where no new process can use the card.
func (p *Prober) endRunner(ctx context.Context) error {
	if err := p.acquire(ctx); err != nil {
		return err
	}
	defer p.release()
	return p.stopRunner()
}

// ownTask returns a task for one of the workloads with which an agent examines its card.
func (p *Prober) ownTask(workload string) proto.Task {
	seconds := int((p.cfg.Timing.Check + time.Second - 1) / time.Second)
	return proto.Task{ID: proto.TaskID(workload), Kind: proto.TaskProbe, TimeoutSeconds: seconds,
		Cell: proto.Cell{Workload: proto.Workload{Name: workload}, SeqLen: 1, Batch: 1, QuotaKind: proto.QuotaAllocator}}
}

// failing is why a check was not passed, empty when it was. As with any run,
// what went wrong behind the end says nothing.
func failing(e proto.Evidence) string {
	const most = 240
	phase := cmp.Or(e.Phase, "start")
	switch {
	case e.TimedOut:
		return "the test computation timed out in phase " + phase
	case e.Exception != "" || e.Message != "":
		text, _, _ := strings.Cut(strings.TrimPrefix(e.Exception+": "+e.Message, ": "), "\n")
		return prose.Cut(printable([]byte(text)), most)
	case e.OutputFinite != nil && *e.OutputFinite:
		return ""
	case e.OutputFinite != nil:
		return "the test computation returned NaN or infinity"
	case e.Signal != "":
		return fmt.Sprintf("the test computation ended with the signal \"%s\" in phase %s", e.Signal, phase)
	}
	return "the test computation exited without a message in phase " + phase
}
