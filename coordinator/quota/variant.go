package quota

import (
	"cmp"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// preferDefaults narrows several variants of a built-in workload down to those that are
// loaded in the default way, as far as the question leaves that open and any is.
func preferDefaults(all []*known, q Question) []*known {
	defaults := workloads.Defaults(q.Workload)
	for _, name := range []string{"convert", "stem", "dtype", "residues"} {
		usual := slices.DeleteFunc(slices.Clone(all), func(k *known) bool { return k.group.Workload.Params[name] != defaults[name] })
		if name == "stem" && len(usual) == 0 {
			usual = slices.DeleteFunc(slices.Clone(all), func(k *known) bool { return k.group.Workload.Params[name] != "float16" })
		}
		if defaults != nil && len(usual) > 0 {
			all = usual
		}
	}
	return all
}

// withParams returns the variants that have the question's parameters. The error is a
// *Refusal that names the first parameter that none has.
func withParams(all []*known, q Question) ([]*known, error) {
	asked := map[string]string{}
	for _, name := range slices.Backward(slices.Sorted(maps.Keys(q.Params))) { // stem before convert, which depends on it
		asked[name] = q.Params[name]
		left := slices.DeleteFunc(slices.Clone(all), func(k *known) bool { return !hasParams(k.group.Workload, asked) })
		if len(left) == 0 {
			hint := ""
			if _, err := workloads.Open(q.Workload, q.Params); err == nil {
				hint = ", or use the built-in data (--server none)"
			}
			return nil, refusef(NotCovered, "no %s sweep covers workload %s with %s=%s; values of %s covered: %s. Add it to a matrix%s", q.Origin, q.Workload, name, asked[name],
				name, namesOf(all, func(k *known) string { return cmp.Or(k.group.Workload.Params[name], "(not set)") }), hint)
		}
		all = left
	}
	return all, nil
}

// hasParams reports whether a workload has the parameters that a question names. A matrix
// leaves ESMFold's convert out where nothing is converted on the GPU.
func hasParams(w proto.Workload, asked map[string]string) bool {
	if convert := asked["convert"]; w.Name == workloads.ESMFold && w.Params["convert"] == "" && (convert == "cpu" || convert == "gpu" && asked["stem"] == "float32") {
		asked = maps.Clone(asked)
		delete(asked, "convert")
	}
	return within(asked, w.Params)
}
