package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// rangeFactor is how much longer a pod waits for the quota of many inputs, which takes
// seconds the first time.
const rangeFactor = 5

// fill returns the patch that gives a pod its quota, and what its author should know. A note is only a hint.
func (h Handler) fill(ctx context.Context, p pod) (patch []operation, warnings, notes []string, err error) {
	at, err := p.gpuContainer()
	if err != nil {
		return nil, nil, nil, err
	}
	q, err := p.question(at)
	if err != nil {
		return nil, nil, nil, err
	}
	alreadyShared := p.hasKAIShare() || p.Spec.Containers[at].claimsGPU()
	q.NamesTorch = q.Torch != ""
	q.Format, q.Torch = h.Format, cmp.Or(q.Torch, h.Torch)
	if h.Format == KAI || h.Format == jobspec.DRA || alreadyShared {
		q.Format = jobspec.Kubernetes
	}
	if answer.BeforeTorch210(q.Torch) { // which ignores that variable
		q.Env = slices.DeleteFunc(q.Env, func(v string) bool { return strings.HasPrefix(v, allocator.EnvConfNew+"=") })
	}
	if q.Format == jobspec.HAMi {
		q.Types = p.readGPUTypes()
	}
	if err := h.checkOwnHAMiLimit(ctx, p.Spec.Containers[at], q); err != nil {
		return nil, nil, nil, err
	}
	pythonPath, canHook := p.pythonPath(at)
	q.Hook = canHook && q.Format == jobspec.Kubernetes
	if err := p.Spec.Containers[at].checkCommand(q); err != nil {
		return nil, nil, nil, err
	}
	if err := p.Spec.Containers[at].checkOneProcess(); err != nil {
		return nil, nil, nil, err
	}
	spec, err := h.ask(ctx, q)
	if err != nil {
		return nil, nil, nil, err
	}
	warning, err := h.checkSharing(p, p.Spec.Containers[at], q, spec)
	if err != nil {
		return nil, nil, nil, err
	}
	warnings = lists.AddNew(warnings, warning)
	if p.hasKAIShare() || (h.Format == KAI && !alreadyShared) {
		patch, warning, err = h.fillKAI(ctx, p, at, q, spec.Share)
		if err != nil {
			return nil, nil, nil, err
		}
		warnings = lists.AddNew(warnings, warning)
	}
	if q.Hook {
		spec.Vars = append(spec.Vars, listHookVariables(pythonPath)...)
		patch = append(patch, p.mountHook(at)...)
	}
	if slices.ContainsFunc(spec.Vars, func(v jobspec.Pair) bool { return v.Name == jobreport.EnvJob }) {
		patch = append(patch, p.nameNode(at)...)
	}
	warnings = append(warnings, lists.Map(spec.Warnings, shortLine)...)
	return append(patch, p.merge(at, spec)...), warnings, lists.Map(spec.ReportNotes, shortLine), nil
}

func (h Handler) ask(ctx context.Context, q Question) (jobspec.Spec, error) {
	timeout := h.Timeout
	if strings.ContainsAny(q.Lengths, ".,") {
		timeout *= rangeFactor
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	spec, err := h.Answer(ctx, q)
	switch {
	case errors.Is(err, jobspec.ErrNeedsHook):
		err = fmt.Errorf("%w: %s", err, howToCap)
	case errors.Is(err, jobspec.ErrSeveralCards), errors.Is(err, jobspec.ErrNoVariable):
		err = fmt.Errorf("%w; for a cap in bytes, %s", err, howToHook)
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		err = fmt.Errorf("the fleet did not answer within %s", timeout)
	case errors.Is(err, jobspec.ErrNoCardMemory):
		err = errors.New("the card's memory is needed to compute the fraction: " +
			"give the annotation oomfleet/card-memory")
	}
	return spec, err
}

// checkSharing refuses or warns where the cluster would not give the job what the patch says.
func (h Handler) checkSharing(p pod, c container, q Question, spec jobspec.Spec) (warning string, err error) {
	limits := c.Resources.Limits
	own, _ := strconv.ParseInt(p.Metadata.Annotations[kaiMemory], 10, 64) // KAI refuses what is no number
	switch {
	case q.Format == jobspec.HAMi && limits[gpus] != "1":
		return "", errors.New("HAMi shares only nvidia.com/gpu: give the container that limit")
	case q.Format == jobspec.HAMi && limits["nvidia.com/gpucores"] == "100":
		return "", errors.New("nvidia.com/gpucores: 100 takes a whole GPU; if HAMi added it, this webhook's configuration must be named 00-oomfleet, to run first")
	case q.Format == jobspec.MPS && h.MPSReplicas > spec.Replicas:
		return "", fmt.Errorf("the job needs %d MiB, more than one of %d MPS replicas has: use a node with at most %d", spec.Reserve, h.MPSReplicas, spec.Replicas)
	case q.Format == jobspec.MPS && h.MPSReplicas == 0:
		return fmt.Sprintf("the job fits only on a node with at most %d MPS replicas; start the webhook with --mps-replicas to have this checked", spec.Replicas), nil
	case spec.Overbooked != "":
		return spec.Overbooked, nil
	case own > 0 && own < spec.Share:
		const tooLow = "gpu-memory is %d, and the job needs %d: raise it, or jobs on that GPU may run out of memory"
		return fmt.Sprintf(tooLow, own, spec.Share), nil
	}
	warnings := lists.AddNew(nil, p.checkKAIFraction(spec))
	if c.claimsGPU() && p.claimedMiB(c) < spec.Reserve {
		warnings = append(warnings, fmt.Sprintf("on a shared GPU, the resource claim must request at least %dMi of memory: fleetctl quota recommend --format dra prints one", spec.Reserve))
	}
	if q.Format == jobspec.Kubernetes && !q.surelyCapped() && limits[gpus] != "1" {
		warnings = append(warnings, "torch before 2.10 would run uncapped on a shared GPU: "+p.howToCap())
	}
	return strings.Join(warnings, "; "), nil
}
