package recording

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const expandable = "expandable_segments:True"

// Settings returns the values of PYTORCH_CUDA_ALLOC_CONF that are compared.
func Settings() []string {
	return []string{
		"", expandable, "max_split_size_mb:64", "max_split_size_mb:128", "max_split_size_mb:256", "max_split_size_mb:512",
		"roundup_power2_divisions:4", "roundup_power2_divisions:8", expandable + ",max_split_size_mb:128",
	}
}

// The values of Comparison.Bound.
const (
	AtLeast  = "at_least"
	Estimate = "estimate"
)

// Comparison is the boundary under one setting.
type Comparison struct {
	Setting string `json:"setting"`
	Boundary
	PeakReserved int64 `json:"peak_reserved_bytes"`
	// Saves is the boundary under the recorded settings minus this one.
	Saves int64 `json:"saves_bytes"`
	// MappedUpTo, if set, is the largest quota that was searched.
	MappedUpTo int64  `json:"mapped_up_to_bytes,omitempty"`
	Warning    string `json:"warning,omitempty"`
	// Bound is AtLeast or Estimate if the boundary is not exact.
	Bound string `json:"bound,omitempty"`
	// Error says why this setting has no boundary.
	Error string `json:"error,omitempty"`

	// recordedPeak is PeakReserved under the recorded settings.
	recordedPeak int64
}

// Prefix returns the words to print before the boundary, if it is not exact.
func (c *Comparison) Prefix() string {
	if c.Bound == "" && c.SampledAbove > 0 {
		return "about "
	}
	return map[string]string{AtLeast: "at least ", Estimate: "about "}[c.Bound]
}

// isRecommended is false for expandable segments with max_split_size_mb, whatever the pair saves.
// PyTorch takes a merged free range for an oversized block and maps new pages instead of reusing
// it, until the cap or the card is full. Older versions then fail an assertion (pytorch/pytorch#119452).
func (c *Comparison) isRecommended() bool {
	settings, err := allocator.ParseSettings(c.Setting)
	return err == nil && !fillsAnyCap(settings)
}

// DescribeBest names the best setting of a comparison and what it saves.
func DescribeBest(rows []Comparison) string {
	i := slices.IndexFunc(rows, func(c Comparison) bool { return c.Saves > 0 && c.isRecommended() })
	if i < 0 {
		return "no other allocator setting lowers the boundary"
	}
	best, name := rows[i], "the default setting"
	if best.Setting != "" {
		name = allocator.EnvConf + "=" + best.Setting
	}
	text := fmt.Sprintf("%s saves %s (boundary %s%s)",
		name, proto.Bytes(best.Saves), best.Prefix(), best.Boundary.Boundary.Boundary)
	if best.PeakReserved > best.recordedPeak {
		text += fmt.Sprintf(", but only under a cap: without one, PyTorch then reserves %s instead of %s",
			proto.Bytes(best.PeakReserved), proto.Bytes(best.recordedPeak))
	}
	return text
}

// CompareOptions are the optional parts of a comparison.
type CompareOptions struct {
	Extra []string // settings to compare beside Settings
	Base  *Result  // the run's own result, if the caller has it
	// Quick replaces each search by a few replays, for a long recording whose steps vary.
	// Boundaries below the recorded one are then estimates, and the others lower bounds.
	Quick    bool
	Stop     func() bool
	Progress func(done, total int)
}

// Compare finds the boundary under each setting, lowest first. Each gets a short search,
// and only the best a longer one. The pair that is not recommended comes after the others,
// and a setting whose search fails comes last, with its Error.
func (r *Run) Compare(o CompareOptions) ([]Comparison, error) {
	r, base, err := r.findBaseline(o)
	if err != nil {
		return nil, err
	}
	var rows []Comparison
	runs, best := map[string]*Run{}, base.Boundary.Boundary
	confs := append(Settings(), o.Extra...)
	for i, conf := range confs {
		if runs[conf] != nil {
			continue
		}
		other, err := r.WithConf(conf)
		if err = cmp.Or(err, checkStop(o.Stop)); err != nil {
			return nil, err
		}
		var row Comparison
		switch least := proto.Bytes(other.program.LowerBound(other.completeOptions(allocator.SweepOptions{}))); {
		case o.Quick && other.wanted != other.recorded && other.canEstimate():
			row = other.estimateWith(conf, least, base.Boundary.Boundary, o.Stop)
		case least > best: // it cannot win
			row = other.compareWith(conf, base, allocator.Budget{Ops: rowBudget().Ops / 4}, o.Stop)
		default:
			row = other.compareWith(conf, base, rowBudget(), o.Stop)
		}
		runs[conf], rows, best = other, append(rows, row), min(best, row.rank())
		if o.Progress != nil {
			o.Progress(i+1, len(confs))
		}
	}
	recordedPeak := r.peakOnCard(r.replayUnder(allocator.Limit{}, o.Stop).PeakReserved, base.Boundary.Boundary)
	for { // a longer search can only raise a boundary
		slices.SortStableFunc(rows, func(x, y Comparison) int { return cmp.Compare(x.rank(), y.rank()) })
		conf := rows[0].Setting
		if rows[0].SampledAbove == 0 || runs[conf] == nil || o.Quick {
			for i := range rows {
				rows[i].recordedPeak = recordedPeak
			}
			return rows, checkStop(o.Stop)
		}
		if row := runs[conf].compareWith(conf, base, mainBudget(), o.Stop); row.Error == "" {
			rows[0] = row
		}
		delete(runs, conf)
	}
}

func (c *Comparison) rank() proto.Bytes {
	if c.Error == "" && !c.isRecommended() {
		return math.MaxInt64 - 1
	}
	return cmp.Or(c.Boundary.Boundary.Boundary, math.MaxInt64)
}

// findBaseline returns the run to compare settings on, and its boundary as recorded.
func (r *Run) findBaseline(o CompareOptions) (*Run, Boundary, error) {
	if r.wanted != r.recorded {
		own := *r
		own.wanted, r, o.Base = r.recorded, &own, nil
	}
	if o.Base == nil {
		own, err := r.FindBoundary(o.Stop)
		if err != nil {
			return nil, Boundary{}, err
		}
		o.Base = &own
	}
	base := o.Base.Boundary
	switch g := &r.gaps; {
	case g.idle && g.refused == nil, g.mismatches > 0 && g.Before == 0:
		why := r.boundsFromSums()
		return nil, base, unusablef("the recording does not tell what other settings would do: %s; %s", why.Reason, why.RecordNext)
	case g.mismatches == 0 && !r.peakedBeforeStart(base.Boundary.Boundary):
		return r, base, nil
	}
	estimate, err := r.estimateWhole(o.Stop)
	if err != nil {
		return nil, base, err
	}
	estimate.estimated = true
	base, _, err = estimate.Sweep(o.Stop)
	return estimate, base, err
}

// canEstimate reports whether the recording is whole and has one reading, as estimateWith assumes.
func (r *Run) canEstimate() bool {
	return !r.estimated && r.likeliest == nil && r.gaps.refused == nil && !r.gaps.failed
}

// estimateWith asks first whether a setting saves anything against the boundary base. Only
// then does it bisect, to within 1 % and a tenth of the saving. Every quota below least is known to fail.
func (r *Run) estimateWith(conf string, least, base proto.Bytes, stop func() bool) Comparison {
	row := Comparison{Setting: conf, Bound: AtLeast, PeakReserved: r.replayUnder(allocator.Limit{}, stop).PeakReserved}
	fits := func(quota proto.Bytes) bool { return quota >= least && !r.replayUnder(r.limit(quota), stop).OOM }
	boundary := max(least, base)
	if lower := base - proto.DefaultStep; fits(lower) {
		row.Bound, boundary = Estimate, lower
		for boundary-least > min(boundary/100, (base-least)/10) {
			if middle := ((least + boundary) / 2).RoundDown(proto.DefaultStep); fits(middle) {
				boundary = middle
			} else {
				least = middle + proto.DefaultStep
			}
		}
	}
	row.Boundary.Boundary = proto.Boundary{Boundary: boundary, NoRetry: max(boundary, roundUp(proto.Bytes(row.PeakReserved)+r.overhead))}
	row.PeakReserved = r.peakOnCard(row.PeakReserved, boundary)
	row.NoRetry = r.noRetryOnCard(row.Boundary.Boundary)
	row.Saves = int64(base - boundary)
	if fillsAnyCap(r.wanted) {
		row.Warning = warnOfPair(row.PeakReserved)
	}
	return row
}

// fillsAnyCap reports whether reserved memory grows to whatever cap there is.
func fillsAnyCap(s allocator.Settings) bool { return s.Expandable && s.MaxSplit > 0 }

func warnOfPair(uncapped int64) string {
	return fmt.Sprintf("not recommended: together they can reserve all the memory that the job may have (uncapped: %s)", proto.Bytes(uncapped))
}

func (r *Run) compareWith(conf string, base Boundary, budget allocator.Budget, stop func() bool) Comparison {
	baseNoRetry := cmp.Or(base.NoRetry, r.Meta.DeviceTotal) // there is none if the cache fills the card
	row, o := Comparison{Setting: conf}, allocator.SweepOptions{Stop: stop}
	if r.estimated {
		row.Bound = Estimate
	} else if r.gaps.refused != nil || r.gaps.failed {
		row.Bound = AtLeast
	}
	if fillsAnyCap(r.wanted) && r.wanted != r.recorded {
		o.Ceiling = int64(baseNoRetry)
	}
	b, uncapped, err := base, allocator.ReplayResult{}, error(nil)
	if r.wanted == r.recorded {
		uncapped = r.replayUnder(allocator.Limit{}, stop)
		uncapped.PeakReserved = r.peakOnCard(uncapped.PeakReserved, base.Boundary.Boundary)
	} else if b, uncapped, err = r.search(o, budget); err != nil {
		row.Error = "not compared: " + err.Error()
		return row
	}
	row.Boundary, row.PeakReserved, row.Saves = b, uncapped.PeakReserved, int64(base.Boundary.Boundary-b.Boundary.Boundary)
	var warnings []string
	switch {
	case fillsAnyCap(r.wanted):
		warnings = append(warnings, warnOfPair(row.PeakReserved))
	case r.wanted.GCThreshold > 0:
		warnings = append(warnings, "garbage collection acts under a cap only")
	case r.wanted.MaxSplit > 0 && row.Saves > 0 && row.PeakReserved > int64(baseNoRetry):
		warnings = append(warnings, "needs less under a cap, but reserves more without one")
	}
	if int64(b.Boundary.Boundary) <= o.Ceiling {
		row.MappedUpTo = o.Ceiling
		warnings = append(warnings, fmt.Sprintf("searched up to %s", proto.Bytes(o.Ceiling)))
	}
	row.Warning = strings.Join(append(warnings, r.notes...), "; ")
	return row
}
