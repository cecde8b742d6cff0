package webhook

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	prefix  = "oomfleet/"
	skipped = prefix + "skipped"
	gpus    = "nvidia.com/gpu"
	// sharedGPUs is the name under which the device plugin may offer shared cards.
	sharedGPUs = "nvidia.com/gpu.shared"
)

// MarginAnnotation gives a pod another margin, as --margin does elsewhere.
const MarginAnnotation = prefix + "margin"

// ParamsAnnotation has the workload's parameters, such as how ESMFold is loaded.
const ParamsAnnotation = prefix + "params"

// Question is what a pod asks. What it leaves out is zero.
type Question struct {
	Workload, GPU, Driver, CardMemory string
	// Margin is an amount like 2GiB.
	Margin string
	// OtherGPUs are the models beside GPU that the pod may land on.
	OtherGPUs []string
	// Types has the last word on which models those are.
	Types GPUTypes
	// Lengths is one length, or lengths and ranges of many inputs in one process.
	Lengths          string
	Batch, ChunkSize int
	// Format is one of jobspec's. Hook is whether the cap can be set through PYTHONPATH.
	Format, Torch string
	// NamesTorch says that the version is the pod's own word, and not the webhook's default.
	NamesTorch bool
	Hook       bool
	// Params are the workload's and Env the container's allocator settings, as KEY=VALUE.
	Params, Env []string
	// LookUp returns another variable of the container. It fails if the value is not written out there.
	LookUp func(name string) (value string, isSet bool, err error)
}

func (c container) lookUp(name string) (value string, isSet bool, err error) {
	for _, v := range slices.Backward(c.Env) { // of two with one name, the later counts
		if v.Name == name {
			return v.Value, true, v.checkWrittenOut()
		}
	}
	return "", false, nil
}

func (v variable) checkWrittenOut() error {
	if v.ValueFrom != nil || strings.Contains(v.Value, "$(") {
		return fmt.Errorf("the quota depends on %s, whose value is not in the pod: write it out", v.Name)
	}
	return nil
}

// capIsFraction reports whether all that limits the job is a fraction among the allocator's settings.
func (q Question) capIsFraction() bool { return q.Format == jobspec.Kubernetes && !q.Hook }

// pod is as much of a pod as is read.
type pod struct {
	Metadata struct {
		Name, GenerateName string
		Annotations        map[string]string
	}
	Spec struct {
		placement
		SchedulerName              string
		Containers, InitContainers []container
		Volumes                    []struct{ Name string }
		ResourceClaims             []struct{ Name, ResourceClaimTemplateName string }
	}
}

type container struct {
	Name          string
	Command, Args []string
	Env           []variable
	VolumeMounts  []struct{ MountPath string }
	Resources     struct {
		Limits, Requests map[string]string
		Claims           []struct{ Name string }
	}
}

type variable struct {
	Name      string `json:"name"`
	Value     string `json:"value"`
	ValueFrom any    `json:"valueFrom,omitempty"`
}

func (p pod) annotation(name string) string {
	return strings.TrimSpace(p.Metadata.Annotations[prefix+name])
}

// asks is true of half a question too, whose author wants to hear what is missing.
func (p pod) asks() bool { return p.annotation("workload") != "" || p.annotation("seq-len") != "" }

// gpuContainer finds the container that is asked about. It has to ask for its GPU
// itself: only then does it also run when nothing is filled in.
func (p pod) gpuContainer() (int, error) {
	name := p.annotation("container")
	if p.hasKAIShare() {
		return p.kaiContainer()
	}
	// A claim may be for any device, so it counts only where no container has a GPU limit.
	hasLimit := slices.ContainsFunc(p.Spec.Containers, func(c container) bool { return c.gpuLimit() != "" })
	var found []int
	for i, c := range p.Spec.Containers {
		if c.Name == name || name == "" && (c.gpuLimit() != "" || !hasLimit && c.claimsGPU()) {
			found = append(found, i)
		}
	}
	switch {
	case len(found) > 1:
		return 0, errors.New("several containers have a GPU: name one in the annotation oomfleet/container")
	case len(found) == 0 && name != "":
		return 0, fmt.Errorf("oomfleet/container is %q, and the pod has no such container", name)
	case len(found) == 0 || p.Spec.Containers[found[0]].gpuLimit() != "1" && !p.Spec.Containers[found[0]].claimsGPU():
		return 0, errors.New("a quota is for one GPU: give the container the limit nvidia.com/gpu: 1, or a resource claim")
	}
	return found[0], nil
}

// claimsGPU reports whether a resource claim (DRA) is the container's only way to a GPU.
func (c container) claimsGPU() bool { return c.gpuLimit() == "" && len(c.Resources.Claims) > 0 }

// claimedMiB returns the GPU memory of a container's claim; 0 if its template's name does not say.
// The webhook has no permission to read the claim itself.
func (p pod) claimedMiB(c container) (size int64) {
	for _, claim := range p.Spec.ResourceClaims {
		if slices.Contains(c.Resources.Claims, struct{ Name string }{claim.Name}) {
			size = max(size, jobspec.ClaimedMiB(claim.ResourceClaimTemplateName))
		}
	}
	return size
}

// gpuLimit is how many GPUs the container asks for; empty for none.
func (c container) gpuLimit() string {
	for _, name := range []string{gpus, sharedGPUs} {
		if n := c.Resources.Limits[name]; n != "" && n != "0" {
			return n
		}
	}
	return ""
}

func (p pod) question(at int) (q Question, err error) {
	q = Question{Workload: p.annotation("workload"), GPU: p.annotation("gpu"), Driver: p.annotation("driver"), CardMemory: p.annotation("card-memory")}
	if q.Workload == "" || p.annotation("seq-len") == "" {
		return q, errors.New("give both annotations, oomfleet/workload and oomfleet/seq-len")
	}
	q.Lengths, q.Torch = p.annotation("seq-len"), p.annotation("torch")
	q.Margin = p.annotation("margin")
	if bytes, err := proto.ParseBytes(q.Margin); q.Margin != "" && (err != nil || bytes < 0) {
		return q, fmt.Errorf("%s is %q, and must be an amount like 512MiB or 2GiB", MarginAnnotation, q.Margin)
	}
	if _, err := answer.ParseLengths(q.Lengths); err != nil {
		return q, fmt.Errorf("oomfleet/seq-len: %w", err)
	}
	for _, n := range []struct {
		name  string
		to    *int
		least int
	}{{"batch", &q.Batch, 1}, {"chunk-size", &q.ChunkSize, 0}} {
		if text := p.annotation(n.name); text != "" {
			if *n.to, err = strconv.Atoi(text); err != nil || *n.to < n.least {
				return q, fmt.Errorf("%s%s is %q, and must be a whole number of at least %d", prefix, n.name, text, n.least)
			}
		}
	}
	if err := p.misspelt(); err != nil {
		return q, err
	}
	for param := range strings.SplitSeq(p.annotation("params"), ",") {
		if param = strings.TrimSpace(param); param != "" {
			q.Params = append(q.Params, param)
		}
	}
	if err := p.Spec.chooseCards(&q); err != nil {
		return q, err
	}
	q.LookUp = p.Spec.Containers[at].lookUp
	q.Env, err = p.Spec.Containers[at].settings()
	return q, err
}

// misspelt refuses an annotation of ours that nobody reads or writes. If it were passed
// over, oomfleet/batch-size: "8" would get the quota of one sequence.
func (p pod) misspelt() error {
	read := []string{"workload", "seq-len", "batch", "chunk-size", "params", "container", "gpu", "driver",
		"card-memory", "torch", "margin"}
	written := []string{"skipped", "card-bytes", "allocator-cap-bytes", "quota-kind", "quota-bytes", "basis",
		"origin", "run", "applied-index", "borrowed-for", "drivers", "warning", "note", "assumes", hookAnnotation}
	for _, key := range slices.Sorted(maps.Keys(p.Metadata.Annotations)) {
		if name, ours := strings.CutPrefix(key, prefix); ours && !slices.Contains(read, name) && !slices.Contains(written, name) {
			return fmt.Errorf("the annotation %s is not known; there are %s", key, strings.Join(read, ", "))
		}
	}
	return nil
}

// settings are the allocator's variables, which are part of every question. A limit that the
// container has already is its author's choice, and an error here.
func (c container) settings() (env []string, err error) {
	last := map[string]variable{} // of two with one name, the later counts
	for _, v := range c.Env {
		last[v.Name] = v
	}
	for _, name := range []string{"CUDA_MPS_PINNED_DEVICE_MEM_LIMIT", "OOMFLEET_MEMORY_FRACTION", recorder.EnvCap} {
		if _, set := last[name]; set {
			return nil, fmt.Errorf("the container has its own limit in %s", name)
		}
	}
	for _, name := range []string{allocator.EnvConf, allocator.EnvConfNew} {
		switch v := last[name]; {
		case v.checkWrittenOut() != nil:
			return nil, v.checkWrittenOut()
		case strings.Contains(v.Value, "per_process_memory_fraction"):
			return nil, fmt.Errorf("the container has its own limit in %s", name)
		case v.Name != "": // an empty one hides the other name from torch
			env = append(env, name+"="+v.Value)
		}
	}
	return env, nil
}
