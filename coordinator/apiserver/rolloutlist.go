package apiserver

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// rollouts keeps what the list of rollouts needs between requests.
type rollouts struct {
	*adviser
	policies rollout.Policies
	history  rollout.History

	mu          sync.Mutex // guards conclusions
	conclusions map[rolloutKey]conclusion
}

// rolloutKey identifies a rollout.
type rolloutKey struct {
	sweep       proto.MatrixID
	gpu, driver string
	// returnFrom is the baseline of a return, whose sweep may have a rollout of its own.
	returnFrom proto.MatrixID
}

func keyOf(c rollout.Comparison) rolloutKey {
	key := rolloutKey{sweep: c.After, gpu: c.To.GPU, driver: c.To.Driver}
	if c.IsReturn {
		key.returnFrom = c.Before
	}
	return key
}

// conclusion is what a comparison came to, and what that rested on.
type conclusion struct {
	basis    conclusionBasis
	lead     diff.Lead
	severity proto.Severity
	amounts  map[amountKey]amountChange
	// changesAmounts says that a cap, a reserve or a formula must change, or that a cell no longer fits its card.
	changesAmounts bool
	// refused is set if the two sides cannot be compared.
	refused bool
}

// conclusionBasis changes whenever a conclusion can: with a result or a fit on one of its stacks, or with a GPU that differs.
type conclusionBasis struct {
	comparison                rollout.Comparison
	restored, results, fitted uint64
	differing                 string
	// reported has the answers of a correction, which follow the fits a little later. Each change replaces it.
	reported *registry.ReportedSize
}

// isRollout reports whether a comparison with this conclusion is listed.
func (found conclusion) isRollout(view registry.View, c rollout.Comparison) bool {
	switch {
	case found.refused:
		return false
	case c.IsReturn: // going back seldom needs more
		return found.lead.Action == diff.ActionChange
	case view.Sweeps[c.After].OpensOnlyChanges && isRemeasurement(view, c):
		return found.changesAmounts
	}
	return found.lead.Action != diff.ActionNone || !isRemeasurement(view, c)
}

// concludedRollout is a rollout with its present severity, which is nil while there is no conclusion.
type concludedRollout struct {
	api.RolloutSummary
	severity *proto.Severity
}

// listWithin bounds the time that one list spends on new conclusions. The next list continues the work.
const listWithin = 15 * time.Second

func (r *rollouts) list(ctx context.Context) api.RolloutList {
	view, at := r.look()
	online, _ := r.recentAgents(ctx) // none while NATS is down
	out := api.RolloutList{Rollouts: []api.RolloutSummary{}, Policies: r.policies.InForce(view),
		Blocked: r.policies.Blocked(view, online, time.Now()), Position: at}
	now := r.readPresent(ctx, view, anySweep)
	for _, found := range now.rollouts {
		out.Rollouts = append(out.Rollouts, now.qualify(found.RolloutSummary))
	}
	return out
}

func anySweep(*registry.Sweep) bool { return true }

// concludeAll returns the rollouts of the wanted sweeps, the newest first.
func (r *rollouts) concludeAll(
	ctx context.Context, view registry.View, isWanted func(*registry.Sweep) bool,
) (all []concludedRollout) {
	agents := r.knownAgents(ctx)
	comparisons, stacks := r.history.List(view, agents), summarizeStacks(view, agents)
	comparisons = slices.DeleteFunc(comparisons, func(c rollout.Comparison) bool {
		return isRemeasurement(view, c) && wasQuietNight(view, c)
	})
	originals, returned := map[rolloutKey]rollout.Comparison{}, map[rolloutKey]bool{}
	for _, c := range comparisons {
		originals[keyOf(c)] = c
		returned[rolloutKey{sweep: c.After, gpu: c.To.GPU, driver: c.To.Driver}] = c.IsReturn
	}
	for _, c := range slices.Backward(comparisons) {
		if !isWanted(view.Sweeps[c.After]) {
			continue
		}
		s, original := view.Sweeps[c.After], c
		if first, ok := originals[rolloutKey{sweep: c.SameAs, gpu: c.To.GPU, driver: c.To.Driver}]; ok {
			original = first
		}
		found, known := r.conclude(ctx, view, original, stacks)
		if !found.isRollout(view, c) {
			continue
		}
		one := concludedRollout{RolloutSummary: api.RolloutSummary{Lead: found.lead,
			Sweep: proto.MatrixRef{Name: s.Name, ID: s.ID}, Origin: s.Origin, Submitted: s.Submitted,
			GPU: c.To.GPU, Driver: c.To.Driver, Before: c.Before, BeforeGPU: c.From.GPU, BeforeDriver: c.From.Driver, SameAs: c.SameAs,
			Margin: original.Margin, Confidence: original.Confidence}}
		if known {
			one.severity = &found.severity
		} else {
			one.Lead = diff.Lead{Change: diff.DescribeChange(c.From, c.To), Action: diff.ActionUnknown, Forecast: view.Sweeps[c.Before].Origin != s.Origin,
				Conclusion: "The comparison is not ready. Run: fleetctl matrix diff " + string(s.ID)}
		}
		if s.Rollout != nil {
			one.Acknowledged = s.Rollout.Acknowledged
		}
		if c.RolledBack {
			one.MarkRolledBack(c.From, c.To)
		}
		// What was acknowledged stays closed while no GPU has the stack, or they came back to it from a later one.
		outlived := one.Acknowledged != nil && (c.Left || !c.IsReturn && returned[keyOf(c)])
		one.Open = !outlived && !c.IsFirst && one.isOpen()
		if one.Open && known {
			one.SupersededBy = r.findSuperseding(ctx, view, found, listLaterRollouts(view, comparisons, c), stacks)
			one.Open = one.SupersededBy == ""
		}
		all = append(all, one)
	}
	return all
}

// findSuperseding returns the last of some later rollouts, if they say all that an earlier one still has to say.
func (r *rollouts) findSuperseding(
	ctx context.Context, view registry.View, earlier conclusion, later []rollout.Comparison,
	stacks map[[2]string]stackSummary,
) proto.MatrixID {
	var conclusions []conclusion
	for _, c := range later {
		found, _ := r.conclude(ctx, view, c, stacks) // without a conclusion it tells no raise
		conclusions = append(conclusions, found)
	}
	if len(later) == 0 || !tellAllRaises(earlier, conclusions) {
		return ""
	}
	return later[len(later)-1].After
}

func (o concludedRollout) isOpen() bool {
	switch {
	case o.Action == diff.ActionNone || o.Forecast || o.RolledBack || o.SameAs != "":
		return false
	case o.Acknowledged == nil:
		return true
	}
	return o.severity != nil && !slices.ContainsFunc(o.Acknowledged.Seen, func(seen proto.Severity) bool {
		return seen.GPU == o.GPU && seen.Driver == o.Driver && !diff.Worse(*o.severity, seen)
	})
}

// stackSummary changes with each fit on a GPU model and driver, and with the GPUs that differ there.
type stackSummary struct {
	fitted    uint64
	differing string
}

func summarizeStacks(view registry.View, agents []proto.AgentInfo) map[[2]string]stackSummary {
	stacks := map[[2]string]stackSummary{}
	for _, set := range view.Coefficients {
		if len(set.Models) > 0 {
			key := [2]string{set.Models[0].Group.GPU, set.Models[0].Group.Driver}
			stacks[key] = stackSummary{fitted: stacks[key].fitted + set.Index}
		}
	}
	for _, a := range agents {
		if key := [2]string{a.Stack.GPU, a.Stack.Driver}; a.Check != nil && a.Check.Verdict == proto.GPUDiffers {
			stacks[key] = stackSummary{stacks[key].fitted, stacks[key].differing + fmt.Sprintln(a.ID, a.Host, a.Stack.Torch)}
		}
	}
	return stacks
}

// basisOf returns what the conclusion of a comparison rests on.
func basisOf(view registry.View, c rollout.Comparison, stacks map[[2]string]stackSummary) conclusionBasis {
	basis := conclusionBasis{comparison: c, restored: view.Restored, differing: stacks[[2]string{c.To.GPU, c.To.Driver}].differing}
	basis.reported = view.Sweeps[c.After].Reported
	add := func(sweep *registry.Sweep, on proto.Stack) {
		fitted := stacks[[2]string{on.GPU, on.Driver}].fitted
		for _, id := range sweep.Cells {
			record := view.RecordOf(sweep, id)
			basis.results += uint64(len(record.Runs))
			if record.Settled != nil {
				basis.results += record.Settled.Index
			}
			if record.Replaced > 0 && record.Cell.GPU == on.GPU && record.Cell.Driver == on.Driver {
				fitted = 0 // the sweep keeps the formulas that it had
			}
		}
		basis.fitted += fitted
	}
	add(view.Sweeps[c.Before], c.From)
	add(view.Sweeps[c.After], c.To)
	return basis
}

// conclude returns the conclusion of a comparison. If it cannot be made now, the last one stands.
func (r *rollouts) conclude(ctx context.Context, view registry.View, c rollout.Comparison, stacks map[[2]string]stackSummary) (_ conclusion, known bool) {
	basis := basisOf(view, c, stacks)
	key := keyOf(c)
	r.mu.Lock()
	last, known := r.conclusions[key]
	r.mu.Unlock()
	if known && last.basis == basis || ctx.Err() != nil {
		return last, known
	}
	found, err := r.compare(ctx, compareSweepsQuery{After: string(c.After), AfterGPU: c.To.GPU, AfterDriver: c.To.Driver,
		Before: string(c.Before), BeforeGPU: c.From.GPU, BeforeDriver: c.From.Driver, Margin: int64(c.Margin), Confidence: c.Confidence})
	refusal, isProblem := errors.AsType[*api.Problem](err)
	stored := view.Sweeps[c.After].Rollout
	switch {
	case err == nil:
		last = conclusion{basis: basis, lead: found.Body.Report.Lead, severity: found.Body.Severity()}
		last.amounts = listAmounts(found.Body.Report)
		last.changesAmounts = changesAmounts(view, view.Sweeps[c.After], found.Body.Document)
	case isProblem && refusal.Code == api.CodeBadRequest && (stored == nil || stored.Verdict == nil):
		last = conclusion{basis: basis, refused: true}
	default:
		return last, known
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.conclusions[key] = last
	return last, true
}

// countOpen is a rollout.CountOpen.
func (r *rollouts) countOpen(ctx context.Context, view registry.View) (open map[string]int, complete bool) {
	open, complete = map[string]int{}, true
	for _, found := range r.concludeAll(ctx, view, anySweep) {
		if found.Open {
			open[found.Action]++
		}
		complete = complete && found.severity != nil
	}
	return open, complete
}

// checkOpen reports the open rollouts as findings.
func (r *rollouts) checkOpen(ctx context.Context) (report health.Report) {
	view, ok := r.currentView()
	if !ok {
		return report
	}
	ctx, cancel := context.WithTimeout(ctx, health.CheckTimeout/2)
	defer cancel()
	for _, o := range r.concludeAll(ctx, view, anySweep) {
		if o.Open {
			finding := health.OpenRollout(string(o.Sweep.ID), o.GPU, o.Change, o.Conclusion)
			report.Findings = append(report.Findings, finding)
		}
	}
	return report
}

// acknowledge closes the rollouts of a sweep, and returns them.
func (r *rollouts) acknowledge(ctx context.Context, id proto.MatrixID) (api.Acknowledged, error) {
	view, _ := r.look()
	if view.Sweeps[id] == nil {
		return api.Acknowledged{}, coordinator.ErrUnknownSweep
	}
	isNamed := func(s *registry.Sweep) bool { return s.ID == id }
	var seen []proto.Severity
	for _, found := range r.concludeAll(ctx, view, isNamed) {
		switch {
		case found.SameAs != "":
		case found.severity == nil:
			seen = append(seen, proto.Severity{GPU: found.GPU, Driver: found.Driver, Action: diff.ActionUnknown})
		default:
			seen = append(seen, *found.severity)
		}
	}
	if len(seen) == 0 {
		return api.Acknowledged{},
			&coordinator.RefusedError{Why: fmt.Sprintf("sweep %s has no rollout of its own to acknowledge; "+
				"fleetctl matrix list --open shows those that do", id)}
	}
	if err := r.Sweeps.Acknowledge(ctx, id, tokenName(ctx), seen); err != nil {
		return api.Acknowledged{}, err
	}
	view, _ = r.look()
	out := api.Acknowledged{Rollouts: []api.RolloutSummary{}}
	if view.Sweeps[id] == nil { // it has just been removed
		return out, nil
	}
	now := r.lookBackOn(ctx, view, view.Sweeps[id])
	for _, found := range r.concludeAll(ctx, view, isNamed) {
		if found.SameAs == "" {
			out.Rollouts = append(out.Rollouts, now.qualify(found.RolloutSummary))
		}
	}
	return out, nil
}
