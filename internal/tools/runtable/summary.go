package runtable

import (
	"math"
	"slices"
	"strconv"
	"strings"
)

// summaries finds the rows in which a spreadsheet gives the total or mean of the runs above.
type summaries struct {
	header
	// sizes are those of the runs so far, and candidates what a summary of them could have as its size.
	sizes      []float64
	candidates []float64
	// runsHaveLabels is set once a run was called "mean" or the like. Such a word then says nothing.
	runsHaveLabels bool
}

func hasSummaryLabel(cells []string) bool {
	return len(cells[0]) <= len("average:") &&
		says(strings.TrimSuffix(cells[0], ":"), "total sum mean average avg median")
}

func (s *summaries) addRun(cells []string) {
	s.runsHaveLabels = s.runsHaveLabels || hasSummaryLabel(cells)
	if size, ok := s.readSize(cells); ok {
		s.sizes = append(s.sizes, size)
	}
}

// matches reports whether a row is a summary. A run may also be called "average", so a row with a size is one only if
// that size follows from the runs above the first summary.
func (s *summaries) matches(cells []string) bool {
	if !hasSummaryLabel(cells) {
		return false
	}
	column, hasSizes := s.of(s.named.sizeField())
	if !hasSizes {
		return false
	}
	if column.at == 0 || column.at >= len(cells) || cells[column.at] == "" {
		return true
	}
	size, ok := s.readSize(cells)
	if !ok || s.runsHaveLabels || len(s.sizes) < 2 {
		return false
	}
	if s.candidates == nil {
		s.candidates = sumMeanAndMedian(s.sizes)
	}
	return slices.ContainsFunc(s.candidates, func(candidate float64) bool { return math.Abs(candidate-size) < 1 })
}

// readSize returns roughly the length or batch of a row. The table's notation is not known yet, so a comma before
// three digits groups thousands, and any other is a decimal mark.
func (h header) readSize(cells []string) (float64, bool) {
	column, ok := h.of(h.named.sizeField())
	if !ok || column.at >= len(cells) {
		return 0, false
	}
	text := cells[column.at]
	if whole, rest, _ := strings.Cut(text, ","); len(rest) == 3 {
		text = whole + rest
	}
	size, err := strconv.ParseFloat(strings.Replace(text, ",", ".", 1), 64)
	return size, err == nil
}

func sumMeanAndMedian(sizes []float64) []float64 {
	sum := 0.0
	for _, size := range sizes {
		sum += size
	}
	count := len(sizes)
	sorted := slices.Sorted(slices.Values(sizes))
	median := (sorted[(count-1)/2] + sorted[count/2]) / 2
	return []float64{sum, sum / float64(count), median}
}
