package jobspec

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// describeAnswer returns the comments that every format begins with.
func describeAnswer(r answer.Recommendation) (out []string) {
	if r.Reserve > 0 && r.AllocatorCap > 0 {
		out = append(out, fmt.Sprintf("reserve %s of GPU memory; holds only while a limit is set (PyTorch's cap is %s)",
			r.Reserve.InMiB(), r.AllocatorCap.InMiB()))
	}
	out = append(append(out, Summary(r)), ListAssumptions(r)...)
	for _, message := range r.Warnings() {
		out = append(out, "warning: "+message)
	}
	return out
}

// ListAssumptions says what the job's script must do for the answer to hold.
func ListAssumptions(r answer.Recommendation) (out []string) {
	if l := r.Advice.Loading; l != nil {
		out = append(out, "assumes "+l.Description+": "+l.Python)
	}
	if r.Stream != nil {
		out = append(out, "assumes that "+r.Stream.Assumption())
	}
	return out
}

// describeAssumptions is ListAssumptions in one phrase, to follow the word "assumes".
func describeAssumptions(r answer.Recommendation) string {
	return strings.TrimPrefix(strings.Join(ListAssumptions(r), "; it also "), "assumes ")
}

// Summary is the answer in a line, for a comment.
func Summary(r answer.Recommendation) string {
	job := describeJobWith(r, nil)
	text := fmt.Sprintf("%s quota %s for %s (%s data; %s)",
		r.QuotaKind, r.Quota.InMiB(), job, r.Origin, DescribeBasis(r))
	if drivers := r.DriverSummary(); drivers != r.Driver {
		text += " for drivers " + drivers
	}
	if r.IsBorrowed() {
		text += " BORROWED from " + r.GPU
	}
	return text
}

// DescribeBasis says how an answer's boundary was found.
func DescribeBasis(r answer.Recommendation) string {
	switch {
	case r.IsLowerBound():
		return "from 1 input order, and others can need much more"
	case r.Stream != nil && r.Stream.Orders == 1:
		return "from a replay of 1 input order"
	case r.Stream != nil:
		return fmt.Sprintf("from replays of %d input orders", r.Stream.Orders)
	case r.HasReason(warning.Extrapolated):
		return "EXTRAPOLATED beyond the measured runs"
	case r.Basis == answer.BasisProgram, r.Basis == answer.BasisNeighbour, r.IsFromCapFormula():
		return r.DescribeChecks()
	case r.Basis == answer.BasisBoundary && isCertified(r):
		return r.DescribeTestRuns()
	case r.Basis == answer.BasisBoundary:
		return "tested under a few caps only"
	}
	return cmp.Or(map[answer.Basis]string{
		answer.BasisPrediction:   "predicted from recorded runs",
		answer.BasisRecording:    "predicted from a recording of this size",
		answer.BasisTranslated:   "derived from test runs with another --kind of quota, and not tested with this one",
		answer.BasisCoefficients: "an upper bound from a fitted curve",
	}[r.Basis], string(r.Basis)) // of a newer coordinator
}

// DescribeJob says which job an answer is for, to somebody who may read the whole answer.
func DescribeJob(r answer.Recommendation) string { return describeJobWith(r, r.Params) }

// describeJobWith says which job an answer is for, and names only these of a command's parameters. What a job or a
// scheduler gets must not have the answer's own, which may hold a matrix's secrets.
func describeJobWith(r answer.Recommendation, params map[string]string) string {
	text := fmt.Sprintf("%s, length %d, batch %d", r.Workload, r.SeqLen, r.Batch)
	if s := r.Stream; s != nil && s.MaxTokens > 0 {
		text = fmt.Sprintf("%s, %s, %d tokens per batch", r.Workload, s.Describe(), s.MaxTokens)
	} else if s != nil {
		text = fmt.Sprintf("%s, %s, batch %d", r.Workload, s.Describe(), r.Batch)
	}
	if r.ChunkSize > 0 {
		text += fmt.Sprintf(", chunk %d", r.ChunkSize)
	}
	job := proto.Workload{Name: r.Workload}
	if command, isCommand := r.Command(); isCommand {
		job.Params = params
		job = job.WithCommand(command)
	}
	if settings := lists.AddNew(nil, job.DescribeCommandParams(), proto.EnvString(r.Env)); settings != nil {
		text += " with " + strings.Join(settings, " ")
	}
	return text
}

// OneLine shows what cannot be printed as an escape: a comment ends with its line,
// and what follows would be run.
func OneLine(text string) string {
	var b strings.Builder
	for _, r := range text {
		if unicode.IsPrint(r) {
			b.WriteRune(r)
		} else {
			b.WriteString(strings.Trim(strconv.QuoteRune(r), "'"))
		}
	}
	return b.String()
}

// QuoteShell is a word as a shell takes it, and as a terminal shows it.
func QuoteShell(word string) string {
	isSpecial := func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:=,@%+", r)
	}
	switch {
	case word != "" && !strings.ContainsFunc(word, isSpecial):
		return word
	case strings.ContainsFunc(word, func(r rune) bool { return !unicode.IsPrint(r) }):
		return "$'" + strings.ReplaceAll(strings.Trim(strconv.Quote(word), `"`), "'", `\'`) + "'"
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// wholeMiBUp never rounds down: a limit below the quota would fail.
func wholeMiBUp(b proto.Bytes) int64 { return int64(b.RoundUp(proto.MiB) / proto.MiB) }

// isCertified reports whether an answer has the boundary that a replay of every cap gave, and that runs confirmed.
func isCertified(r answer.Recommendation) bool {
	return r.CellState == proto.CellCertified && !r.WarningList().Has(warning.BandsUnknown, warning.HighRun)
}
