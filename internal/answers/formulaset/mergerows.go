package formulaset

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// mergeWithin is how far one line may lie above each of the rows that it replaces.
	mergeWithin = 0.01
	// pointsPerAxis is at how many lengths and batch sizes of a row a line is fitted to it. Rows are smooth, so a
	// few do.
	pointsPerAxis = 5
)

// compareRows orders rows by their lengths, and then by their batch sizes.
func compareRows(a, b Row) int {
	return cmp.Or(
		cmp.Compare(a.Domain.SeqLen[0], b.Domain.SeqLen[0]),
		cmp.Compare(a.Domain.Batch[0], b.Domain.Batch[0]),
	)
}

// mergedRow is a row with those that it stands for.
type mergedRow struct {
	Row
	parts []Row
}

// MergeRows returns the rows for people to read. Neighbours with the same warnings share a row where one line is never
// below them, and at most 1 % above. Only the sum, the domain, the warnings and the test runs of such a row are valid.
func (b Breakdown) MergeRows() []Row {
	rows := lists.Map(b.Rows, func(r Row) mergedRow { return mergedRow{r, []Row{r}} })
	for {
		fewer, hasMerged := mergeOnePair(rows)
		if !hasMerged {
			break
		}
		rows = fewer
	}
	return slices.SortedFunc(slices.Values(lists.Map(rows, func(r mergedRow) Row { return r.Row })), compareRows)
}

// mergeOnePair merges the first two rows that can be. Those with the same lengths go first, since they leave a row that
// spans more batch sizes, and so lines up with those of other lengths.
func mergeOnePair(rows []mergedRow) (_ []mergedRow, hasMerged bool) {
	for _, join := range []func(a, b proto.Domain) (proto.Domain, bool){joinBatches, joinLengths} {
		for i, first := range rows {
			for k, second := range rows {
				domain, isBox := join(first.Domain, second.Domain)
				if !isBox || !haveSameWarnings(first.Row, second.Row) {
					continue
				}
				parts := slices.Concat(first.parts, second.parts)
				if line, serves := findLine(parts, domain); serves {
					rows[i] = mergedRow{line, parts}
					return slices.Delete(rows, k, k+1), true
				}
			}
		}
	}
	return rows, false
}

func haveSameWarnings(a, b Row) bool {
	return slices.Equal(Warnings(a.Coefficients).Reasons(), Warnings(b.Coefficients).Reasons())
}

// joinBatches returns the box of two domains, if they have the same lengths, and the second's batch sizes come next.
func joinBatches(a, b proto.Domain) (_ proto.Domain, isBox bool) {
	joined := proto.Domain{SeqLen: a.SeqLen, Batch: proto.Range{a.Batch[0], b.Batch[1]}}
	return joined, a.SeqLen == b.SeqLen && a.Batch[1]+1 == b.Batch[0]
}

// joinLengths is joinBatches with the axes exchanged.
func joinLengths(a, b proto.Domain) (_ proto.Domain, isBox bool) {
	joined := proto.Domain{SeqLen: proto.Range{a.SeqLen[0], b.SeqLen[1]}, Batch: a.Batch}
	return joined, a.Batch == b.Batch && a.SeqLen[1]+1 == b.SeqLen[0]
}

// findLine returns the row with the fewest powers of the length that serves for some rows, if there is one.
func findLine(parts []Row, domain proto.Domain) (_ Row, serves bool) {
	bounds := listBounds(parts)
	isEmpty := func(b fit.Bound) bool { return min(int64(b.SeqLen), int64(b.Batch), b.Bytes) < 1 }
	if slices.ContainsFunc(bounds, isEmpty) {
		return Row{}, false
	}

	const highestPower = 3
	for power := 1; power <= highestPower; power++ {
		line := parts[0].Coefficients
		line.Domain = domain
		line.Checked = sumTestRuns(parts)
		terms, _, _ := fit.EnvelopeOptions{MaxPower: power, MeanWeight: 1}.Fit(bounds)
		line.Terms = lists.Map(terms, func(t fit.Term) proto.Term { return proto.Term(t) })

		// The fit has seen only some sizes. One more byte makes up for rounding.
		for _, part := range parts {
			line = Add(line, fit.FixedTerm, float64(largestGap(line, part.Coefficients, part.Domain)+1))
		}
		isTooHigh := func(b fit.Bound) bool {
			return float64(line.Bytes(b.SeqLen, b.Batch)) > (1+mergeWithin)*float64(b.Bytes)
		}
		if !slices.ContainsFunc(bounds, isTooHigh) {
			return Row{line}, true
		}
	}
	return Row{}, false
}

// listBounds returns what some rows give at their corners, and at some sizes between those.
func listBounds(rows []Row) (bounds []fit.Bound) {
	for _, r := range rows {
		for _, length := range spreadOver(r.Domain.SeqLen, pointsPerAxis) {
			for _, batch := range spreadOver(r.Domain.Batch, pointsPerAxis) {
				bounds = append(bounds, fit.Bound{SeqLen: length, Batch: batch, Bytes: int64(r.Bytes(length, batch))})
			}
		}
	}
	return bounds
}

// sumTestRuns returns the first row's counts, with the test runs in the domains of all.
func sumTestRuns(rows []Row) *proto.Checked {
	if rows[0].Checked == nil {
		return nil
	}
	sum := *rows[0].Checked
	for _, r := range rows[1:] {
		if r.Checked != nil {
			sum.RunsInDomain += r.Checked.RunsInDomain
		}
	}
	return &sum
}
