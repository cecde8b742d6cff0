package jobspec

import (
	"fmt"
	"strconv"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/proto"
)

// describeAnswer returns the comments that every format begins with.
func describeAnswer(r quota.Recommendation) []string {
	if r.Card == 0 || r.AllocatorCap == 0 {
		return []string{Summary(r)}
	}
	return []string{fmt.Sprintf("reserve %s of the card; the cap of PyTorch's allocator that belongs to it is %s", mib(r.Card), mib(r.AllocatorCap)), Summary(r)}
}

// Summary is the answer in a line, for a comment.
func Summary(r quota.Recommendation) string {
	text := fmt.Sprintf("%s quota %s for %s (%s, %s, index %d)", r.QuotaKind, mib(r.Quota), DescribeJob(r), r.Basis, r.Origin, r.AppliedIndex)
	if r.Extrapolated {
		text += " EXTRAPOLATED"
	}
	if r.BorrowedFor != "" {
		text += " BORROWED from " + r.GPU
	}
	return text
}

// DescribeJob says which job an answer is for.
func DescribeJob(r quota.Recommendation) string {
	text := fmt.Sprintf("%s, length %d, batch %d", r.Workload, r.SeqLen, r.Batch)
	if r.Stream != nil {
		text = fmt.Sprintf("%s, %s, batch %d", r.Workload, describeStream(r.Stream), r.Batch)
	}
	if r.ChunkSize > 0 {
		text += fmt.Sprintf(", chunk %d", r.ChunkSize)
	}
	if env := proto.EnvString(r.Env); env != "" {
		text += " with " + env
	}
	return text
}

// describeStream is the inputs of a stream in words.
func describeStream(s *quota.Stream) string {
	switch {
	case s.Lengths == 1:
		return fmt.Sprintf("a stream of length %d", s.Longest)
	case s.Order == quota.LongestFirst:
		return fmt.Sprintf("a stream of lengths %d to %d, longest first", s.Shortest, s.Longest)
	}
	return fmt.Sprintf("a stream of lengths %d to %d in any order", s.Shortest, s.Longest)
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
	plain := strings.IndexFunc(word, func(r rune) bool {
		return !unicode.IsLetter(r) && !unicode.IsDigit(r) && !strings.ContainsRune("_-./:=,@%+", r)
	}) < 0
	switch {
	case word != "" && plain:
		return word
	case strings.IndexFunc(word, func(r rune) bool { return !unicode.IsPrint(r) }) >= 0:
		return "$'" + strings.ReplaceAll(strings.Trim(strconv.Quote(word), `"`), "'", `\'`) + "'"
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// wholeMiBUp never rounds down: a limit below the quota would fail.
func wholeMiBUp(b proto.Bytes) int64 { return int64(b.RoundUp(proto.MiB) / proto.MiB) }

func mib(b proto.Bytes) string {
	return strings.TrimSuffix(strings.TrimRight(fmt.Sprintf("%.2f", float64(b)/float64(proto.MiB)), "0"), ".") + " MiB"
}
