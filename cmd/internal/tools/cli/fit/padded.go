package fit

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/memory/padding"
	"github.com/oomfleet/oomfleet/proto"
)

// growsInSteps judges by the smallest kind of peak, because the allocator's cache adds steps of its own to the others.
func growsInSteps(group []proto.Coefficients) bool {
	for _, target := range []fit.Target{fit.Allocated, fit.Reserved, fit.Process} {
		i := slices.IndexFunc(group, func(c proto.Coefficients) bool { return c.Target == string(target) })
		if i >= 0 {
			m, err := formulaset.CurveOf(group[i])
			return err == nil && padding.IsLikely(m) // predict reports the error
		}
	}
	return false
}

// allowForPadding notes the peak of a model that pads its input, if that lies above the interval.
// If the runs show that the model does, the interval itself reaches that far.
func (f *Forecast) allowForPadding(m fit.Model, seqLen, batch int, isLikely bool) {
	next, found := padding.NextLength(m, seqLen)
	if !found {
		return
	}
	peak := m.Predict(next, batch).Hi
	if peak <= f.Hi {
		return
	}
	f.IfPadded = PaddedPeak{SeqLen: next, Hi: peak}
	if isLikely {
		f.Hi = peak
	}
}

// warnOfPadding says on stderr what a model that pads its input can need.
func (a *app) warnOfPadding(d ForecastDocument) {
	var amounts []string
	var next int
	isIncluded := true
	for _, row := range d.rows() {
		if padded := row.forecast.IfPadded; padded.Hi > 0 {
			amounts = append(amounts, wholeMiB(padded.Hi)+" "+row.name)
			next = max(next, padded.SeqLen)
			isIncluded = isIncluded && padded.Hi == row.forecast.Hi
		}
	}
	if len(amounts) == 0 {
		return
	}
	text := fmt.Sprintf("warning: a model that pads its input to fixed lengths can need as much as at length %d, "+
		"the next that was measured: up to %s", next, strings.Join(amounts, ", "))
	if isIncluded {
		text = fmt.Sprintf("the measured peaks grow in steps, as when a model pads its input, "+
			"so the interval reaches up to that of length %d, the next that was measured", next)
	}
	cli.WriteNote(a.Err, "", text)
}
