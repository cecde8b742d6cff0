package diff

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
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
	// RolledBack leaves Action as it is, because that still holds for a second attempt.
	RolledBack bool `json:"rolled_back,omitempty" doc:"No GPU has the new stack any more. The action says what a second attempt would need."`
	Earlier    bool `json:"earlier,omitempty" doc:"The GPUs or the job have changed again, so today's amounts may differ."`
	// isAboutJob says that only the job differs between the two sides.
	isAboutJob bool
}

// MarkRolledBack says first in the conclusion that no GPU has the new stack any more.
func (l *Lead) MarkRolledBack(from, to proto.Stack) {
	place := describePlace(Stack{GPU: from.GPU, Driver: from.Driver, Torch: from.Torch}, Stack{GPU: to.GPU, Driver: to.Driver, Torch: to.Torch})
	if IsUpgraded(from, from, to) { // it was measured again
		place = "driver " + to.Driver
	}
	if l.isAboutJob {
		place = "this version of the job"
	}
	l.RolledBack = true
	l.Conclusion = fmt.Sprintf("Rolled back: no node has %s any more. If you try it again: %s", place, strings.ToLower(l.Conclusion[:1])+l.Conclusion[1:])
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
	Limits []Limit `json:"limits"`
	// Lost has the cells that had a boundary, and failed on the new stack.
	Lost     []Limit        `json:"lost,omitempty" doc:"The cells that ran on the earlier stack and failed on the later one."`
	Formulas []FormulaCheck `json:"formulas"`
	// Nodes is nil unless a fleet was asked, and knows GPUs of the new stack's model.
	Nodes *Nodes `json:"nodes,omitempty" doc:"How many nodes are upgraded, checked and different."`
	// OtherJobs is empty unless a fleet was asked.
	OtherJobs []string `json:"other_jobs,omitempty" doc:"The other matrices that do not cover the new stack yet."`
	// Notes explain the table of limits.
	Notes    []string  `json:"notes"`
	Sections []Section `json:"sections"`
}

// Section is a heading with some sentences.
type Section struct {
	Title string      `json:"title"`
	Lines []string    `json:"lines"`
	Kind  SectionKind `json:"kind,omitempty" doc:"not_covered or hosts, for the sections that a screen may leave out"`
}

// SectionKind tells programs what a section is about.
type SectionKind string

// The sections that a screen may leave out.
const (
	SectionNotCovered SectionKind = "not_covered"
	SectionHosts      SectionKind = "hosts"
)

// findings are what the conclusion needs beside the report's limits.
type findings struct {
	// lost are the cells that run only on the old stack, and whyLost has a sentence for each.
	lost    []proto.CellReport
	whyLost []string
	// gained names the cells that run only on the new stack.
	gained []string
	// pairs counts the cells of both sides, and shared those where both have one and the same measurement.
	pairs, shared, unchecked, failedBoth int
	// cancelled counts those of the unchecked ones that were cancelled on the later side.
	cancelled int
	// place names the new stack, and shorter says which longest input falls, if one does.
	place, shorter string
	// noisy is set if the statistics have no verdict.
	noisy bool
}

func (f *findings) lose(c proto.CellReport, why string) {
	f.lost = append(f.lost, c)
	f.whyLost = append(f.whyLost, fmt.Sprintf("%s no longer runs: %s.", nameOf(c), strings.TrimSuffix(why, ".")))
}

// writeReport fills in d.Report. groups are in the order of d.Cells.
func (d *Document) writeReport(before, after side, groups [][]pair) {
	from, to := d.Short().From, d.Short().To
	r := Report{Lead: Lead{Change: DescribeChange(from, to), Forecast: isForecast(before, after)}, Limits: []Limit{}}
	if !r.Forecast {
		r.Nodes = CountNodes(after.Agents, after.origin, from, to)
	}
	found := r.addLimits(before, after, groups)
	r.Formulas = checkFormulas(d, before.formulas(), slices.Concat(groups...), r.Limits)
	if from != to || !wereAllMeasuredAgain(groups) {
		found.unchecked += len(lists.Keep(d.Unpaired, func(u Unpaired) bool { return u.Only == "before" }))
	}
	capacity := describeCapacity(r, before, after, groups)
	found.place, found.shorter, found.noisy = describePlace(d.Before, d.After), capacity.shorter, d.Verdict == proto.VerdictNeedMore
	r.conclude(found)
	if len(after.OddHosts) > 0 {
		r.Conclusion = fmt.Sprintf("These amounts may be wrong: they were measured only on %s, where a GPU differs from the others. "+
			"Upgrade a normal GPU, and the fleet measures them again. %s", listNames(after.OddHosts), r.Conclusion)
	}
	r.noteUncovered(after.NotCovered)
	r.Notes = listNotes(r, before, after)
	if len(found.gained) > 0 {
		capacity.gains = append(capacity.gains, "These failed before, and run now: "+listNames(found.gained)+".")
	}
	d.Jobs.Sentences = slices.Concat(describeLosses(r, found.whyLost), capacity.losses, d.Jobs.Sentences)
	hosts := []string{before.describe("Before"), after.describe("After")}
	r.Sections = slices.DeleteFunc([]Section{
		{Title: "Nodes", Lines: r.Nodes.describe(to.GPU)},
		{Title: "GPUs that are not covered", Lines: lists.Map(after.NotCovered, asSentence), Kind: SectionNotCovered},
		{Title: nameLosses(r, len(found.whyLost)+len(d.Jobs.CardTooSmall) > 0), Lines: d.Jobs.Sentences},
		{Title: "Pinned formulas", Lines: describeFormulas(r.Formulas)},
		{Title: "Slurm", Lines: r.adviseOnSlurm()},
		{Title: "What you gain", Lines: capacity.gains},
		{Title: "Hosts and dates", Lines: hosts, Kind: SectionHosts},
	}, func(s Section) bool { return len(s.Lines) == 0 })
	d.Report = r
}

// adviseOnSlurm returns a sentence if an amount has risen. A table keeps the amounts that it was written with.
func (r *Report) adviseOnSlurm() []string {
	hasRisen := func(l Limit) bool {
		hasHigherCap := l.ChangeCap && l.After.Cap > l.Before.Cap
		return hasHigherCap || (l.ChangeReserve && l.After.Reserve > l.Before.Reserve)
	}
	if r.Forecast || !slices.ContainsFunc(r.Limits, hasRisen) {
		return nil
	}
	return []string{"Slurm tables must be written again with fleetctl slurm table. The old ones grant too little."}
}

// wereAllMeasuredAgain reports whether each pair is one cell before and after --remeasure. The earlier sweep may then
// be of a larger matrix, whose other cells nobody has asked about.
func wereAllMeasuredAgain(groups [][]pair) bool {
	return !slices.ContainsFunc(slices.Concat(groups...), func(p pair) bool {
		return p.before.ID != p.after.ID || p.before.Measurement >= p.after.Measurement
	})
}

// noteUncovered qualifies a conclusion that asks for nothing, if it is not known to hold on all GPUs. The action stays,
// or each restart of an agent would open the rollout again.
func (r *Report) noteUncovered(warnings []string) {
	if len(warnings) > 0 && r.Action == ActionNone {
		r.Conclusion += " That is not known of the GPUs that are not covered."
	}
}

func asSentence(warning string) string { return capitalize(warning) + "." }

// addLimits fills in r.Limits and r.Lost, and returns what it found of the other cells.
func (r *Report) addLimits(before, after side, groups [][]pair) (found findings) {
	anyGroup := outsideOf(slices.Concat(groups...))
	for _, pairs := range groups {
		outside := outsideOf(pairs)
		outside = [2]proto.Bytes{cmp.Or(outside[0], anyGroup[0]), cmp.Or(outside[1], anyGroup[1])}
		for _, p := range pairs {
			found.pairs++
			switch had, has := p.before.Boundary.Boundary > 0, p.after.Boundary.Boundary > 0; {
			case before.Torch == "" && p.sharesMeasurement():
				found.shared++
			case had && has:
				l := decide(nameOf(p.before), before.size(p.before, outside[0]), after.size(p.after, outside[1]), after.kind)
				l.ID = p.after.ID
				r.Limits = append(r.Limits, l)
				if l.outgrowsCard() {
					found.lose(p.after, fmt.Sprintf("its reserve of %s MiB is more than the card's %s MiB", inMiB(l.After.Reserve), inMiB(l.After.Card)))
				}
			case had && p.after.State == proto.CellFailed:
				r.Lost = append(r.Lost, Limit{Cell: nameOf(p.before), ID: p.after.ID, Before: before.size(p.before, outside[0])})
				found.lose(p.after, cmp.Or(p.after.Reason, "it failed"))
			case has && p.before.State == proto.CellFailed:
				found.gained = append(found.gained, nameOf(p.after))
			case p.before.State == proto.CellFailed && p.after.State == proto.CellFailed:
				found.failedBoth++
			case !has && p.after.State == proto.CellCancelled:
				found.cancelled++
				found.unchecked++
			default:
				found.unchecked++
			}
		}
	}
	slices.SortStableFunc(r.Limits, func(a, b Limit) int { return b.urgency() - a.urgency() })
	return found
}

func (l Limit) urgency() int {
	switch {
	case l.outgrowsCard():
		return 3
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
	return capitalize(cmp.Or(strings.Join(parts, ", "), strings.TrimSpace("same card, torch and driver "+to.Driver)))
}

// ShortGPU returns a card's name without its brand.
func ShortGPU(name string) string {
	return strings.TrimPrefix(strings.TrimPrefix(name, "NVIDIA "), "GeForce ")
}

func capitalize(text string) string { return strings.ToUpper(text[:1]) + text[1:] }

// Rows returns the cells of the table: the lost ones, and then the limits.
func (r Report) Rows() []Limit { return slices.Concat(r.Lost, r.Limits) }

// Table returns the Rows as text, with a header row.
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
			return fmt.Sprintf("keep %s (%s would do)", inMiB(from), inMiB(to))
		}
		return "keep " + inMiB(from)
	}
	rows := [][]string{{"Cell", "Cap, MiB", "Reserve, MiB", "Boundary, MiB", "Jobs per card"}}
	for _, l := range r.Rows() {
		a, b := l.Before, l.After
		limit, reserve := setting(l.ChangeCap, a.Cap, b.Cap), setting(l.ChangeReserve, a.Reserve, b.Reserve)
		boundary, jobs := fromTo(inMiB(a.Boundary), inMiB(b.Boundary)), "not known"
		if l.countsJobs() || !l.runs() && a.JobsPerCard > 0 {
			jobs = fromTo(fmt.Sprint(a.JobsPerCard), fmt.Sprint(b.JobsPerCard))
		}
		switch {
		case b.Boundary == 0:
			limit, reserve, boundary = "fails", "fails", "was "+inMiB(a.Boundary)
		case l.outgrowsCard():
			limit, reserve = "does not fit", "does not fit ("+inMiB(b.Reserve)+")"
		}
		rows = append(rows, []string{l.Cell, limit, reserve, boundary, jobs})
	}
	return rows
}

func listNotes(r Report, before, after side) []string {
	notes := []string{"L is the length and B the batch size. The cap limits PyTorch; the reserve is for the whole job."}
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
		text += ", on " + listNames(s.Hosts)
	}
	return text + "."
}

// inMiB returns an amount in whole MiB, rounded up.
func inMiB(b proto.Bytes) string { return fmt.Sprint(int64(b.RoundUp(proto.MiB) / proto.MiB)) }
