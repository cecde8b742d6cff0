package diff

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// conclude sets the conclusion and the action.
func (r *Report) conclude(found findings) {
	steps, remarks := r.listSteps(found)
	if found.unchecked > 0 {
		remarks = append(remarks, lists.Counted(found.unchecked, "cell")+" could not be checked.")
	}
	if found.failedBoth > 0 {
		remarks = append(remarks, lists.Counted(found.failedBoth, "cell")+" failed both before and after.")
	}
	if found.shared > 0 {
		remarks = append(remarks, "Both sweeps show the same runs for "+lists.Counted(found.shared, "cell")+".")
	}
	shorter := found.shorter
	switch {
	case found.shared == found.pairs:
		r.Action, remarks = ActionUnknown, nil
		r.Conclusion = "nothing was compared: both sweeps show the same runs. Either no cell ran again " +
			"(use fleetctl matrix submit --remeasure), or the results are old and equal, and are stored only once."
	case len(steps) > 0:
		r.Action, r.Conclusion = ActionChange, strings.Join(steps, "; ")+"."
	case found.cancelled == found.pairs:
		r.Action = ActionUnknown
		r.Conclusion = "nothing was compared: the later sweep's cells were cancelled before they had a result."
		remarks = nil
	case len(r.Limits) == 0:
		r.Action = ActionUnknown
		r.Conclusion = "not known: no cell has a boundary on both sides."
		remarks = nil
	case len(remarks) > 0:
		r.Action = ActionUnknown
		r.Conclusion = nothingToDo + " so far."
	case found.noisy:
		r.Action = ActionUnknown
		r.Conclusion = nothingToDo + " so far, but more runs are needed to be sure."
	case shorter != "":
		r.Action = ActionNone
		r.Conclusion = allCanStay + ", but " + shorter + "."
		shorter = ""
	default:
		r.Action = ActionNone
		r.Conclusion = nothingToDo + ": " + allCanStay + "."
	}
	if shorter != "" {
		remarks = append(remarks, capitalize(shorter)+".")
	}
	if slices.ContainsFunc(r.Limits, func(l Limit) bool {
		return l.countsJobs() && l.After.Card < l.Before.Card && l.After.JobsPerCard < l.Before.JobsPerCard
	}) {
		remarks = append(remarks, "The new card is smaller, and holds fewer jobs.")
	}
	if r.Forecast {
		r.Conclusion = "forecast: " + r.Conclusion
	}
	r.Conclusion = capitalize(strings.Join(append([]string{r.Conclusion}, remarks...), " "))
}

// listSteps returns what the operator must do, and remarks on the amounts that need no change.
func (r *Report) listSteps(found findings) (steps, remarks []string) {
	if len(found.lost) > 0 {
		steps = append(steps, describeLost(found.lost, found.place))
	}
	caps := func(l Limit) (bool, proto.Bytes, proto.Bytes) { return l.ChangeCap, l.Before.Cap, l.After.Cap }
	reserves := func(l Limit) (bool, proto.Bytes, proto.Bytes) {
		return l.ChangeReserve, l.Before.Reserve, l.After.Reserve
	}
	raiseCaps := r.describeStep("raise", "cap", 1, caps)
	lowerCaps := r.describeStep("lower", "cap", -1, caps)
	raiseReserves := r.describeStep("raise", "reserve", 1, reserves)
	lowerReserves := r.describeStep("lower", "reserve", -1, reserves)
	capSteps := slices.Concat(raiseCaps, lowerCaps)
	reserveSteps := slices.Concat(raiseReserves, lowerReserves)
	// What must rise comes first, since `cluster status` has room for only one step.
	steps = slices.Concat(steps, raiseCaps, raiseReserves, lowerCaps, lowerReserves)
	if slices.ContainsFunc(r.Formulas, func(f FormulaCheck) bool { return len(f.TooLow)+len(f.AboveCard) > 0 }) {
		steps = append(steps, "pull the new formulas where tools use the old ones")
	}
	switch {
	case slices.ContainsFunc(r.Limits, func(l Limit) bool { return l.Before.Reserve == 0 || l.After.Reserve == 0 }):
		remarks = append(remarks, "Reserves without recordings could not be checked.")
	case len(capSteps) > 0 && len(reserveSteps) == 0:
		remarks = append(remarks, reservesCanStay)
	case len(capSteps) == 0 && len(reserveSteps) > 0:
		remarks = append(remarks, capsCanStay)
	}
	if r.Nodes != nil && len(r.Nodes.DifferentGPUs) > 0 {
		steps = append(steps, r.Nodes.describeStep())
	}
	return steps, remarks
}

// describeLost says which jobs to keep off a place. It spells out the first, which is the smallest of its group.
func describeLost(lost []proto.CellReport, place string) string {
	c := lost[0]
	text := fmt.Sprintf("keep %s off %s at length %d with batch size %d (%s)", c.Workload.Name, place, c.SeqLen, c.Batch, nameOf(c))
	if len(lost) > 1 {
		text += " and in " + lists.Counted(len(lost)-1, "more cell")
	}
	return text
}

// describePlace names what is new in the later stack, like "the RTX 4070" or "driver 590.44".
func describePlace(from, to Stack) string {
	switch {
	case from.GPU == to.GPU && from.Driver != to.Driver && !IsVirtual(to.Driver):
		return "driver " + to.Driver
	case from.GPU == to.GPU && from.Driver == to.Driver && from.Torch != to.Torch && to.Torch != "":
		return "torch " + to.Torch
	}
	return "the " + ShortGPU(to.GPU)
}

// describeStep returns a step like "raise 2 of 6 caps by 8 to 22 MiB (L256 B4 from 592 to 600 MiB)", or
// none. sign is 1 for the amounts that grow, and -1 for those that shrink.
func (r *Report) describeStep(verb, noun string, sign proto.Bytes, amounts func(Limit) (change bool, from, to proto.Bytes)) []string {
	var by []proto.Bytes
	var cell, example string
	for _, l := range r.Limits {
		if change, from, to := amounts(l); change && sign*(to-from) > 0 && !l.outgrowsCard() {
			if by = append(by, sign*(to-from)); len(by) == 1 {
				cell, example = l.Cell, fmt.Sprintf("from %s to %s MiB", inMiB(from), inMiB(to))
			}
		}
	}
	which := fmt.Sprintf("%d of %d", len(by), len(r.Limits))
	switch len(by) {
	case 0:
		return nil
	case 1:
		return []string{fmt.Sprintf("%s the %s of %s %s", verb, noun, cell, example)}
	case len(r.Limits):
		which = fmt.Sprintf("all %d", len(by))
	}
	amount := fromTo(inMiB(slices.Min(by)), inMiB(slices.Max(by)))
	return []string{fmt.Sprintf("%s %s %ss by %s MiB (%s %s)", verb, which, noun, amount, cell, example)}
}

// Severity returns how much the report asks of an operator.
func (d Document) Severity() proto.Severity {
	r := d.Report
	s := proto.Severity{GPU: d.After.GPU, Driver: d.After.Driver, Action: r.Action}
	for _, l := range r.Rows() {
		if !l.runs() {
			s.Lost++
			continue
		}
		if l.ChangeCap {
			s.Changes, s.Bytes = s.Changes+1, s.Bytes+l.After.Cap
		}
		if l.ChangeReserve {
			s.Changes, s.Bytes = s.Changes+1, s.Bytes+l.After.Reserve
		}
	}
	for _, f := range r.Formulas {
		if len(f.TooLow)+len(f.AboveCard) > 0 {
			s.Changes++
		}
	}
	if r.Nodes != nil {
		s.Different = lists.Map(r.Nodes.DifferentGPUs, func(gpu DifferentGPU) proto.AgentID { return gpu.ID })
	}
	return s
}

// Urgency orders actions: 0 for ActionNone, 1 for ActionUnknown and 2 for ActionChange.
func Urgency(action string) int {
	return max(0, slices.Index([]string{ActionNone, ActionUnknown, ActionChange}, action))
}

// Worse reports whether a report asks for something that an earlier one did not.
func Worse(now, earlier proto.Severity) bool {
	noise := sizing.OutsidePyTorch.Fixed() / 2 // as in decide
	return Urgency(now.Action) > Urgency(earlier.Action) || now.Lost > earlier.Lost || now.Changes > earlier.Changes || now.Bytes > earlier.Bytes+noise ||
		slices.ContainsFunc(now.Different, func(id proto.AgentID) bool { return !slices.Contains(earlier.Different, id) })
}
