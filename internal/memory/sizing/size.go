// Package sizing is the one way from a boundary to a cap and a reserve. It owns every margin, and says which cards
// hold a job. It replays nothing: where a replay finds an amount, the caller passes it in under a rule's name.
//
// Start reading at Kinds and Rules, then Evidence and Size.
package sizing

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Margin is what one rule adds to the boundary.
type Margin struct {
	Rule  Rule        `json:"rule"`
	Bytes proto.Bytes `json:"bytes"`
	Why   string      `json:"why"`
}

// Margins are the margins of one answer.
type Margins []Margin

// With returns a copy with one more margin, unless that is 0. An empty why is the rule's own reason.
func (list Margins) With(rule Rule, bytes proto.Bytes, why string) Margins {
	if bytes <= 0 {
		return list
	}
	return append(slices.Clip(list), Margin{rule, bytes, cmp.Or(why, rule.define().Reason)})
}

// Total returns the sum of the named rules' margins, or of all if none is named.
func (list Margins) Total(rules ...Rule) (sum proto.Bytes) {
	for _, m := range list {
		if len(rules) == 0 || slices.Contains(rules, m.Rule) {
			sum += m.Bytes
		}
	}
	return sum
}

// String lists the amounts with their reasons.
func (list Margins) String() string {
	return strings.Join(lists.Map(list, func(m Margin) string { return fmt.Sprintf("%s: %s", m.Bytes, m.Why) }), "; ")
}

// Evidence is what is known about a job's memory. Its methods return changed copies.
type Evidence struct {
	Boundary proto.Bytes
	// WholeProcess is set if the boundary counts the memory outside the allocator too.
	WholeProcess bool
	Kind         Kind
	// Fixed is the part of the allocator's need that does not grow with the input, or 0 if it is not known.
	Fixed proto.Bytes
	// ForGuesses is the least margin for fragmentation, for sizes that a memory model only guesses.
	ForGuesses proto.Bytes
	// Missed is the share by which check runs of the job needed more than evidence of this kind said.
	Missed float64
	// Step is the grid of caps; 0 is the default.
	Step      proto.Bytes
	FailBands []proto.Band
	// Outside is what the process holds beside the allocator's memory; nil if it is not known.
	Outside *proto.Bytes
	// MeasuredOn has the GPU's name as the driver reports it, and its total if that is known.
	MeasuredOn cards.Card
	// Compared holds, by a card's name in package cards, an allowance from comparing this job with that card.
	// It takes the place of the share for another GPU.
	Compared map[string]Margin
	// Asked, if set, replaces all margins but those for fragmentation and failed runs.
	Asked *proto.Bytes

	covered, added Margins
}

// FromReplay returns the evidence of a boundary that a replay found.
func FromReplay(b proto.Boundary) Evidence {
	e := Evidence{Boundary: b.Boundary, FailBands: b.FailBands}
	if b.LayoutSensitive {
		e.Kind = Predicted
	}
	return e
}

// Cover says that some runs of the job need this much. Later shares are taken of that need, not of the boundary.
func (e Evidence) Cover(rule Rule, need proto.Bytes, why string) Evidence {
	e.covered = e.covered.With(rule, need.RoundUp(e.step())-e.Need(), why)
	return e
}

// Need returns the boundary or, if it is larger, the most that Cover was given.
func (e Evidence) Need() proto.Bytes { return e.Boundary.RoundUp(e.step()) + e.covered.Total() }

// AtNeed returns the evidence with its need as the boundary. It gets the same cap, with fewer margins.
func (e Evidence) AtNeed() Evidence {
	e.Boundary, e.covered = e.Need(), nil
	return e
}

// Allow adds a rule's own amount: a fixed one, or its share of the need.
func (e Evidence) Allow(rule Rule, why string) Evidence {
	return e.Add(rule, rule.Fixed()+rule.ShareOf(e.Need()).RoundUp(e.step()), why)
}

// Add adds an amount that the caller has worked out.
func (e Evidence) Add(rule Rule, bytes proto.Bytes, why string) Evidence {
	e.added = e.added.With(rule, bytes, why)
	return e
}

// Added returns what Add and Allow have added under a rule.
func (e Evidence) Added(rule Rule) proto.Bytes { return e.added.Total(rule) }

func (e Evidence) step() proto.Bytes { return cmp.Or(e.Step, proto.DefaultStep) }

// AllocatorNeed returns the allocator's part of Need.
func (e Evidence) AllocatorNeed() proto.Bytes {
	own, _ := e.splitNeed()
	return own
}

// splitNeed returns the need of the allocator and that of the whole process.
func (e Evidence) splitNeed() (allocator, process proto.Bytes) {
	need := e.Need()
	switch {
	case e.Outside == nil:
		return need, need
	case e.WholeProcess:
		return max(0, need-*e.Outside).RoundDown(e.step()), need
	}
	return need, need + *e.Outside
}

// Result is what to give a job. JSON answers embed it.
type Result struct {
	// Reserve is for the whole process, and Cap for PyTorch's allocator. Where the memory outside the allocator is not
	// known, the one that is not of the boundary's kind is 0.
	Reserve proto.Bytes `json:"reserve_bytes,omitempty"`
	Cap     proto.Bytes `json:"allocator_cap_bytes,omitempty"`
	// Quota is the boundary plus Margins, rounded up to the step: Cap, or Reserve for a whole process.
	Quota   proto.Bytes `json:"-"`
	Margins Margins     `json:"margins,omitempty"`

	evidence Evidence
}

// Size returns cap and reserve of a job on a card. The zero Card is the one that it was measured on.
func Size(e Evidence, card cards.Card) Result { return size(e, findGPUMargin(e, card)) }

func size(e Evidence, forGPU func(process proto.Bytes) Margin) Result {
	own, process := e.splitNeed()
	margins := slices.Concat(e.covered, e.listKindMargins(own), e.added)
	if allowances[e.Kind].Script {
		if e.WholeProcess {
			margins = margins.With(OutsidePyTorch, OutsidePyTorch.Fixed(), "")
		}
		margins = margins.With(Script, Script.ShareOf(own).RoundUp(e.step()), whyScript)
	}
	gpu := forGPU(process)
	r := Sum(e, margins.With(OtherGPU, gpu.Bytes, gpu.Why)).leaveFailBands()
	if e.Asked == nil {
		return r
	}
	stays := func(m Margin) bool { return m.Rule == Fragmentation || m.Rule == FailedRun }
	kept, replaced := lists.Keep(r.Margins, stays), slices.DeleteFunc(slices.Clone(r.Margins), stays)
	why := Asked.define().Reason
	if len(replaced) > 0 {
		why += ", in place of the usual margins (" + replaced.String() + ")"
	}
	return Sum(e, append(kept, Margin{Asked, *e.Asked, why}))
}

// whyScript is made only once, since nearly every cap has this margin, and a question works out dozens of caps.
var whyScript = Script.describeShare("")

// describeShare returns a rule's percentage and its reason, with a word between them.
func (r Rule) describeShare(link string) string {
	d := r.define()
	return fmt.Sprintf("%.3g %%, %s%s", 100*float64(d.Share[0])/float64(d.Share[1]), link, d.Reason)
}

// Sum returns cap and reserve for exactly these margins. It is for changing an answer that Size gave earlier.
func Sum(e Evidence, margins Margins) Result {
	r := Result{Quota: (e.Boundary.RoundUp(e.step()) + margins.Total()).RoundUp(e.step()), Margins: margins, evidence: e}
	if e.WholeProcess {
		r.Reserve = r.Quota
	} else {
		r.Cap = r.Quota
	}
	if e.Outside != nil {
		beside := *e.Outside + OutsidePyTorch.Fixed()
		if e.WholeProcess {
			r.Cap = max(0, r.Quota-beside).RoundDown(e.step())
		} else {
			r.Reserve = (r.Quota + beside).RoundUp(e.step())
		}
	}
	return r
}

// RaiseTo returns the result with at least this quota, and the difference as one more margin.
func (r Result) RaiseTo(rule Rule, quota proto.Bytes, why string) Result {
	return Sum(r.evidence, r.Margins.With(rule, quota-r.Quota, why))
}

// leaveFailBands raises a quota that lies in a fail band or next to one.
func (r Result) leaveFailBands() Result {
	if len(r.evidence.FailBands) == 0 {
		return r
	}

	step := r.evidence.step()
	bands := slices.SortedFunc(slices.Values(r.evidence.FailBands), func(a, b proto.Band) int { return cmp.Compare(a.From, b.From) })
	for _, band := range bands {
		if r.Quota >= band.From-step && r.Quota <= band.To+step {
			r = r.RaiseTo(FailBand, band.To+2*step, fmt.Sprintf("quotas from %s to %s fail", band.From, band.To))
		}
	}
	return r
}
