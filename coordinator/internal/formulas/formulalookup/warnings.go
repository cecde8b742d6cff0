package formulalookup

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// A formula's pieces come with the warnings of package lift. This file adds those that depend on the request: its pin,
// its drivers and the coordinator's age.

// selectItems fills the list with the formulas for the wanted targets and sizes, and with their warnings.
func (f *Found) selectItems(q Request, stale warning.Warning) {
	f.Coefficients = []proto.Coefficients{}
	var gaps parts.Gaps
	var ofPieces warning.List // without the gaps, which the whole answer names in full
	warn := formulaset.Warn
	if q.IsPinned() {
		warn = formulaset.WarnPin
	}
	for _, job := range f.jobs {
		items := f.filter.SelectItems(job.Set.WithFit(job.listFits()))
		f.warnOfPin(job.Answer, items, q.IsPinned())
		ofPieces = ofPieces.With(formulaset.Set(items).Warnings()...)
		ofLimits := f.doubtLimits(job)
		f.warnings = f.warnings.With(ofLimits...)
		for i, c := range items {
			own := job.findGaps(c)
			gaps = gaps.With(own)
			restored := f.fleet.DescribeUnreported(c.Origin, c.Group.GPU)
			f.warnings = f.warnings.With(restored)
			items[i] = withNotes(warn(c, own.WarningsInBrief().With(stale, restored).With(ofLimits...)...))
		}
		f.Coefficients = append(f.Coefficients, items...)
	}
	f.warnings = f.warnings.With(gaps.Warnings()...).With(stale)
	f.Missing = shareSentences(f.Missing, f.warnings, gaps)

	pieces := formulaset.Set(f.Coefficients)
	all := f.warnings.With(ofPieces.Without(warning.NotCovered)...)
	f.Trusted = all.Trusted() && slices.ContainsFunc(pieces, proto.Coefficients.IsLimit)
	f.Reasons = all.Reasons()
	f.NotCoveredGPUs = all.GPUs()
}

// shareSentences gives an unmeasured driver's entry the sentence of its warning, so that screens can say it once.
func shareSentences(missing []proto.MissingFormula, warnings warning.List, gaps parts.Gaps) []proto.MissingFormula {
	missing = slices.Clone(missing)
	for i, m := range missing {
		standIn := wording.StandInDriver(m.Group.Driver)
		wordings := []proto.Reason{standIn.Reason}
		for _, gap := range gaps.GPUs {
			wordings = lists.AddNew(wordings, wording.WithRemedy(standIn, gap.Remedy).Reason)
		}
		at := slices.IndexFunc(warnings, func(w warning.Warning) bool { return slices.Contains(wordings, w.Explains) })
		if m.Reason == string(answer.UnknownDriver) && at >= 0 {
			missing[i].Message = warnings[at].Message
		}
	}
	return missing
}

// withNotes repeats a piece's warnings in its notes, apart from those that are the same for the whole answer.
func withNotes(c proto.Coefficients) proto.Coefficients {
	ofWholeAnswer := []warning.Code{warning.NotCovered, warning.Stale, warning.Simulated, warning.Restored}
	own := warning.FromReasons(c.Reasons).Without(ofWholeAnswer...)
	c.Notes = lists.AddNew(c.Notes, own.Messages()...)
	return c
}

// warnOfPin says which items are too low or withdrawn, if they are pinned, and which cannot be pinned otherwise.
func (f *Found) warnOfPin(a revision.Answer, items []proto.Coefficients, isPinned bool) {
	lacks := lists.Map(items, a.Lack)
	low := findTooLow(a, items, lacks)
	f.TooLow = append(f.TooLow, low...)
	for i, c := range items {
		var w warning.Warning
		switch {
		case lacks[i] > 0:
			at := slices.IndexFunc(low, func(l TooLow) bool { return l.Target == c.Target })
			w = warning.New(warning.TooLow, low[at].Message)
		case isPinned && len(a.Newest) == 0:
			w = wording.Withdrawn(nameFormula(c, "formula"), c.Revision)
		case c.Revision == 0:
			w = wording.NoRevision()
		case isPinned && formulaset.Lack(c, a.Newest) >= proto.MiB:
			c = formulaset.WarnPin(c, wording.BelowNewest())
		}
		if w.Message != "" && !c.IsLimit() {
			c.Notes = lists.AddNew(c.Notes, w.Message)
		}
		f.warnings = f.warnings.With(w)
		items[i] = formulaset.WarnPin(c, w)
	}
}

// findTooLow returns one entry for each target of which one of these items is too low.
func findTooLow(a revision.Answer, items []proto.Coefficients, lacks []proto.Bytes) (low []TooLow) {
	for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
		var worst TooLow
		for i, c := range items {
			if c.Target != target || lacks[i] <= worst.Bytes {
				continue
			}
			worst = TooLow{
				Group:    c.Group,
				Target:   target,
				Revision: c.Revision,
				Bytes:    lacks[i],
				Take:     a.Newest[0].Revision,
			}
			worst.Message = wording.TooLow(nameFormula(c, target), c.Revision, worst.Bytes, worst.Take).Message
		}
		if worst.Bytes > 0 {
			low = append(low, worst)
		}
	}
	return low
}

func nameFormula(c proto.Coefficients, what string) string {
	job := c.Group.Workload.String()
	if params := variant.Describe(c.Group.Workload.WithoutVersion()); params != "" {
		job += " with " + params
	}
	name := fmt.Sprintf("the %s for %s on %s, driver %s", what, job, c.Group.GPU, cmp.Or(c.Group.Driver, "unknown"))
	if c.Group.ChunkSize > 0 {
		name += fmt.Sprintf(", chunk size %d", c.Group.ChunkSize)
	}
	if len(c.Group.Env) > 0 {
		name += ", " + proto.EnvString(c.Group.Env)
	}
	return name + ","
}
