package matrix

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// diffPlan is what one matrix diff compares: at least one pair of sides, and several for several GPU models.
type diffPlan struct {
	pairs [][2]diffSide
	// notes tell of rollouts that are left out. unfinished is set if one of them is still running, and open if one is open.
	notes            []string
	unfinished, open bool
	// standing is that of the later side's matrix. It is nil for a file.
	standing *api.Standing
}

// planDiff reads what the arguments name. The plan has its standing even if there is nothing to compare.
func (a *app) planDiff(ctx context.Context, args []string, f diffFlags) (plan diffPlan, err error) {
	switch {
	case len(args) == 1 && len(f.drivers)+len(f.torches) == 0 && len(f.gpus) < 2:
		return a.planRollouts(ctx, args[0], pick(f.gpus, 0))
	case len(args) == 1 && len(f.drivers) < 2 && len(f.torches) < 2 && len(f.gpus) < 2:
		return plan, exitcode.Usagef("name two sweeps, or compare two drivers of one sweep with --driver X --driver Y")
	case len(args) == 2 && args[0] == "-" && args[1] == "-":
		return plan, exitcode.Usagef("only one side can be stdin")
	}
	var sides [2]diffSide
	for i, name := range args {
		if sides[i], err = a.diffSide(ctx, name); err != nil {
			return plan, err
		}
	}
	if len(args) == 1 {
		sides[1] = sides[0]
		if r := sides[0].Report.Rollout; r != nil && r.Verdict != nil && slices.Equal(f.torches, []string{r.Verdict.From.Torch, r.Verdict.To.Torch}) {
			return a.planRollouts(ctx, sides[0].Name, "") // each version has a sweep of its own
		}
	}
	plan.standing = askStanding(ctx, sides[1].client, sides[1].Report)
	for i := range sides {
		sides[i].GPU, sides[i].Driver, sides[i].Torch = pick(f.gpus, i), pick(f.drivers, i), pick(f.torches, i)
	}
	if len(f.gpus) == 0 {
		plan.pairs = splitByModel(sides)
	}
	if len(plan.pairs) == 0 {
		plan.pairs = [][2]diffSide{sides}
	}
	for i := range plan.pairs {
		if err := cmp.Or(plan.pairs[i][0].resolveBranch(), plan.pairs[i][1].resolveBranch()); err != nil {
			return plan, err
		}
	}
	return plan, nil
}

// matchDrivers returns the drivers of the side's GPU model that its --driver stands for, or all without one.
func (s *diffSide) matchDrivers() []string {
	report := s.Report
	if s.GPU != "" {
		report = diff.OnGPU(report, s.GPU)
	}
	if s.Driver == "" {
		return diff.Drivers(report)
	}
	return matrix.MatchDrivers(s.Driver, diff.Drivers(report))
}

// resolveBranch replaces a branch like 580 by the side's one driver of that branch. If the side has none, the
// comparison says so.
func (s *diffSide) resolveBranch() error {
	drivers := s.matchDrivers()
	switch {
	case s.Driver == "" || len(drivers) == 0:
		return nil
	case len(drivers) > 1:
		return exitcode.Usagef("--driver %s stands for several drivers of %s: name one of %s",
			s.Driver, s.Name, strings.Join(drivers, ", "))
	}
	s.Driver = drivers[0]
	return nil
}

// pick returns a flag's value for one side: it is given once for both, or twice.
func pick(values []string, side int) string {
	if len(values) == 0 {
		return ""
	}
	return values[min(side, len(values)-1)]
}

// splitByModel returns a pair for each GPU model that both sides have under their drivers.
func splitByModel(sides [2]diffSide) (pairs [][2]diffSide) {
	for _, gpu := range diff.GPUs(sides[1].Report) {
		sides[0].GPU = gpu
		sides[1].GPU = gpu
		isOnBothSides := slices.Contains(diff.GPUs(sides[0].Report), gpu)
		if isOnBothSides && len(sides[0].matchDrivers()) > 0 && len(sides[1].matchDrivers()) > 0 {
			pairs = append(pairs, sides)
		}
	}
	return pairs
}

// planRollouts finds what to compare for a single file, sweep id or matrix name. gpu limits it to one model.
func (a *app) planRollouts(ctx context.Context, name, gpu string) (plan diffPlan, err error) {
	named, err := a.diffSide(ctx, name)
	if err != nil {
		return plan, err
	}
	plan, err = a.pairRollouts(ctx, named, name, gpu)
	plan.standing = askStanding(ctx, named.client, named.Report)
	return plan, err
}

// pairRollouts is planRollouts once the named side has been read.
func (a *app) pairRollouts(ctx context.Context, named diffSide, name, gpu string) (plan diffPlan, err error) {
	if r := named.Report.Rollout; r != nil && r.Verdict != nil && r.Verdict.Base == named.Report.Matrix.ID { // an earlier release compared two versions of torch within one sweep
		sides := [2]diffSide{named, named}
		sides[0].Torch, sides[1].Torch = r.Verdict.From.Torch, r.Verdict.To.Torch
		return diffPlan{pairs: [][2]diffSide{sides}}, nil
	}
	if named.client == nil {
		if plan.pairs = pairDrivers(named, gpu); len(plan.pairs) == 0 {
			return plan, exitcode.Usagef("%s has one driver only: name two sweeps, the older first", name)
		}
		return plan, nil
	}
	sweeps, list, err := a.sweepsAndRollouts(ctx, named.client)
	if err != nil {
		return plan, err
	}
	choice := chooseRollouts(name, gpu, sweeps.Sweeps, list.Rollouts)
	if choice.newest == "" && gpu != "" {
		return plan, exitcode.Usagef("%s has no cells on the GPU %s; fleetctl matrix list shows the models of each sweep", name, gpu)
	}
	plan = choice.diffPlan
	for _, r := range choice.shown {
		// An open rollout keeps its baseline, so that the report agrees with the list and the metric.
		sides, err := a.fleetSides(ctx, named.client, diff.Stack{Sweep: proto.MatrixRef{ID: r.Before}, GPU: r.BeforeGPU, Driver: r.BeforeDriver}, diff.Stack{Sweep: r.Sweep, GPU: r.GPU, Driver: r.Driver})
		if err != nil {
			return plan, err
		}
		plan.pairs = append(plan.pairs, sides)
	}
	if !choice.newestByDefault {
		return plan, nil
	}
	sides, err := a.defaultSides(ctx, named.client, cmp.Or(choice.newest, named.Report.Matrix.ID), gpu)
	switch {
	case err == nil:
		plan.pairs = slices.Insert(plan.pairs, 0, sides)
	case len(plan.pairs) == 0 && gpu == "":
		plan.pairs = a.pairEachModel(ctx, named.client, sweeps.Sweeps, choice.newest)
	}
	if len(plan.pairs) == 0 {
		return plan, a.Explain(err)
	}
	return plan, nil
}

// pairEachModel lets the fleet choose a baseline for each GPU model of a sweep that has several and no rollout, as
// when it was measured again and nothing changed.
func (a *app) pairEachModel(
	ctx context.Context, client *api.Client, sweeps []registry.Summary, id proto.MatrixID,
) (pairs [][2]diffSide) {
	at := slices.IndexFunc(sweeps, func(s registry.Summary) bool { return s.Matrix.ID == id })
	if at < 0 || len(modelsOf(sweeps[at])) < 2 {
		return nil
	}
	for _, model := range modelsOf(sweeps[at]) {
		if sides, err := a.defaultSides(ctx, client, id, model); err == nil {
			pairs = append(pairs, sides)
		}
	}
	return pairs
}

// pairDrivers pairs the two newest drivers of each GPU model of one sweep. gpu limits it to one model.
func pairDrivers(s diffSide, gpu string) (pairs [][2]diffSide) {
	for _, model := range diff.GPUs(s.Report) {
		before, after, several := rollout.DriversToCompare(diff.OnGPU(s.Report, model), nil)
		if several && (gpu == "" || cards.SameGPU(gpu, model)) {
			sides := [2]diffSide{s, s}
			sides[0].GPU, sides[0].Driver, sides[1].GPU, sides[1].Driver = model, before, model, after
			pairs = append(pairs, sides)
		}
	}
	return pairs
}

// defaultSides lets the fleet choose the baseline of a sweep.
func (a *app) defaultSides(ctx context.Context, client *api.Client, id proto.MatrixID, gpu string) ([2]diffSide, error) {
	question := url.Values{"after": {string(id)}}
	if gpu != "" {
		question.Set("after_gpu", gpu)
	}
	found, err := client.CompareSweeps(ctx, question)
	if err != nil {
		return [2]diffSide{}, err
	}
	return a.fleetSides(ctx, client, found.Before, found.After)
}

func (a *app) fleetSides(ctx context.Context, client *api.Client, before, after diff.Stack) (sides [2]diffSide, err error) {
	for i, stack := range []diff.Stack{before, after} {
		if sides[i], err = a.fleetSide(ctx, client, string(stack.Sweep.ID)); err != nil {
			return sides, err
		}
		sides[i].GPU, sides[i].Driver = stack.GPU, stack.Driver
	}
	return sides, nil
}

// rolloutChoice is what matrix diff shows for a sweep id or a matrix name.
type rolloutChoice struct {
	shown []api.RolloutSummary
	// newest is the newest sweep. If newestByDefault is set, it is not among shown, and the fleet chooses its baseline.
	newest          proto.MatrixID
	newestByDefault bool
	diffPlan        // its pairs are left to the caller
}

// chooseRollouts picks the newest sweep's rollouts and, for each other GPU model and driver, its newest rollout if that
// is open.
func chooseRollouts(name, gpu string, sweeps []registry.Summary, rollouts []api.RolloutSummary) (c rolloutChoice) {
	wanted := func(model string) bool { return gpu == "" || cards.SameGPU(gpu, model) }
	sweeps = slices.DeleteFunc(sweepsCalled(name, sweeps), func(s registry.Summary) bool { return !slices.ContainsFunc(modelsOf(s), wanted) })
	bySweep, seen := groupBySweep(rollouts), map[string]bool{}
	for i, s := range sweeps {
		var own []api.RolloutSummary
		for _, model := range modelsOf(s) {
			key := string(s.Origin) + " " + model
			if seen[key] || !wanted(model) {
				continue
			}
			seen[key] = true
			found := slices.DeleteFunc(slices.Clone(bySweep[s.Matrix.ID]), func(r api.RolloutSummary) bool { return r.GPU != "" && r.GPU != model })
			if len(found) == 0 && s.State == registry.SweepRunning {
				c.notes, c.unfinished = append(c.notes, fmt.Sprintf("%s is still running, so this report leaves out the %s", s.Matrix.ID, diff.ShortGPU(model))), true
			}
			own = append(own, found...)
		}
		if i > 0 || len(modelsOf(s)) == 1 {
			own = slices.DeleteFunc(own, func(r api.RolloutSummary) bool { return !r.Open && !hasOpen(bySweep[r.SameAs], r.GPU) })
		}
		if i == 0 {
			c.newest, c.newestByDefault = s.Matrix.ID, len(own) == 0
		}
		c.shown = append(c.shown, own...)
	}
	for _, s := range sweeps {
		for _, r := range bySweep[s.Matrix.ID] {
			shown := slices.ContainsFunc(c.shown, func(o api.RolloutSummary) bool {
				return o.GPU == r.GPU && (o.Sweep == r.Sweep || o.SameAs == r.Sweep.ID)
			})
			hasOtherDriver := !slices.Contains(strings.Split(sweeps[0].Driver, ", "), r.Driver)
			switch {
			case !r.Open || shown || !wanted(r.GPU):
			case hasOtherDriver && !r.Earlier: // it still says what the GPUs with its driver need
				c.shown = append(c.shown, r)
			default:
				const form = "an earlier rollout is still open: %s (fleetctl matrix diff %s)"
				c.open = true
				c.notes = append(c.notes, fmt.Sprintf(form, describeRollout(r), r.Sweep.ID))
			}
		}
	}
	return c
}

func hasOpen(rollouts []api.RolloutSummary, gpu string) bool {
	return slices.ContainsFunc(rollouts, func(r api.RolloutSummary) bool { return r.Open && r.GPU == gpu })
}

// sweepsCalled returns the sweep with an id, or else the sweeps of a matrix name. It leaves out repeats, and
// cancelled sweeps unless there is no other.
func sweepsCalled(name string, sweeps []registry.Summary) (called []registry.Summary) {
	var cancelled []registry.Summary
	for _, s := range sweeps {
		repeat := s.Rollout != nil && s.Rollout.Trigger != nil && s.Rollout.Trigger.Kind == proto.TriggerRepeat
		switch {
		case string(s.Matrix.ID) == name:
			return []registry.Summary{s}
		case s.Matrix.Name != name || repeat:
		case s.State == registry.SweepCancelled:
			cancelled = append(cancelled, s)
		default:
			called = append(called, s)
		}
	}
	if len(called) == 0 {
		return cancelled
	}
	return called
}
