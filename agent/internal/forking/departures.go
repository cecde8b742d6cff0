package forking

import (
	"slices"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// A comparison vouches only for forks that import as the compared ones have. An import can change what other packages
// do, and a variable what an import does, at sizes where that makes a difference although it has made none at the ends.
// The runner's oomfleet_departures.py finds what this file judges.
//
// The ends of a sweep are mostly round sizes, at which a job may skip its workarounds. A third comparison would cost
// each agent two more imports, and vouch only for its own size, so every fork is watched instead. The price is that a
// job with a harmless patch may run fresh.

// FindDeparture says why a forked run does not count, as a clause about the job, or returns "". It is for any fork,
// compared or not.
func (g *Group) FindDeparture(cell proto.Cell, fork Run) string {
	for _, load := range fork.Loads {
		if load.Departure != "" {
			return load.Departure
		}
		if load.Variable != "" && !isRunners(load, cell) && !slices.Contains(g.start.plan.variables, load.Variable) {
			return "it sets " + load.Variable + " only in some of its runs"
		}
	}
	return ""
}

// FindOtherImports is like FindDeparture, for a fork that is not compared with a fresh run itself.
func (g *Group) FindOtherImports(cell proto.Cell, fork Run) string {
	if !fork.HasPassed() { // it may have ended before an import
		return ""
	}
	reused, variable := g.listReused(cell, fork)
	lacking := lists.Keep(g.listAlwaysReused(), func(module string) bool { return !slices.Contains(reused, module) })
	switch {
	case len(lacking) == 0:
		return ""
	case slices.ContainsFunc(fork.Loads, func(load Load) bool { return load.Reused == lacking[0] }):
		return "it sets " + variable + " before it imports " + lacking[0] + " only in some of its runs"
	}
	return "it imports " + lacking[0] + " only in some of its runs"
}

// isRunners reports whether the runner has set a variable. The job may give the same one another value.
func isRunners(load Load, cell proto.Cell) bool {
	_, isGiven := cell.Env[load.Variable]
	_, isThereAlready := runner.ReadAtImport(cell.Env)[load.Variable]
	return (isGiven && !isThereAlready && !load.IsOwn) || load.Variable == askNVML
}

// listReused returns the modules that a fork has reused until a variable of the job's was in force, and that variable.
func (g *Group) listReused(cell proto.Cell, fork Run) (modules []string, variable string) {
	for _, load := range fork.Loads {
		_, isShared := g.start.python.classify(load)
		if load.IsInForce && !isShared && !isRunners(load, cell) {
			return modules, load.Variable
		}
		if load.Reused != "" {
			modules = append(modules, load.Reused)
		}
	}
	return modules, ""
}

// listAlwaysReused returns the modules that all of this agent's compared forks have reused. The plan has more, since
// some packages import a submodule only if it is not yet their attribute.
func (g *Group) listAlwaysReused() (modules []string) {
	compared := lists.Keep(g.listOwn(), func(r *Reference) bool { return r.IsConfirmed })
	for i, r := range compared {
		if i == 0 {
			modules = r.reused
		}
		modules = keepCommon(modules, r.reused)
	}
	return modules
}
