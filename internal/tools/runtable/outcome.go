package runtable

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
)

// yes and no are how people, pandas and spreadsheets of several languages write true and false.
const (
	yes = "true yes y 1 1.0 wahr vrai verdadero ja oui ✓ ✔ ✅"
	no  = "false no n falsch faux falso nein non x"
)

var (
	// failure matches a status that surely means a failed run, the fleet's own outcomes among them.
	failure = lazyregexp.New(`(?i)fail|error|exception|crash|time[d _-]*out|killed|abort|cancel|preempt|interrupt|skip|segfault|[✗✘❌]|^not\b|` +
		`^(?:err|hang|hung|lost|host_memory|crowded|wrong_stack|wrong_output|agent_fault|unsupported|bad_cell)$`)
	// death matches the other words for a process that did not reach its end. Those that a remark may use of a
	// good run, as in "stopped early", count only if they are the whole status.
	death = lazyregexp.New(`(?i)(?:^|[^a-z])(?:died|dies|terminated|evicted|panic(?:ked)?|fatal|traceback|` +
		`unsuccessful|unfinished|incomplete|sig(?:kill|term|segv|abrt|bus|int|hup|ill|fpe)|` +
		`segmentation.fault|core.dump(?:ed)?|(?:did.?n.?o?t|never).(?:finish|complete|run|start|fit)(?:e?d)?)` +
		`(?:$|[^a-z])|^(?:die|dead|death|dying|kill|stopped|halted|broke|broken|stuck|stalled|froze|frozen|hangs|` +
		`hanged|hanging|expired|deadline|revoked|rejected|dnf|nok|ko|bad)[.!]?$`)
	// denial makes such a word mean the opposite, as in "no errors".
	denial = lazyregexp.New(`(?i)^(?:no|0|without)[ _-]|\bwithout\b`)
)

// passed is whether a status says that a run came to its end.
func passed(status string) bool {
	return says(written(status), yes) || strings.ContainsAny(status, "✓✔✅") ||
		says(plain(status), "ok pass passed success successful succeeded done finished complete completed fits works nooom")
}

// readOutcome says why a status keeps a run from being fitted; it is empty for a run that passed.
func (c column) readOutcome(status string) Reason {
	isBoolean := says(plain(c.name), "ok passed success") // elsewhere, 0 may be an exit code
	isFailure := failure().MatchString(status) || death().MatchString(status)
	switch {
	case outOfMemory(status):
		return OutOfCard
	case blank(status), passed(status):
		return ""
	case status == "pass_after_retries":
		return MetTheEnd
	case says(status, no), isBoolean && says(written(status), "0 0.0"), isFailure && !denial().MatchString(status):
		return NotPassed
	}
	return UnknownOutcome
}

// outcomeWords collects the statuses of a table that are not understood.
type outcomeWords struct {
	unknown []string // the first few
	// hasPass says that some run passed by a known word, or by none.
	hasPass bool
}

func (w *outcomeWords) see(status string, reason Reason) {
	w.hasPass = w.hasPass || reason == ""
	if reason == UnknownOutcome && len(w.unknown) < maxExamples && !slices.Contains(w.unknown, quote(status)) {
		w.unknown = append(w.unknown, quote(status))
	}
}

// resolve fits the runs with an unknown status if it can only be the table's word for a pass.
// Otherwise they stay out, since a failed run's peak is less than its need. The note says which.
func (w outcomeWords) resolve(name string, rows []Row) (notes []string) {
	switch {
	case len(w.unknown) == 0:
		return nil
	case len(w.unknown) > 1 || w.hasPass:
		return []string{fmt.Sprintf("warning: runs whose %s is %s are left out, because it is unclear whether they passed: write ok if they did, or give --column ignore=%s",
			shown(name), strings.Join(w.unknown, ", "), shown(name))}
	}
	for i := range rows {
		if rows[i].LeftOut == UnknownOutcome {
			rows[i].LeftOut = ""
		}
	}
	return []string{fmt.Sprintf("taken: %s in %s as a run that passed (write failed if it did not)", w.unknown[0], shown(name))}
}
