package api

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/formulaset"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxDrivers bounds the work of one request, as it does for quotas.
const maxDrivers = 32

// acrossDrivers returns one cap and one reserve for each workload, GPU and settings, which hold under every driver
// that the query names. Its second result lists the drivers that only an estimate covers, or nothing does.
func (d *adviser) acrossDrivers(ctx context.Context, q FormulaQuery, sets []formulaset.Set) (out []formulaset.Set, missing []proto.MissingFormula) {
	var order []registry.GroupKey
	families := map[registry.GroupKey][]formulaset.Set{}
	for _, set := range sets {
		like := set[0]
		like.Group.Driver, like.Group.CUDA, like.Group.Torch = "", "", ""
		key := registry.KeyOf(like)
		if families[key] == nil {
			order = append(order, key)
		}
		families[key] = append(families[key], set)
	}
	view, _ := d.look()
	fleet := quota.Adviser{View: view, Index: &d.subjects, Agents: func() []proto.AgentInfo { return d.knownAgents(ctx) }}
	for _, key := range order {
		drivers := fleet.ListDrivers(q.driverNames(), key.Origin, families[key][0][0].Group.GPU)
		merged, gaps := d.mergeDrivers(ctx, families[key], drivers)
		out, missing = append(out, merged), append(missing, gaps...)
	}
	return out, missing
}

// mergeDrivers raises the formulas of the group that covers most sizes until they hold under each of the drivers.
// It leaves out a formula for which that cannot be shown.
func (d *adviser) mergeDrivers(ctx context.Context, family []formulaset.Set, drivers []string) (out formulaset.Set, missing []proto.MissingFormula) {
	named := slices.DeleteFunc(slices.Clone(family), func(s formulaset.Set) bool { return !slices.Contains(drivers, s[0].Group.Driver) })
	base := widest(named)
	if base == nil {
		base = widest(family)
	}
	out = slices.Clone(base)
	for _, driver := range drivers {
		var gap *proto.MissingFormula
		out = slices.DeleteFunc(out, func(c proto.Coefficients) bool { return !c.IsLimit() })
		for i, c := range out {
			covered := false
			for _, set := range named {
				if set[0].Group.Driver == driver {
					var filled bool
					out[i], filled = formulaset.Raise(out[i], set.Target(c.Target))
					covered = covered || filled
				}
			}
			if covered {
				continue
			}
			gap = &proto.MissingFormula{Group: c.Group, QuotaKind: c.QuotaKind, Origin: c.Origin, Reason: string(quota.UnknownDriver),
				Targets: []string{proto.TargetCap, proto.TargetReserve}, Message: fmt.Sprintf("driver %s has no formulas of its own for "+
					"some or all sizes, so those are unchecked estimates or are left out: sweep these settings under it", driver)}
			gap.Group.Driver, gap.Group.CUDA, gap.Group.Torch = driver, "", ""
			out[i] = d.carryOver(ctx, out[i], driver)
		}
		if gap != nil {
			missing = append(missing, *gap)
		}
	}
	out = slices.DeleteFunc(out, func(c proto.Coefficients) bool { return !c.IsLimit() })
	label(out, named, drivers)
	return out, missing
}

// widest returns the group whose caps cover most sizes, or nil if none has a cap.
func widest(sets []formulaset.Set) (best formulaset.Set) {
	most := 0.0
	for _, set := range sets {
		area := 0.0
		for _, c := range set.Target(proto.TargetCap) {
			area += formulaset.Area(c.Domain)
		}
		if area > most {
			best, most = set, area
		}
	}
	return best
}

// carryOver adds to a formula what the quota for its largest size grows by under another driver, and marks it
// as unchecked. Without such a quota it returns an item that has no target.
func (d *adviser) carryOver(ctx context.Context, c proto.Coefficients, driver string) proto.Coefficients {
	g := c.Group
	var answers []Recommendation
	for _, drivers := range []string{g.Driver, g.Driver + "," + driver} {
		q := quota.Question{SeqLen: c.Domain.SeqLen[1], Batch: c.Domain.Batch[1], Kind: proto.QuotaAllocator, Origin: c.Origin,
			Subject: quota.Subject{Workload: g.Workload.Name, Params: g.Workload.Params, GPU: g.GPU, Driver: drivers, ChunkSize: g.ChunkSize, Env: g.Env}}
		answer, err := answered(ctx, d, func(a quota.Adviser) (Recommendation, error) { return a.Answer(quota.Job{Question: q}) })
		if err != nil {
			return proto.Coefficients{}
		}
		answers = append(answers, answer.Body)
	}
	inside := answers[1].AllocatorCap - answers[0].AllocatorCap
	c = formulaset.Add(c, "slack", float64(inside))
	if c.Target == proto.TargetReserve {
		c = formulaset.Add(c, "context", float64(answers[1].Card-answers[0].Card-inside))
	}
	c.Checked = &proto.Checked{}
	c.Notes = append(slices.Clip(c.Notes), fmt.Sprintf("NOT MEASURED yet under driver %s: estimated from driver %s", driver, g.Driver))
	return c
}

// label names the drivers in merged formulas. Their revision is the sum of the groups', so it grows with each fit.
func label(merged formulaset.Set, named []formulaset.Set, drivers []string) {
	for i := range merged {
		c, revision := &merged[i], 0
		for _, set := range named {
			revision += set[0].Revision
			if set[0].Group.CUDA != c.Group.CUDA {
				c.Group.CUDA = ""
			}
			if set[0].Group.Torch != c.Group.Torch {
				c.Group.Torch = ""
			}
		}
		c.Group.Driver, c.Revision = strings.Join(drivers, ","), cmp.Or(revision, c.Revision)
	}
}
