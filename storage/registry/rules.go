package registry

import "github.com/oomfleet/oomfleet/proto"

// requestRules switches on the rules that every coordinator knows. Apply follows a rule only if the command asks for
// it, since an old log must give the same state as it did before the rule.
func requestRules(c *Command, v View) {
	requestKeepAll(c, v)
	requestMergeEqual(c)
	requestOneSeries(c)
	requestOpensOnlyChanges(c)
	requestSparesOtherTorch(c)
	requestComparesSizes(c)
	c.CarryRuns = c.MayLoseRuns()
	c.CarrySpread = c.MayLoseRuns()
	c.KeepLate = c.MayLoseRuns()
}

// requestKeepAll waits until KeepAll makes a difference.
func requestKeepAll(c *Command, v View) {
	if c.SetCoefficients != nil && len(v.History[c.SetCoefficients.Key]) >= HistoryLimit {
		edit(&c.SetCoefficients).KeepAll = true
	}
}

func requestMergeEqual(c *Command) {
	if c.AddSweep != nil {
		add := edit(&c.AddSweep)
		add.MergeEqual = add.Remeasure
	}
}

func requestOneSeries(c *Command) {
	if c.SetCoefficients != nil && c.SetCoefficients.Key.Origin != proto.OriginImported {
		edit(&c.SetCoefficients).OneSeries = true
	}
}

func requestOpensOnlyChanges(c *Command) {
	if c.AddSweep != nil {
		edit(&c.AddSweep).OpensOnlyChanges = true
	}
}

func requestSparesOtherTorch(c *Command) {
	if c.AddSweep != nil {
		add := edit(&c.AddSweep)
		add.SparesOtherTorch = add.Remeasure
	}
}

// requestComparesSizes leaves out built-in workloads, which are known to use their sizes.
func requestComparesSizes(c *Command) {
	if c.AddSweep == nil || len(c.AddSweep.Cells) == 0 {
		return
	}
	if c.AddSweep.Cells[0].Workload.IsUsersOwn() {
		edit(&c.AddSweep).ComparesSizes = true
	}
}
