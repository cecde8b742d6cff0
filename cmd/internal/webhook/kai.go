package webhook

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

// KAI is the format for the KAI scheduler, which shares GPUs by annotation and by default limits nothing.
const KAI = "kai"

// KAI's annotations. The memory is in MiB.
const (
	kaiMemory    = "gpu-memory"
	kaiFraction  = "gpu-fraction"
	kaiDevices   = "gpu-fraction-num-devices"
	kaiContainer = "gpu-fraction-container-name"
)

func (p pod) hasKAIShare() bool {
	return p.Metadata.Annotations[kaiMemory] != "" || p.Metadata.Annotations[kaiFraction] != ""
}

// checkKAIFraction returns a warning if the pod's own gpu-fraction does not cover its reserve.
func (p pod) checkKAIFraction(spec jobspec.Spec) string {
	own, err := strconv.ParseFloat(p.Metadata.Annotations[kaiFraction], 64)
	if err != nil { // there is none, or KAI refuses it
		return ""
	}
	if spec.Reserve == 0 || spec.CardMiB == 0 {
		return "gpu-fraction is not checked, because the card or the job's reserve is not known: select a card"
	}
	needed := float64(spec.Reserve) / float64(spec.CardMiB)
	if own >= needed {
		return ""
	}
	const tooLow = "gpu-fraction is %g, and the job needs %.2f: raise it, or jobs on that GPU may run out of memory"
	return fmt.Sprintf(tooLow, own, math.Ceil(needed*100)/100)
}

// kaiContainer finds the container that KAI gives the GPU: the named one, or the first.
func (p pod) kaiContainer() (int, error) {
	if n := p.Metadata.Annotations[kaiDevices]; n != "" && n != "1" {
		return 0, fmt.Errorf("a quota is for one GPU, and %s is %q", kaiDevices, n)
	}
	name := cmp.Or(p.Metadata.Annotations[kaiContainer], p.annotation("container"))
	at := slices.IndexFunc(p.Spec.Containers, func(c container) bool { return name == "" || c.Name == name })
	if at < 0 {
		return 0, fmt.Errorf("the pod has no container %q", name)
	}
	return at, nil
}

// errNeedsHook is returned for a pod whose cap would be a fraction of its share, and not of the card.
var errNeedsHook = errors.New("KAI's resource isolator needs the cap in bytes: " + howToHook)

// fillKAI returns the patch that gives a pod a shared GPU under KAI, and a warning. For a pod that has
// asked KAI for a share itself, it only checks that the cap will hold.
func (h Handler) fillKAI(ctx context.Context, p pod, at int, q Question, share int64) ([]operation, string, error) {
	if p.hasKAIShare() && q.Hook {
		return nil, "", nil
	}
	settings := h.KAI.settings(ctx)
	var warning string
	if !q.Hook && !settings.known {
		warning = "if KAI's resource isolator is on, this cap is too low: " + howToHook
	}
	capTooLow := settings.isolates && !q.Hook
	if p.hasKAIShare() {
		if capTooLow {
			return nil, "", errNeedsHook
		}
		return nil, warning, nil
	}
	patch, err := p.shareWithKAI(at, q, share)
	const keepsGPU = "this pod gets its cap, but keeps a whole GPU: "
	switch {
	case err != nil:
		return nil, "", err
	case settings.refusal != nil:
		return nil, keepsGPU + sentence(settings.refusal), nil
	case capTooLow:
		return nil, keepsGPU + sentence(errNeedsHook), nil
	}
	return patch, warning, nil
}

// shareWithKAI replaces a container's whole GPU by KAI's annotation. KAI refuses a pod with both.
func (p pod) shareWithKAI(at int, q Question, share int64) ([]operation, error) {
	c := p.Spec.Containers[at]
	others := slices.Concat(p.Spec.InitContainers, p.Spec.Containers[:at], p.Spec.Containers[at+1:])
	switch {
	case !strings.Contains(p.Spec.SchedulerName, "kai"):
		return nil, errors.New("only the KAI scheduler reads gpu-memory: set schedulerName: kai-scheduler")
	case c.Resources.Limits[gpus] != "1" || slices.ContainsFunc(others, func(o container) bool { return o.Resources.Limits[gpus] != "" }):
		return nil, errors.New("KAI can share a GPU only if one container alone has the limit nvidia.com/gpu")
	case at > 0 && p.Metadata.Annotations[kaiContainer] != c.Name:
		return nil, fmt.Errorf("KAI gives a shared GPU to the first container: move %q there, or name it in %s", c.Name, kaiContainer)
	case !q.surelyCapped():
		return nil, errors.New("a job may share a GPU only with a cap: " + howToHook)
	case share == 0:
		return nil, errors.New("no recording says how much GPU memory the whole process takes")
	}
	path := fmt.Sprintf("/spec/containers/%d/resources/", at)
	patch := []operation{
		annotate(kaiMemory, fmt.Sprint(share)),
		{Op: "remove", Path: path + "limits/" + escape(gpus)},
	}
	if c.Resources.Requests[gpus] != "" {
		patch = append(patch, operation{Op: "remove", Path: path + "requests/" + escape(gpus)})
	}
	return patch, nil
}
