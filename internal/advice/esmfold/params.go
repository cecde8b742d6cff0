package esmfold

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// PreferDefaults narrows down the swept variants of a built-in workload to those that load the model in the default way.
// It skips a parameter if no variant has its default value. paramsOf returns the parameters of a variant.
func PreferDefaults[V any](workload string, variants []V, paramsOf func(V) map[string]string) []V {
	defaults := workloads.Defaults(workload)
	for _, name := range []string{"convert", "stem", "dtype", "residues"} {
		having := func(value string) []V {
			return slices.DeleteFunc(slices.Clone(variants), func(v V) bool { return paramsOf(v)[name] != value })
		}
		usual := having(defaults[name])
		if name == "stem" && len(usual) == 0 {
			usual = having("float16")
		}
		if defaults != nil && len(usual) > 0 {
			variants = usual
		}
	}
	return variants
}

// HasParams reports whether a workload has all the parameters that a question names. A matrix leaves out ESMFold's
// parameter convert unless the model is halved on the GPU, so the harmless values of convert match without it.
func HasParams(w proto.Workload, asked map[string]string) bool {
	for name, value := range asked {
		harmless := name == "convert" && (value == "cpu" || value == "gpu" && asked["stem"] == "float32")
		if got, ok := w.Params[name]; (!ok || got != value) && !(harmless && got == "" && w.Name == workloads.ESMFold) {
			return false
		}
	}
	return true
}
