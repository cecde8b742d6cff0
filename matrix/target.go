package matrix

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// target is one GPU model that a matrix makes cells for.
type target struct {
	gpu string
	// drivers are the only drivers that get cells on this model. If it is nil, every driver of the matrix does.
	drivers []string
	// workload is the spec's, with the text that this model's agents have for a command.
	workload proto.Workload
}

func (t target) hasDriver(version string) bool {
	return t.drivers == nil || slices.Contains(t.drivers, version)
}

// resolve puts the registered agents' GPU models and drivers in the place of
// `installed`, and gives notice of what no agent has.
func (r *reader) resolve(spec *Spec, stacks []proto.Stack) {
	at, driversOf := cmp.Or(spec.gpuAt, spec.axes.at), map[string][]string{}
	for _, s := range stacks {
		driversOf[s.GPU] = append(driversOf[s.GPU], s.Driver)
	}
	models := sortedTexts(maps.Keys(driversOf))
	switch {
	case spec.GPU == Installed && len(models) == 0:
		r.fail(at, "target.gpu is installed, but no agent is registered; start one, or name the model")
		spec.GPU = ""
	case spec.GPU == Installed && len(models) == 1:
		spec.GPU = models[0]
	case spec.GPU != Installed && spec.GPU != "":
		spec.GPU = r.matchGPU(at, spec.GPU, models)
	}
	if spec.GPU != Installed {
		models = []string{spec.GPU}
	}
	var drivers []string
	for _, model := range models {
		t := target{gpu: model, workload: spec.Workload}
		if len(models) > 1 {
			t.drivers = sortedTexts(slices.Values(driversOf[model]))
		}
		spec.targets = append(spec.targets, t)
		drivers = append(drivers, driversOf[model]...)
	}
	drivers = sortedTexts(slices.Values(drivers))
	r.drivers("axes.driver", spec.GPU, &spec.axes, drivers)
	r.requireDriver(spec, drivers)
	for _, rules := range [][]selection{spec.exclude, spec.include} {
		for i := range rules {
			r.drivers("driver", spec.GPU, &rules[i], drivers)
		}
	}
}

// dropUnusableTargets leaves out, with a notice, each GPU model whose agents cannot run the
// matrix. It is an error if no model is left.
func (r *reader) dropUnusableTargets(spec *Spec, options Options) {
	at, several := cmp.Or(spec.commandAt, spec.axes.at), len(spec.targets) > 1
	var usable []target
	var reasons []string
	for _, t := range spec.targets {
		agents := slices.DeleteFunc(slices.Clone(options.Agents), func(a proto.AgentInfo) bool {
			return a.State == proto.AgentDraining || a.Stack.GPU != t.gpu || !spec.hasDriver(a.Stack.Driver)
		})
		var why string
		switch {
		case several && !slices.ContainsFunc(t.drivers, spec.hasDriver) && !spec.axes.broken[driverAxis]:
			why = fmt.Sprintf("its agents have driver %s, which the matrix does not list", strings.Join(t.drivers, ", "))
		case (several || options.Automatic) && lackQuotaKind(agents, spec.QuotaKind):
			why = fmt.Sprintf("its agents cannot enforce a %s quota", spec.QuotaKind)
		case several && len(agents) == 0 && len(options.Agents) > 0:
			why = "its agents are draining"
		default:
			t.workload, why = resolveCommand(t.workload, agents, options.Agents)
			if why == "" {
				why = refuseCommandParams(t.workload, spec)
			}
		}
		if why != "" && several {
			why = fmt.Sprintf("the %s is left out: %s", t.gpu, why)
		}
		if why != "" {
			reasons = append(reasons, why)
			continue
		}
		usable = append(usable, t)
	}
	report := r.notice
	if spec.targets = usable; len(usable) == 0 {
		report = r.fail
	}
	for _, why := range reasons {
		report(at, "%s", why)
	}
	r.idleAxes(spec)
	r.noticeUnfilled(spec)
}

// lackQuotaKind reports whether there are agents, and each has announced that it cannot enforce a kind of quota.
func lackQuotaKind(agents []proto.AgentInfo, kind proto.QuotaKind) bool {
	return len(agents) > 0 && !slices.ContainsFunc(agents, func(a proto.AgentInfo) bool {
		return len(a.QuotaKinds) == 0 || slices.Contains(a.QuotaKinds, kind)
	})
}

// hasDriver reports whether the spec has cells for a driver, once its drivers are resolved.
func (s *Spec) hasDriver(version string) bool {
	return s.axes.hasDriver(version) || slices.ContainsFunc(s.include, func(sel selection) bool { return sel.hasDriver(version) })
}

// countStacks returns how many pairs of GPU model and driver a selection has.
func (s *Spec) countStacks(sel selection) int {
	n := 0
	for _, t := range s.targets {
		for _, driver := range sel.values[driverAxis] {
			if !driver.absent && t.hasDriver(driver.text) {
				n++
			}
		}
	}
	return n
}
