package recording

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// gaps lists what a recording lacks.
type gaps struct {
	trace.Missing
	use         trace.Use
	refused     *Refusal // the first out-of-memory error; replay ends there
	failed      bool     // the job ended with another error
	mismatches  int      // of the self-check; with any, only the sums in use are trusted
	unexplained string   // why there are mismatches, if the allocator's rules are the cause
	pools       bool     // the run has private pools, or may have had some that the file does not name
	idle        bool     // the history has no allocation or free
	capped      bool     // its settings have a per_process_memory_fraction
	ooms        int
	peak        int64 // of reserved bytes, as recorded
	notes       []string
}

const failedReason = "the recorded job failed, so the rest of it may need more"

func findGaps(rec *trace.Recording) gaps {
	g := gaps{Missing: rec.Missing, use: trace.UseOf(rec.Events, rec.Missing), idle: true}
	reserved, namesPools := int64(0), false
	for i, e := range rec.Events {
		reserved += e.ReservedChange()
		g.peak = max(g.peak, reserved)
		g.idle = g.idle && (i < g.Before || e.Action != allocator.Alloc && e.Action != allocator.FreeRequested)
		if e.Action == allocator.OOM {
			g.ooms++
		}
		namesPools = namesPools || e.Pool != 0
		g.pools = g.pools || namesPools || e.Stream != 0 && e.ReservedChange() < 0
	}
	if namesPools {
		g.notes = append(g.notes, "the job has private pools (CUDA graphs, MemPool), which are counted in full")
	}
	var others []string
	for _, d := range rec.Devices {
		if d.Index != rec.Device && (d.Events > 0 || d.Reserved > 0) {
			others = append(others, fmt.Sprintf("--device %d (%s held)", d.Index, d.Reserved))
		}
	}
	if len(others) > 0 {
		g.notes = append(g.notes, fmt.Sprintf("this is device %d; the file also has %s", rec.Device, strings.Join(others, ", ")))
	}
	return g
}

// RequireWhole fails unless the recording shows a whole run that the model reproduces.
func (r *Run) RequireWhole() error {
	switch g := &r.gaps; {
	case g.refused != nil:
		return unusablef("the recording ends in an out-of-memory error; %s", g.nextStep())
	case g.failed:
		return unusablef("%s; %s", failedReason, g.nextStep())
	case g.Before > 0:
		return unusablef("the recording is not of a whole run: %s; %s", g.describeStart(), g.nextStep())
	case g.mismatches > 0:
		return unusablef("the recording fails its self-check: %s", r.boundsFromSums().Reason)
	}
	return nil
}

func (g *gaps) describeStart() string {
	if g.idle {
		return fmt.Sprintf("the history has no allocation, so the file only shows that PyTorch held %s at one moment", g.HeldBefore)
	}
	if g.Kept > 0 {
		return fmt.Sprintf("the file keeps only the last %d events, and PyTorch held %s before them", g.Kept, g.HeldBefore)
	}
	return fmt.Sprintf("the history was switched on when PyTorch held %s already", g.HeldBefore)
}

// nextStep says how to get a recording without these gaps.
func (g *gaps) nextStep() string {
	switch {
	case g.refused != nil:
		return "record a run that finishes (without the cap, on a larger GPU or with a smaller batch): `fleetctl measure -- COMMAND`"
	case g.failed:
		return "fix the job's error, then record it again: `fleetctl measure -- COMMAND`"
	case g.Kept > 0 && !g.idle:
		return recordAdvice + ", without max_entries"
	}
	return recordAdvice
}

func roundUp(b proto.Bytes) proto.Bytes { return b.RoundUp(proto.DefaultStep) }
