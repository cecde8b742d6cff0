package runtable

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// remarks are the places of the columns in which scripts and people note how a run
// ended, unless the caller gave them another meaning.
func (h header) remarks() (out []int) {
	for i, name := range h.names {
		if _, named := h.named.columns[plain(name)]; !named && isRemark(name) {
			out = append(out, i)
		}
	}
	return out
}

func isRemark(name string) bool {
	return says(plain(name), "error err errormessage errormsg exception note notes comment comments remark remarks")
}

// refusal is a remark that says that this very run ran out of memory, as "OOM at
// batch 2" does not.
var refusal = regexp.MustCompile(`(?i)^(?:cuda[ _])?(?:oom|out.of.memory)\W*$|^[\w.]*OutOfMemoryError\b|^(?:\w+: )?CUDA (?:error: )?out of memory(?:[.\n]|$)`)

// remarked says how a run failed, where only a remark tells: the peak beside it is
// how far the run came, and less than its need.
func (r *rowReader) remarked(cells []string) (refusedRun, failed bool) {
	for _, at := range r.remarksAt {
		oom := refusal.MatchString(cells[at])
		if oom || says(cells[at], failures) {
			refusedRun, failed = refusedRun || oom, true
			r.take("a failure in " + shown(r.names[at]) + " as the run's outcome")
			r.idle = slices.DeleteFunc(r.idle, func(name string) bool { return name == r.names[at] })
		}
	}
	return refusedRun, failed
}

// isFailureWithoutSize reports whether a row lacks its length or batch size because its run failed. Scripts often
// write little but the error then.
func (r *rowReader) isFailureWithoutSize(row Row, cells []string) bool {
	_, hasBatches := r.of(batch)
	lacksSize := (r.named.seqLen == 0 && blank(r.text[seqLen])) || (hasBatches && blank(r.text[batch]))
	if !lacksSize {
		return false
	}

	if row.LeftOut == WithNoPeak { // any remark then says why
		return slices.ContainsFunc(r.remarksAt, func(at int) bool { return !blank(cells[at]) })
	}
	return row.LeftOut == OutOfCard || row.LeftOut == NotPassed
}

// noteSizeless names the lines of such runs.
func noteSizeless(lines []int) []string {
	if len(lines) == 0 {
		return nil
	}
	places := lists.Map(lines, func(line int) string { return fmt.Sprintf("line %d", line) })
	return []string{"skipped: failed runs without a length or batch size (" + lists.JoinFirst(places, mostErrorCells) +
		"); give them one if they ran out of memory, so that no answer promises that size"}
}

const failures = "fail failed error crash crashed timeout killed"

// failedAmount is whether a cell has a failure in place of its amount, or behind it.
func failedAmount(text string) bool {
	if _, behind, ok := strings.Cut(text, "("); ok {
		return says(strings.TrimSuffix(behind, ")"), failures)
	}
	return text[0] > '9' && says(text, failures+" x ✗ ❌")
}
