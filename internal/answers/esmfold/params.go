package esmfold

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// PreferDefaults filters the measured variants of a built-in workload down to those with default parameters, such as
// the default dtype. A parameter is ignored if no variant has its default value.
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

// HasParams reports whether a measured workload has all the parameter values that the user asked for. ESMFold's
// "convert" parameter is stored only if the model is cast to 16 bits on the GPU, so values that mean no such cast also
// match a workload without that parameter. So does an empty value, for any parameter.
func HasParams(w proto.Workload, asked map[string]string) bool {
	for name, value := range asked {
		harmless := name == "convert" && (value == "cpu" || value == "gpu" && asked["stem"] == "float32")
		got := w.Params[name]
		isImplied := harmless && got == "" && w.Name == workloads.ESMFold
		if got != value && !isImplied {
			return false
		}
	}
	return true
}
