package runtable

import (
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/oomfleet/oomfleet/internal/memory/fit"
)

// In benchmarks of protein complexes, "batch" can count the chains of one input.
// Memory then follows the total length, and a formula of length and batch is too low.

// findTotalFlags returns the flags that take an unused column of total lengths for the lengths, or "".
func (h header) findTotalFlags() string {
	chains, hasBatch := h.of(batch)
	for _, name := range h.idle {
		if hasBatch && IsLengthColumn(name) && strings.Contains(plain(name), "total") {
			return fmt.Sprintf("--column seq_len=%s --column ignore=%s", asArgument(name), asArgument(chains.name))
		}
	}
	return ""
}

// asArgument spells a column's name so that a shell leaves it alone. --column ignores all other marks.
func asArgument(name string) string {
	isMark := func(r rune) bool { return !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return strings.Join(strings.FieldsFunc(name, isMark), "_")
}

// noteChains says so if the runs miss their formula, but follow one of length times batch.
func noteChains(points []fit.Point, model fit.Model, totalFlags string) []string {
	const tolerated = usualMiss - 1
	hasBatches := slices.ContainsFunc(points, func(p fit.Point) bool { return p.Batch > 1 })
	if !hasBatches || worstMiss(model) <= tolerated {
		return nil
	}
	joined := slices.Clone(points)
	for i, p := range points {
		joined[i].SeqLen = p.SeqLen * p.Batch
		joined[i].Batch = 1
	}
	models, err := fit.Fit(joined, fit.Options{})
	if err != nil {
		return nil
	}
	miss := worstMiss(models[0])
	if miss > min(tolerated, worstMiss(model)/2) {
		return nil
	}
	remedy := "give the total as the length, with batch 1"
	if totalFlags != "" {
		remedy = "add " + totalFlags
	}
	return []string{fmt.Sprintf("all runs follow length times batch within %.1f %%, "+
		"as if the batch counted the chains of one complex; if it does, %s", 100*miss, remedy)}
}

// worstMiss includes the runs that the fit left out.
func worstMiss(m fit.Model) float64 { return max(m.ResidualMaxRel, m.OutsideRel) }
