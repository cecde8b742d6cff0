package measure

import (
	"cmp"
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// tinyBlock is the size up to which blocks are not compared. They are scalars and short lists of
// indices, whose number and length change with the values in nearly every job.
const tinyBlock = 4 << 10

// processKey names a process and its GPU alike in every run.
type processKey struct {
	rank            string
	device, ordinal int
}

func findProcess(reports []recorder.Report, of recorder.Report, d recorder.Device) processKey {
	key := processKey{rank: of.Rank, device: d.Index}
	for _, r := range reports {
		if r.Rank == of.Rank && r.PID < of.PID && slices.ContainsFunc(r.Devices, func(other recorder.Device) bool { return other.Index == d.Index }) {
			key.ordinal++
		}
	}
	return key
}

// usage has the recordings of one run.
type usage map[processKey]*trace.Recording

func readUsage(of run) (usage, error) {
	u := usage{}
	for _, r := range of.reports {
		if r.Snapshot == "" || !r.State.Final() {
			continue
		}
		for _, d := range r.Devices {
			rec, err := trace.Open(filepath.Join(of.folder, r.Snapshot), d.Index)
			if err != nil {
				return nil, err
			}
			rec.Meta.Stack.Torch, rec.Meta.DeviceTotal = r.Torch, proto.Bytes(d.Total)
			u[findProcess(of.reports, r, d)] = rec
		}
	}
	return u, nil
}

// cutTo drops what a run did beyond the point at which the reference was stopped.
func (u usage) cutTo(reference usage) {
	for key, rec := range u {
		if first := reference[key]; first != nil {
			rec.Events = rec.Events[:min(len(rec.Events), len(first.Events))]
		}
	}
}

// findBoundaries returns the boundary of each process that allocated differently than in the reference.
func (u usage) findBoundaries(reference usage, stop func() bool) map[processKey]proto.Bytes {
	boundaries := map[processKey]proto.Bytes{}
	for key, rec := range u {
		same := func(a, b allocator.Event) bool { return a.Action == b.Action && a.Size == b.Size }
		if first := reference[key]; first != nil && slices.EqualFunc(rec.Events, first.Events, same) {
			continue
		}
		boundaries[key], _ = findPeak(rec.Events, allocator.Event.ReservedChange) // enough, if it cannot be replayed
		if run, err := recording.New(rec, stop); err == nil {
			if result, err := run.FindBoundary(stop); err == nil {
				boundaries[key] = result.Least()
			}
		}
	}
	return boundaries
}

// findPeak returns the largest sum of the events' changes, and the event that reaches it.
func findPeak(events []allocator.Event, change func(allocator.Event) int64) (most proto.Bytes, event int) {
	var sum proto.Bytes
	for i, e := range events {
		if sum += proto.Bytes(change(e)); sum > most {
			most, event = sum, i
		}
	}
	return most, event
}

// heldChange is what an event adds to the tensors in use, without tiny ones.
func heldChange(e allocator.Event) int64 {
	if e.Size <= tinyBlock {
		return 0
	}
	return e.HeldChange()
}

// describeDifference names the line at which a run first allocates a size that the reference never
// does, or else at which it holds more. It returns "" if there is none.
func (u usage) describeDifference(reference usage, compareSizes bool) string {
	keys := slices.SortedFunc(maps.Keys(u), func(a, b processKey) int {
		return cmp.Or(cmp.Compare(a.rank, b.rank), cmp.Compare(a.device, b.device), cmp.Compare(a.ordinal, b.ordinal))
	})
	for _, key := range keys {
		rec, first := u[key], cmp.Or(reference[key], &trace.Recording{})
		sizes := map[int64]bool{}
		for _, e := range first.Events {
			sizes[e.Size] = sizes[e.Size] || e.Action == allocator.Alloc
		}
		other := slices.IndexFunc(rec.Events, func(e allocator.Event) bool {
			return e.Action == allocator.Alloc && e.Size > tinyBlock && !sizes[e.Size]
		})
		own, peakEvent := findPeak(rec.Events, heldChange)
		usual, _ := findPeak(first.Events, heldChange)
		peaks := fmt.Sprintf("tensors take %s instead of %s", memprofile.Size(own), memprofile.Size(usual))
		switch isMore := own > usual; {
		case other >= 0 && own >= usual+proto.MiB:
			return findUsersLine(rec, other) + " allocates other sizes: " + peaks
		case other >= 0 && (compareSizes || isMore):
			return findUsersLine(rec, other) + " allocates other sizes"
		case isMore:
			return findUsersLine(rec, peakEvent) + " holds more: " + peaks
		}
	}
	return ""
}

// findUsersLine returns the user's line that made an allocation, or the nearest earlier one that has such a line.
func findUsersLine(rec *trace.Recording, event int) string {
	for i := event; i >= 0; i-- {
		if site := rec.SiteAt(i); site != nil && site.From.File != "" {
			return fmt.Sprintf("%s:%d", shortenPath(site.From.File), site.From.Line)
		}
	}
	if site := rec.SiteAt(event); site != nil {
		return fmt.Sprintf("%s:%d", site.At.File, site.At.Line)
	}
	return "the job"
}
