package webhook

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// KAI is the format for the KAI scheduler, which shares GPUs by annotation and limits nothing.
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

// shareWithKAI replaces a container's whole GPU by KAI's annotation. KAI refuses a pod with both.
func (p pod) shareWithKAI(at int, q Question, reserve int64) ([]operation, error) {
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
		return nil, errors.New("a job may share a GPU only with a cap: " + howToCap)
	case reserve == 0:
		return nil, errors.New("no recording says how much GPU memory the whole process takes")
	}
	path := fmt.Sprintf("/spec/containers/%d/resources/", at)
	patch := []operation{annotate(kaiMemory, fmt.Sprint(reserve)), {Op: "remove", Path: path + "limits/" + escape(gpus)}}
	if c.Resources.Requests[gpus] != "" {
		patch = append(patch, operation{Op: "remove", Path: path + "requests/" + escape(gpus)})
	}
	return patch, nil
}
