package webhook

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// operation is one of a JSON Patch (RFC 6902). An API server refuses the pod when a
// patch does not apply, whatever the failure policy, so every path's parent must exist.
type operation struct {
	Op    string `json:"op"`
	Path  string `json:"path"`
	Value any    `json:"value,omitempty"`
}

// escape makes a key a part of a JSON Pointer.
func escape(key string) string { return strings.NewReplacer("~", "~0", "/", "~1").Replace(key) }

// annotate is for a pod that asks, and so has annotations.
func annotate(key, value string) operation {
	return operation{"add", "/metadata/annotations/" + escape(key), value}
}

// merge returns the patch that gives a container all that a Spec holds.
func (p pod) merge(at int, spec jobspec.Spec) []operation {
	var patch []operation
	if _, copied := p.Metadata.Annotations[skipped]; copied {
		patch = append(patch, operation{Op: "remove", Path: "/metadata/annotations/" + escape(skipped)})
	}
	for _, a := range spec.Annotations {
		patch = append(patch, annotate(prefix+a.Name, a.Value))
	}
	have, path := p.Spec.Containers[at], fmt.Sprintf("/spec/containers/%d", at)
	if spec.GPUMem > 0 {
		patch = append(patch, operation{"add", path + "/resources/limits/" + escape("nvidia.com/gpumem"), fmt.Sprint(spec.GPUMem)})
	}
	env := lists.Map(spec.Vars, func(v jobspec.Pair) variable { return variable{Name: v.Name, Value: v.Value} })
	if len(have.Env) == 0 && len(env) > 0 {
		return append(patch, operation{"add", path + "/env", env})
	}
	for _, v := range env {
		set := operation{"add", path + "/env/-", v}
		for i, old := range have.Env {
			if old.Name == v.Name {
				set = operation{"replace", fmt.Sprintf("%s/env/%d", path, i), v}
			}
		}
		patch = append(patch, set)
	}
	return patch
}
