package runtable

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// settings are what makes a group, apart from the versions of the driver, CUDA and torch.
type settings struct {
	workload, params, env, gpu string
	chunkSize                  int
}

func (g RunGroup) settings() settings {
	return settings{g.Workload.Name, proto.EnvString(g.Workload.Params), proto.EnvString(g.Env), g.GPU, g.ChunkSize}
}

// shareSmallGroups gives the runs of each group that is too small for a fit to the groups that differ from it only in
// their versions. Their fits will answer in its place, and must not do so below its runs.
func shareSmallGroups(groups []RunGroup) {
	runs := map[settings][]fit.Point{}
	for _, g := range groups {
		if g.isTooSmall() {
			points := lists.Map(g.Fitted(), func(r Row) fit.Point { return r.Point })
			runs[g.settings()] = append(runs[g.settings()], append(points, g.unfitted...)...)
		}
	}
	for i := range groups {
		groups[i].borrowed = runs[groups[i].settings()]
	}
}

func (g RunGroup) isTooSmall() bool {
	rows := g.Fitted()
	needed := 3
	if slices.ContainsFunc(rows, func(r Row) bool { return r.Point.Weights > 0 }) {
		needed = 2
	}
	return len(groupBySize(rows)) < needed
}

// coverBorrowed raises a model's upper bounds to the borrowed runs, and says so if any is higher than its own.
func (g RunGroup) coverBorrowed(m fit.Model) fit.Model {
	if len(g.borrowed) == 0 {
		return m
	}
	raised := m.Covering(g.borrowed)
	if !slices.Equal(raised.Others, m.Others) {
		raised.Notes = append(slices.Clone(m.Notes),
			"upper bounds also cover runs under other drivers or torch versions, which are too few for their own fit")
	}
	return raised
}
