package recording

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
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
}

// Prefix returns the words to print before the boundary, if it is not exact.
func (c *Comparison) Prefix() string {
	return map[string]string{AtLeast: "at least ", Estimate: "about "}[c.Bound]
}

// DescribeBest names the best setting of a comparison and what it saves.
func DescribeBest(rows []Comparison) string {
	if len(rows) == 0 || rows[0].Saves <= 0 {
		return "no other allocator setting lowers the boundary"
	}
	best, name := rows[0], "the default setting"
	if best.Setting != "" {
		name = allocator.EnvConf + "=" + best.Setting
	}
	return fmt.Sprintf("%s saves %s (boundary %s%s)", name, proto.Bytes(best.Saves), best.Prefix(), best.Boundary.Boundary.Boundary)
}

// CompareOptions are the optional parts of a comparison.
type CompareOptions struct {
	Extra    []string // settings to compare beside Settings
	Stop     func() bool
	Progress func(done, total int)
}

// Compare finds the boundary under each setting, lowest first.
func (r *Run) Compare(o CompareOptions) ([]Comparison, error) {
	base, err := r.FindBoundary(o.Stop)
	if err != nil {
		return nil, err
	}
	switch g := &r.gaps; {
	case g.idle && g.refused == nil, g.mismatches > 0 && g.Before == 0:
		why := r.boundsFromSums()
		return nil, unusablef("the recording does not tell what other settings would do: %s; %s", why.Reason, why.RecordNext)
	case g.mismatches > 0 || r.peakedBeforeStart(base.Boundary.Boundary.Boundary):
		if r, err = r.estimateWhole(o.Stop); err != nil {
			return nil, err
		}
		r.gaps.estimated = true
		if base.Boundary, _, err = r.Sweep(o.Stop); err != nil {
			return nil, err
		}
	}
	var rows []Comparison
	confs := append(Settings(), o.Extra...)
	for i, conf := range confs {
		if slices.Contains(confs[:i], conf) {
			continue
		}
		other, err := r.WithConf(conf)
		if err != nil {
			return nil, err
		}
		rows = append(rows, other.compareWith(conf, base.Boundary.Boundary, o.Stop))
		if o.Progress != nil {
			o.Progress(i+1, len(confs))
		}
	}
	rank := func(c Comparison) proto.Bytes { return cmp.Or(c.Boundary.Boundary.Boundary, math.MaxInt64) }
	slices.SortStableFunc(rows, func(x, y Comparison) int { return cmp.Compare(rank(x), rank(y)) })
	return rows, checkStop(o.Stop)
}

// fillsAnyCap reports whether reserved memory grows to whatever cap there is.
func fillsAnyCap(s allocator.Settings) bool { return s.Expandable && s.MaxSplit > 0 }

func (r *Run) compareWith(conf string, base proto.Boundary, stop func() bool) Comparison {
	row, o := Comparison{Setting: conf}, allocator.SweepOptions{Stop: stop}
	if r.gaps.estimated {
		row.Bound = Estimate
	} else if r.gaps.refused != nil {
		row.Bound = AtLeast
	}
	if fillsAnyCap(r.wanted) {
		o.Ceiling = int64(base.NoRetry)
	}
	b, uncapped, err := r.sweep(o)
	if err != nil {
		row.Error = err.Error()
		return row
	}
	row.Boundary, row.PeakReserved, row.Saves = b, uncapped.PeakReserved, int64(base.Boundary-b.Boundary.Boundary)
	var warnings []string
	switch {
	case fillsAnyCap(r.wanted):
		warnings = append(warnings, fmt.Sprintf("reserved memory grows to whatever cap there is (uncapped: %s)", proto.Bytes(row.PeakReserved)))
	case r.wanted.GCThreshold > 0:
		warnings = append(warnings, "garbage collection acts under a cap only")
	case r.wanted.MaxSplit > 0 && row.Saves > 0 && row.PeakReserved > int64(base.NoRetry):
		warnings = append(warnings, "needs less under a cap, but reserves more without one")
	}
	if int64(b.Boundary.Boundary) <= o.Ceiling {
		row.MappedUpTo = o.Ceiling
		warnings = append(warnings, fmt.Sprintf("searched up to %s", proto.Bytes(o.Ceiling)))
	}
	row.Warning = strings.Join(append(warnings, r.notes...), "; ")
	return row
}
