package recording

import (
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// inferSettings looks for settings under which the model reproduces a recording that
// names none, as those of torch 2.1 do. It adopts the first that it finds.
func (r *Run) inferSettings(stop func() bool) error {
	var confs []string
	switch {
	case r.Conf() != "":
	case slices.ContainsFunc(r.events, func(e allocator.Event) bool { return e.Action == allocator.SegmentMap }):
		confs = []string{expandable}
	case len(r.Meta.Settings) <= 1:
		for _, mib := range []int{128, 512, 256, 64, 32, 1024, 2048, 4096} {
			confs = append(confs, fmt.Sprint("max_split_size_mb:", mib))
		}
		for _, n := range []int{2, 4, 8, 16} {
			confs = append(confs, fmt.Sprint("roundup_power2_divisions:", n))
		}
	}
	for _, conf := range confs {
		set, _ := allocator.ParseSettings(conf) // the texts above are valid
		set, report, err := r.program.MatchTieRules(set.WithTies(r.recorded.Ties), stop)
		if err != nil {
			return err
		}
		if report.Mismatches == 0 || set.Expandable {
			settings := maps.Collect(maps.All(r.Meta.Settings))
			settings[allocator.EnvConf] = conf
			delete(settings, "expandable_segments") // it would override the text
			r.Meta.Settings, r.recorded, r.wanted, r.gaps.mismatches = settings, set, set, report.Mismatches
			r.gaps.notes = append(r.gaps.notes, "the file does not name its allocator settings; its events match "+conf)
			return nil
		}
	}
	return nil
}

// estimateWhole returns a run for a history that began late. It allocates the tensors
// that existed by then one after another, without the cache around them.
func (r *Run) estimateWhole(stop func() bool) (*Run, error) {
	before := min(r.gaps.Before, len(r.events))
	lastFreed := map[uint64]int{}
	for i, e := range r.events[:before] {
		if e.Action == allocator.FreeCompleted {
			lastFreed[e.Addr] = i
		}
	}
	var events []allocator.Event
	for i, e := range r.events {
		if e.ReservedChange() <= 0 && i > lastFreed[e.Addr] {
			events = append(events, e)
		}
	}
	return r.rerun(events, stop)
}
