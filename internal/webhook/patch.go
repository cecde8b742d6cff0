package webhook

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"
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

// merge is the patch that gives a container, which has limits, all that a form holds.
func (p pod) merge(at int, form string) ([]operation, error) {
	documents := strings.Split(form, "\n---\n")
	var part pod
	if err := yaml.Unmarshal([]byte(documents[len(documents)-1]), &part); err != nil {
		return nil, fmt.Errorf("read the form: %w", err)
	}
	if len(part.Spec.Containers) != 1 {
		return nil, errors.New("the form is not a pod with one container")
	}
	var patch []operation
	if _, copied := p.Metadata.Annotations[skipped]; copied {
		patch = append(patch, operation{Op: "remove", Path: "/metadata/annotations/" + escape(skipped)})
	}
	for _, key := range slices.Sorted(maps.Keys(part.Metadata.Annotations)) {
		patch = append(patch, annotate(key, part.Metadata.Annotations[key]))
	}
	have, want, path := p.Spec.Containers[at], part.Spec.Containers[0], fmt.Sprintf("/spec/containers/%d", at)
	for _, name := range slices.Sorted(maps.Keys(want.Resources.Limits)) {
		patch = append(patch, operation{"add", path + "/resources/limits/" + escape(name), want.Resources.Limits[name]})
	}
	if len(have.Env) == 0 && len(want.Env) > 0 {
		return append(patch, operation{"add", path + "/env", want.Env}), nil
	}
	for _, v := range want.Env {
		set := operation{"add", path + "/env/-", v}
		for i, old := range have.Env {
			if old.Name == v.Name {
				set = operation{"replace", fmt.Sprintf("%s/env/%d", path, i), v}
			}
		}
		patch = append(patch, set)
	}
	return patch, nil
}
