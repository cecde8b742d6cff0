package plan

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// maxRepeats is how many runs of one kind and quota may teach nothing
	// (crash, hang, host memory, lost) before the cell is given up.
	maxRepeats = 3
	// maxElsewhere is the same for runs that the cell is not to blame for (a
	// neighbour, a wrong stack, a broken agent).
	maxElsewhere = 10
)

// aim is what a run was asked for: its kind and its quota (0 = uncapped).
type aim struct {
	kind  proto.TaskKind
	quota proto.Bytes
}

// verdict is what all runs of one aim say together.
type verdict int

const (
	unknown verdict = iota
	passes
	fails
)

// tally counts the runs of one aim by their verdict.
type tally struct {
	runs map[proto.Verdict]int
	// last is the newest run's outcome and reason, for people.
	last string
}

func newTally() *tally { return &tally{runs: map[proto.Verdict]int{}} }

func (t *tally) add(r registry.Run) {
	t.runs[r.Outcome.Verdict()]++
	t.last = string(r.Outcome)
	if r.Why != "" {
		t.last += ": " + r.Why
	}
}

func (t *tally) total() (runs int) {
	for _, count := range t.runs {
		runs += count
	}
	return runs
}

// ledger is what a record's runs say.
type ledger struct {
	tallies map[aim]*tally
	// order are the aims in the order of their first run, so that nothing
	// depends on the map's.
	order []aim
	open  []aim
}

func readLedger(rec *registry.Record) ledger {
	l := ledger{tallies: make(map[aim]*tally)}
	for i, r := range rec.Runs {
		a := aim{r.Kind, r.Quota}
		if i < rec.RunsBefore && !lasting(a, r.Outcome.Verdict()) {
			continue
		}
		t := l.tallies[a]
		if t == nil {
			t = newTally()
			l.tallies[a] = t
			l.order = append(l.order, a)
		}
		t.add(r)
	}
	l.open = lists.Map(rec.Open, func(o registry.OpenTask) aim { return aim{o.Task.Kind, o.Task.Quota} })
	return l
}

// lasting reports whether a run from before the record was reopened still
// counts. Edges that probes have seen do; what made a former search give up
// does not, or the new one would end where the old one did.
func lasting(a aim, v proto.Verdict) bool {
	return v == proto.VerdictPass || a.kind == proto.TaskProbe && (v == proto.VerdictFail || v == proto.VerdictConfirm)
}

// verdict: a refusal by the quota or the card decides at once. One outside the
// allocator needs a second fresh run that agrees, or two passes against it.
func (l ledger) verdict(a aim) verdict {
	t := l.tallies[a]
	switch {
	case t == nil:
		return unknown
	case t.runs[proto.VerdictFail] > 0 || t.runs[proto.VerdictConfirm] >= 2:
		return fails
	case t.runs[proto.VerdictPass] >= 2 || t.runs[proto.VerdictPass] == 1 && t.runs[proto.VerdictConfirm] == 0:
		return passes
	}
	return unknown
}

// exhausted reports whether no further run of the cell makes sense, and why.
func (l ledger) exhausted() (reason string, ok bool) {
	for _, a := range l.order {
		t := l.tallies[a]
		switch {
		case t.runs[proto.VerdictGiveUp] > 0:
			return fmt.Sprintf("no run of this cell can succeed; %s: %s", a, t.last), true
		case l.verdict(a) != unknown:
		case t.runs[proto.VerdictRepeat] >= maxRepeats:
			const reason = "gave up after %d runs that neither passed nor ran out of GPU memory; %s: %s"
			return fmt.Sprintf(reason, t.runs[proto.VerdictRepeat], a, t.last), true
		case t.runs[proto.VerdictElsewhere] >= maxElsewhere:
			return fmt.Sprintf("gave up after %d runs that were disturbed by other processes or a faulty agent; %s: %s", t.runs[proto.VerdictElsewhere], a, t.last), true
		}
	}
	return "", false
}

// String names the aim in a reason.
func (a aim) String() string {
	if a.kind == proto.TaskRecord {
		return "recording"
	}
	return fmt.Sprintf("probe at %s", a.quota)
}

// points are the quotas that probes have decided, each list ascending.
func (l ledger) points() points {
	var p points
	for _, a := range l.order {
		if a.kind != proto.TaskProbe {
			continue
		}
		switch l.verdict(a) {
		case passes:
			p.passes = append(p.passes, a.quota)
		case fails:
			p.fails = append(p.fails, a.quota)
		}
	}
	slices.Sort(p.passes)
	slices.Sort(p.fails)
	return p
}

// wanting asks for the aims that are not out yet, as far as maxOpenProbes goes.
func (l ledger) wanting(aims ...aim) step {
	var s step
	for _, a := range aims {
		if slices.Contains(l.open, a) || slices.Contains(s.wants, a) {
			continue
		}
		if len(l.open)+len(s.wants) >= maxOpenProbes {
			break
		}
		s.wants = append(s.wants, a)
	}
	return s
}

// settled ends the search, once nothing is out any more: every run that was
// paid for is heard, and none of them can contradict a word that is final.
func (l ledger) settled(s registry.Settlement) step {
	if len(l.open) > 0 {
		return step{}
	}
	return step{settle: &s}
}
