package forking

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// askNVML is the variable that a warm interpreter sets during its imports.
const askNVML = "PYTORCH_NVML_BASED_CUDA_CHECK"

// Load is a file whose code a run has begun to execute, a variable that the top-level code of a file has set, or
// something that a fork has noticed.
type Load struct {
	File     string
	Variable string
	// IsInForce says that the variable still has its new value when the next file is loaded.
	IsInForce bool
	// Module is the file's name as a module of an installed package, or "".
	Module string
	// IsOwn says that it belongs to neither a package, nor Python, nor the agent.
	IsOwn bool

	// Reused is a module that a fork has imported, and that was there already. File is empty then.
	Reused string
	// Departure says why a fork may differ from a fresh run, as a clause about the job. File is empty then.
	Departure string
}

// Plan is what a warm interpreter reads when it starts.
type Plan struct {
	Options []string `json:"options"`
	Target  []string `json:"target"`
	// Modules are to be imported, in this order.
	Modules []Module `json:"modules"`
	// Files are all that those imports may execute, beside Python's own.
	Files []string `json:"files"`
	// variables are those that the job is known to set.
	variables []string
}

// Module is one of an installed package.
type Module struct {
	Name string `json:"name"`
	File string `json:"file"`
}

// newPlan takes the installed packages that a fresh run has imported. It stops at the first that may have read a
// variable which anything but their imports has set. Without torch among them, it says why the job runs fresh.
func newPlan(python Python, loads []Load) (plan *Plan, freshBecause string) {
	plan = &Plan{Options: append([]string{}, python.Options...), Target: python.Target, variables: listVariables(loads)}
	freshBecause = "it imports no installed torch"
	for _, load := range loads {
		isOwn, isShared := python.classify(load)
		if load.IsInForce && !isShared {
			freshBecause = "it sets " + load.Variable + " before it imports torch"
			break
		}
		if load.Variable == "" && !isOwn {
			plan.Files = append(plan.Files, load.File)
		}
		if load.Variable == "" && isShared {
			plan.Modules = append(plan.Modules, Module{Name: load.Module, File: load.File})
		}
	}
	if !slices.ContainsFunc(plan.Modules, func(m Module) bool { return m.Name == "torch" }) {
		return nil, freshBecause
	}
	return plan, ""
}

// classify tells the job's own code, and the installed modules that forks can share.
func (p Python) classify(load Load) (isOwn, isShared bool) {
	isOwn = load.IsOwn || (load.Module != "" && topLevel(load.Module) == p.ownPackage())
	return isOwn, load.Module != "" && !isOwn
}

// narrow returns the part of a plan that another has too. That is the plan itself, unless the other lacks a module.
func (p *Plan) narrow(other *Plan) *Plan {
	p.variables = lists.AddNew(p.variables, other.variables...)
	modules := keepCommon(p.Modules, other.Modules)
	if len(modules) == len(p.Modules) {
		return p
	}
	narrowed := *p
	narrowed.Modules, narrowed.Files = modules, keepCommon(p.Files, other.Files)
	return &narrowed
}

func keepCommon[T comparable](items, others []T) []T {
	isAmongOthers := make(map[T]bool, len(others))
	for _, other := range others {
		isAmongOthers[other] = true
	}
	return lists.Keep(items, func(item T) bool { return isAmongOthers[item] })
}

func listVariables(loads []Load) (names []string) {
	for _, load := range loads {
		if load.Variable != "" {
			names = lists.AddNew(names, load.Variable)
		}
	}
	return names
}
