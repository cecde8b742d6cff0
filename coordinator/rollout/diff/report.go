package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Lead is the beginning of a report. Lists of sweeps show it too.
type Lead struct {
	// Change names the card, driver or torch that changed, and Conclusion says what to do.
	Change     string `json:"change"`
	Conclusion string `json:"conclusion"`
	// Action is ActionNone, ActionChange or ActionUnknown.
	Action string `json:"action"`
	// Forecast is set if a virtual card was compared with real ones.
	Forecast bool `json:"forecast"`
}

// The actions of a Lead.
const (
	ActionNone    = "none"
	ActionChange  = "change"
	ActionUnknown = "unknown" // nothing must change so far, but not everything could be checked
)

// Report says what an operator should do after a rollout. Every output format shows these same texts.
type Report struct {
	Lead
	// Limits has the cells with a boundary on both sides. Those that must change come first.
	Limits   []Limit        `json:"limits"`
	Formulas []FormulaCheck `json:"formulas"`
	// Notes explain the table of limits.
	Notes    []string  `json:"notes"`
	Sections []Section `json:"sections"`
}

// Section is a heading with some sentences.
type Section struct {
	Title string   `json:"title"`
	Lines []string `json:"lines"`
}

// findings are the cells that have a result on one side only, or on neither.
type findings struct {
	// lost and gained name the cells that run only on the old or the new stack. whyLost has a sentence for each lost one.
	lost, gained, whyLost []string
	unchecked, failedBoth int
}

// writeReport fills in d.Report. groups are in the order of d.Cells.
func (d *Document) writeReport(before, after side, groups [][]pair) {
	r := Report{Limits: []Limit{}, Formulas: checkFormulas(d, before.formulas(), slices.Concat(groups...))}
	r.Forecast, r.Change = isForecast(before, after), DescribeChange(d.Short().From, d.Short().To)
	var found findings
	lose := func(name, why string) {
		found.lost = append(found.lost, name)
		found.whyLost = append(found.whyLost, fmt.Sprintf("%s no longer runs: %s.", name, strings.TrimSuffix(why, ".")))
	}
	for _, u := range d.Unpaired {
		if u.Only == "before" {
			found.unchecked++
		}
	}
	anyGroup := outsideOf(slices.Concat(groups...))
	for _, pairs := range groups {
		outside := outsideOf(pairs)
		outside = [2]proto.Bytes{cmp.Or(outside[0], anyGroup[0]), cmp.Or(outside[1], anyGroup[1])}
		for _, p := range pairs {
			switch had, has := p.before.Boundary.Boundary > 0, p.after.Boundary.Boundary > 0; {
			case had && has:
				l := decide(nameOf(p.before), before.size(p.before, outside[0]), after.size(p.after, outside[1]), d.Basis.QuotaKind)
				l.ID = p.after.ID
				r.Limits = append(r.Limits, l)
				if l.outgrowsCard() {
					lose(l.Cell, fmt.Sprintf("its reserve of %s MiB is more than the card's %s MiB", inMiB(l.After.Reserve), inMiB(l.After.Card)))
				}
			case had && p.after.State == proto.CellFailed:
				lose(nameOf(p.after), p.after.Reason)
			case has && p.before.State == proto.CellFailed:
				found.gained = append(found.gained, nameOf(p.after))
			case p.before.State == proto.CellFailed && p.after.State == proto.CellFailed:
				found.failedBoth++
			default:
				found.unchecked++
			}
		}
	}
	slices.SortStableFunc(r.Limits, func(a, b Limit) int { return b.urgency() - a.urgency() })
	r.conclude(found, d.Verdict == proto.VerdictNeedMore)
	r.Notes = listNotes(r, before, after)
	losses, gains := describeCapacity(r, before, after, groups)
	if len(found.gained) > 0 {
		gains = append(gains, "These failed before, and run now: "+listNames(found.gained)+".")
	}
	d.Jobs.Sentences = slices.Concat(describeLosses(r, found.whyLost), losses, d.Jobs.Sentences)
	r.Sections = slices.DeleteFunc([]Section{
		{"What no longer fits", d.Jobs.Sentences},
		{"Pinned formulas", describeFormulas(r.Formulas)},
		{"What you gain", gains},
		{"Hosts and dates", []string{before.describe("Before"), after.describe("After")}},
	}, func(s Section) bool { return len(s.Lines) == 0 })
	d.Report = r
}

func (l Limit) urgency() int {
	switch {
	case l.CapFails:
		return 2
	case l.ChangeCap || l.ChangeReserve:
		return 1
	}
	return 0
}

// DescribeChange names what differs between two stacks, like "Driver 580.1 to 590.2".
func DescribeChange(from, to proto.Stack) string {
	var parts []string
	add := func(name, a, b string) {
		if a != b && a != "" && b != "" {
			parts = append(parts, fmt.Sprintf("%s %s to %s", name, a, b))
		}
	}
	if IsVirtual(to.Driver) && !IsVirtual(from.Driver) {
		to.GPU, to.Driver = "virtual "+ShortGPU(to.GPU), ""
	}
	add("card", ShortGPU(from.GPU), ShortGPU(to.GPU))
	add("driver", from.Driver, to.Driver)
	add("torch", from.Torch, to.Torch)
	if from.Torch == to.Torch {
		add("CUDA", from.CUDA, to.CUDA)
	}
	return capitalize(cmp.Or(strings.Join(parts, ", "), "same card, driver and torch"))
}

// ShortGPU returns a card's name without its brand.
func ShortGPU(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "NVIDIA "), "GeForce ")
}

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// conclude sets the conclusion and the action. noisy is set if the statistics have no verdict.
func (r *Report) conclude(found findings, noisy bool) {
	var steps, remarks []string
	if len(found.lost) > 0 {
		steps = append(steps, "keep "+listNames(found.lost)+" off the new stack")
	}
	caps := func(l Limit) (bool, proto.Bytes, proto.Bytes) { return l.ChangeCap, l.Before.Cap, l.After.Cap }
	reserves := func(l Limit) (bool, proto.Bytes, proto.Bytes) {
		return l.ChangeReserve, l.Before.Reserve, l.After.Reserve
	}
	capSteps := slices.Concat(r.describeStep("raise", "cap", 1, caps), r.describeStep("lower", "cap", -1, caps))
	reserveSteps := r.describeStep("raise", "reserve", 1, reserves)
	steps = slices.Concat(steps, capSteps, reserveSteps)
	if slices.ContainsFunc(r.Formulas, func(f FormulaCheck) bool { return len(f.TooLow) > 0 }) {
		steps = append(steps, "pull the new formulas where tools use the old ones")
	}
	unknown := slices.ContainsFunc(r.Limits, func(l Limit) bool { return l.Before.Reserve == 0 || l.After.Reserve == 0 })
	switch {
	case unknown:
		remarks = append(remarks, "Reserves without recordings could not be checked.")
	case len(capSteps) > 0 && len(reserveSteps) == 0:
		remarks = append(remarks, "The reserves can stay.")
	case len(capSteps) == 0 && len(reserveSteps) > 0:
		remarks = append(remarks, "The caps can stay.")
	}
	if found.unchecked > 0 {
		remarks = append(remarks, plural(found.unchecked, "cell")+" could not be checked.")
	}
	if found.failedBoth > 0 {
		remarks = append(remarks, plural(found.failedBoth, "cell")+" failed on both stacks.")
	}
	switch {
	case len(steps) > 0:
		r.Action, r.Conclusion = ActionChange, strings.Join(steps, "; ")+"."
	case len(r.Limits) == 0:
		r.Action, r.Conclusion, remarks = ActionUnknown, "not known: no cell has a boundary on both stacks.", nil
	case len(remarks) > 0:
		r.Action, r.Conclusion = ActionUnknown, "nothing to do so far."
	case noisy:
		r.Action, r.Conclusion = ActionUnknown, "nothing to do so far, but more runs are needed to be sure."
	default:
		r.Action, r.Conclusion = ActionNone, "nothing to do: every cap and reserve can stay."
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

// describeStep returns a step like "raise 2 of 6 caps by 8 to 22 MiB (L256 B4 from 592 to 600 MiB)", or
// none. sign is 1 for the amounts that grow, and -1 for those that shrink.
func (r *Report) describeStep(verb, noun string, sign proto.Bytes, amounts func(Limit) (change bool, from, to proto.Bytes)) []string {
	var by []proto.Bytes
	var cell, example string
	for _, l := range r.Limits {
		if change, from, to := amounts(l); change && sign*(to-from) > 0 {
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

// Table returns the limits as text, with a header row.
func (r Report) Table() [][]string {
	setting := func(change bool, from, to proto.Bytes) string {
		switch {
		case from == 0 || to == 0:
			return "not known"
		case change && to > from:
			return fmt.Sprintf("raise %s to %s", inMiB(from), inMiB(to))
		case change:
			return fmt.Sprintf("lower %s to %s", inMiB(from), inMiB(to))
		case to < from:
			return fmt.Sprintf("keep %s (new stack: %s)", inMiB(from), inMiB(to))
		}
		return "keep " + inMiB(from)
	}
	rows := [][]string{{"Cell", "Cap, MiB", "Reserve, MiB", "Boundary, MiB", "Jobs per card"}}
	for _, l := range r.Limits {
		a, b, jobs := l.Before, l.After, "not known"
		if l.countsJobs() {
			jobs = fromTo(fmt.Sprint(a.JobsPerCard), fmt.Sprint(b.JobsPerCard))
		}
		rows = append(rows, []string{l.Cell, setting(l.ChangeCap, a.Cap, b.Cap), setting(l.ChangeReserve, a.Reserve, b.Reserve),
			fromTo(inMiB(a.Boundary), inMiB(b.Boundary)), jobs})
	}
	return rows
}

func listNotes(r Report, before, after side) []string {
	notes := []string{"L is the length and B the batch size. The cap limits PyTorch's allocator, and the reserve is for the whole process."}
	if slices.ContainsFunc(after.Report.Cells, func(c proto.CellReport) bool { return c.ChunkSize > 0 }) {
		notes = append(notes, "The number after c is the chunk size.")
	}
	switch {
	case r.Forecast:
		notes = append(notes, "This is a forecast: nothing ran on a real "+ShortGPU(after.stack.GPU)+
			", and the size of its CUDA context is assumed. Real jobs never get these amounts. Sweep again when the card arrives.")
	case after.origin == proto.OriginSimulated:
		notes = append(notes, "These results are simulated: nothing ran on a real GPU.")
	}
	if before.stack.GPU != after.stack.GPU {
		notes = append(notes, "If you set a cap as a fraction of the card's memory, compute that fraction again for the new card.")
	}
	if before.Size == nil || after.Size == nil {
		notes = append(notes, "No fleet was asked, so the amounts have only the margins that every job gets.")
	}
	return notes
}

// describe says where and when a side was swept.
func (s side) describe(when string) string {
	text := fmt.Sprintf("%s: %s, driver %s, torch %s; sweep %s", when, s.stack.GPU, s.stack.Driver, cmp.Or(s.stack.Torch, "unknown"), cmp.Or(string(s.stack.Sweep.ID), s.Name))
	if date := cmp.Or(s.Finished, s.Report.Submitted); !date.IsZero() {
		text += " of " + date.UTC().Format(time.DateOnly+" 15:04 MST")
	}
	if len(s.Hosts) > 0 {
		text += ", on " + strings.Join(s.Hosts, ", ")
	}
	return text + "."
}

// inMiB returns an amount in whole MiB, rounded up.
func inMiB(b proto.Bytes) string { return fmt.Sprint(int64(b.RoundUp(proto.MiB) / proto.MiB)) }
