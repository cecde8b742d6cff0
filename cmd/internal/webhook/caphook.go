package webhook

import (
	"crypto/rand"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// The Python file that sets a cap in bytes travels in an annotation, and the downward API
// mounts it. So it needs no image, no ConfigMap and no permission.
const (
	hookAnnotation = "cap-hook"
	hookVolume     = "oomfleet-cap"
	hookDir        = "/oomfleet-cap"

	howToHook = "add PYTHONPATH (empty, or the image's value) to the container's env"
	howToCap  = howToHook + ", or declare torch 2.10 or later in oomfleet/torch"
)

func (q Question) surelyCapped() bool {
	return q.Hook || (q.Torch != "" && !answer.BeforeTorch210(q.Torch))
}

// pythonPath returns the container's PYTHONPATH with the hook's folder in front. ok is false
// unless the pod spells the variable out: setting it would hide the image's value.
func (p pod) pythonPath(at int) (path jobspec.Pair, ok bool) {
	for _, v := range p.Spec.Containers[at].Env {
		if v.Name == "PYTHONPATH" {
			path, ok = jobspec.Pair{Name: v.Name, Value: hookDir}, v.ValueFrom == nil
			if v.Value != "" {
				path.Value += ":" + v.Value
			}
		}
	}
	taken := slices.Contains(p.Spec.Volumes, struct{ Name string }{hookVolume}) ||
		slices.Contains(p.Spec.Containers[at].VolumeMounts, struct{ MountPath string }{hookDir})
	return path, ok && !taken
}

// listHookVariables returns what the hook needs beside the quota.
func listHookVariables(pythonPath jobspec.Pair) []jobspec.Pair {
	// Pods on their node's network would otherwise take each other for one job.
	vars := []jobspec.Pair{pythonPath, {Name: jobreport.EnvShare, Value: "pod-" + rand.Text()}}
	if pythonPath.Value == hookDir {
		vars = append(vars, jobspec.Pair{Name: jobreport.EnvEmptyPath, Value: "1"})
	}
	return vars
}

func (p pod) mountHook(at int) []operation {
	type object = map[string]any
	appendTo := func(path string, length int, value object) operation {
		if length == 0 {
			return operation{"add", path, []object{value}}
		}
		return operation{"add", path + "/-", value}
	}
	file := object{"path": "sitecustomize.py", "fieldRef": object{"fieldPath": "metadata.annotations['" + prefix + hookAnnotation + "']"}}
	return []operation{
		annotate(prefix+hookAnnotation, recorder.CapHook()),
		appendTo("/spec/volumes", len(p.Spec.Volumes), object{"name": hookVolume, "downwardAPI": object{"items": []object{file}}}),
		appendTo(fmt.Sprintf("/spec/containers/%d/volumeMounts", at), len(p.Spec.Containers[at].VolumeMounts), object{"name": hookVolume, "mountPath": hookDir, "readOnly": true}),
	}
}

// nameNode tells the hook its node, since a pod's host name is the pod's.
func (p pod) nameNode(at int) []operation {
	if slices.ContainsFunc(p.Spec.Containers[at].Env, func(v variable) bool { return v.Name == jobreport.EnvHost }) {
		return nil
	}
	fromNode := map[string]any{"fieldRef": map[string]string{"fieldPath": "spec.nodeName"}}
	node := map[string]any{"name": jobreport.EnvHost, "valueFrom": fromNode}
	return []operation{{"add", fmt.Sprintf("/spec/containers/%d/env/-", at), node}}
}

// howToCap says what gives a pod a cap under any torch. A version alone is not enough under KAI's resource isolator.
func (p pod) howToCap() string {
	if p.hasKAIShare() {
		return howToHook
	}
	return howToCap
}
