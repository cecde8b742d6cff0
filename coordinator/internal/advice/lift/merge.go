package lift

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Merged is a formula that holds for each part of a question.
type Merged struct {
	// Set is empty if no group has a cap.
	Set formulaset.Set
	// Base is the group whose pieces it has, and Groups are all that answer for a part.
	Base   *Group
	Groups []*Group
	// Missing names the drivers for which some sizes are only estimated.
	Missing []proto.MissingFormula
	// Versions says that it covers several versions of the job. It may have no message.
	Versions warning.Warning
}

// Merge raises the pieces of the group that has most sizes until they hold for every part. groups are those of one job,
// in any version and under any driver and torch. With mayCut, a piece is cut where the sizes of a part's own formula
// or its tested sizes end, so that no more of it is an estimate or untested than need be.
func Merge(fleet *parts.Fleet, groups []*Group, drivers []parts.Driver, mayCut bool) (m Merged) {
	groups = lists.Keep(groups, (*Group).HasCap)
	if len(groups) == 0 {
		return m
	}
	answers, _ := parts.Ask(fleet.List(describeScope(groups, drivers)),
		func(_ parts.Part, from parts.Key) ([]*Group, bool, error) {
			isAsked := func(g *Group) bool {
				return g.table == from.Table && (from.Torch == "" || g.Group().Torch == from.Torch)
			}
			return lists.Keep(groups, isAsked), true, nil // the scope has only results with a formula
		})
	if len(answers) == 0 {
		return m
	}
	m.Base = chooseBase(answers)
	m.Set = slices.Clone(m.Base.Serve())
	m.Versions = parts.DescribeVersions(fleet, answers)
	for _, a := range answers {
		m.add(a, mayCut)
	}
	for i, c := range m.Set {
		m.Set[i].Checked = m.countChecks(c)
	}
	return m
}

// countChecks returns a piece's counts for its own sizes, which after a cut or a raise are not those that it came with.
// It takes the group that has the fewest check runs there.
func (m *Merged) countChecks(c proto.Coefficients) *proto.Checked {
	isBase := len(m.Groups) == 1 && len(m.Set) == len(m.Base.Serve())
	if isBase || c.Checked == nil || c.Checked.Runs == 0 {
		return c.Checked
	}
	checked := *c.Checked
	checked.RunsInDomain = checked.Runs
	for _, g := range m.Groups {
		own := models.CountChecks(g.checks(), c.Domain)
		if len(g.Sizes().Within(c.Domain)) > 0 && own.RunsInDomain <= checked.RunsInDomain {
			checked.RunsInDomain = own.RunsInDomain
			checked.MissesInDomain = own.MissesInDomain
		}
	}
	return &checked
}

func describeScope(groups []*Group, drivers []parts.Driver) parts.Scope {
	scope := parts.Scope{Origin: groups[0].table.Origin, GPU: groups[0].Group().GPU, Drivers: drivers}
	for _, same := range lists.Group(groups, func(g *Group) *facts.Table { return g.table }) {
		torches := lists.Distinct(same, func(g *Group) string { return g.Group().Torch })
		scope.Results = append(scope.Results, parts.Results{Table: same[0].table, Torches: torches})
	}
	return scope
}

// chooseBase returns the first group with most sizes, by preference one that has its part's driver. Between versions of
// the job with as many sizes, it takes the one that needs more.
func chooseBase(answers []parts.Answered[[]*Group]) (base *Group) {
	candidates := lists.Keep(answers, func(a parts.Answered[[]*Group]) bool { return a.HasDriverOf(a.From) })
	if len(candidates) == 0 {
		candidates = answers
	}
	for _, a := range candidates {
		for _, g := range a.Answer {
			if base == nil || cmp.Or(cmp.Compare(g.Sizes().Count(), base.Sizes().Count()),
				compareVersions(g, base)) > 0 {
				base = g
			}
		}
	}
	return base
}

func compareVersions(a, b *Group) int {
	if a.Group().Workload.Equal(b.Group().Workload) {
		return 0
	}
	return cmp.Compare(b.Serve().Lack(a.Serve()), a.Serve().Lack(b.Serve()))
}

// add raises the formula until it holds for one more part. Where the part's groups have no piece, the base stands in.
func (m *Merged) add(a parts.Answered[[]*Group], mayCut bool) {
	groups := lists.Map(a.Answer, func(g *Group) *Group { return g.forPart(a.Part, nil) })
	m.Groups = lists.AddNew(m.Groups, groups...)
	var sizes formulaset.Sizes
	for _, g := range groups {
		sizes = append(sizes, g.Sizes().Without(sizes...)...)
	}
	if mayCut {
		m.Set = m.Set.CutAt(sizes).CutAt(listUntested(groups))
	}
	standIn := m.Base.forPart(a.Part, sizes)
	warnOf := func(from parts.Key) warning.List {
		return m.Base.fleet.Advise(m.Base.situation().Place().On(a.Part), a.Part.Warnings(from))
	}
	isEstimated := !a.HasDriverOf(a.From)
	for i, c := range m.Set {
		if !c.IsLimit() {
			continue
		}
		for _, g := range groups {
			c = formulaset.Raise(c, g.Serve().Target(c.Target))
		}
		c = formulaset.Warn(c, warnOf(a.From)...)
		if !sizes.Covers(c.Domain) {
			from := m.Base.key()
			c = formulaset.Warn(formulaset.Raise(c, standIn.Serve().Target(c.Target)), warnOf(from)...)
			m.Groups = lists.AddNew(m.Groups, standIn)
			isEstimated = isEstimated || !a.HasDriverOf(from)
		}
		m.Set[i] = c
	}
	isListed := func(missing proto.MissingFormula) bool { return missing.Group.Driver == a.Driver.Version }
	if isEstimated && !slices.ContainsFunc(m.Missing, isListed) {
		m.Missing = append(m.Missing, describeMissing(m.Base.Set[0], a.Driver.Version))
	}
}

// listUntested returns the sizes for which no run vouches in some groups' formulas.
func listUntested(groups []*Group) (sizes formulaset.Sizes) {
	for _, g := range groups {
		for _, c := range g.Serve().Target(proto.TargetCap) {
			if formulaset.Warnings(c).Has(warning.Untested) {
				sizes = append(sizes, c.Domain)
			}
		}
	}
	return sizes
}

func describeMissing(like proto.Coefficients, driver string) proto.MissingFormula {
	group := like.Group
	group.Driver = driver
	group.CUDA = ""
	group.Torch = ""
	return proto.MissingFormula{
		Group:     group,
		QuotaKind: like.QuotaKind,
		Origin:    like.Origin,
		Reason:    string(answer.UnknownDriver),
		Targets:   []string{proto.TargetCap, proto.TargetReserve},
		Message: fmt.Sprintf("driver %s has no formulas of its own for some or all sizes, so those are untested "+
			"estimates: sweep these settings under it", driver),
	}
}
