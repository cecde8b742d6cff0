package evidence

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/inventory"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// presentCache keeps the description of the GPUs until the inventory or the results change.
type presentCache struct {
	mu        sync.Mutex
	gpus      map[proto.AgentID]*registry.GPU
	records   registry.Records
	increases registry.Increases
	present   *inventory.Present
}

// describeGPUs returns the fleet's GPUs as they are now.
func (d *Data) describeGPUs() *inventory.Present {
	inv, c := d.View.Inventory, &d.Index.present
	if len(inv.GPUs) == 0 && len(inv.Increases) == 0 {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.present == nil || !registry.Same(c.gpus, inv.GPUs) || c.records != d.View.Records || !slices.Equal(c.increases, inv.Increases) {
		c.gpus, c.records, c.increases, c.present = inv.GPUs, d.View.Records, inv.Increases, inventory.Describe(d.View)
	}
	return c.present
}

// findGPUs returns the GPUs with a driver on which a job would run. torch may be empty, or a shortened version.
func (d *Data) findGPUs(origin proto.Origin, s scope, driver, torch string) inventory.GPUs {
	for _, at := range s.stacks {
		if torch != "" && at.torch != torch && answer.IsVersion(at.torch, torch) {
			torch = at.torch
		}
	}
	return d.describeGPUs().GPUs(origin, s.subject.GPU, driver, cmp.Or(torch, s.torch()))
}

// change is what a job needs on the GPUs as they are now, beyond what its results say.
type change struct {
	// outside is the additional memory outside the allocator, and host the GPU that needs it.
	outside proto.Bytes
	host    string
	// outdated says that measuring the results again would change the answer.
	outdated bool
}

// compare holds the results for one size against the GPUs. Without a recording among them it takes all of the job's
// results, as findOutside does.
func (s scope) compare(here []*registry.Record, kind proto.QuotaKind) (c change) {
	if s.gpus.IsZero() {
		return c
	}
	records := slices.Values(here)
	if !slices.ContainsFunc(here, func(r *registry.Record) bool { return outsideOf(r.Recording()).recordings > 0 }) {
		records = s.cells.in(everywhere())
	}
	var largest proto.Bytes
	for r := range records {
		since := s.gpus.Compare(r)
		c.outdated = c.outdated || since.Outdated
		if since.Context > largest {
			largest, c.host = since.Context, since.Host
		}
		// The boundary of a whole process has the context of its own runs in it, whatever newer recordings show.
		if kind != proto.QuotaAllocator && r.Cell.QuotaKind != proto.QuotaAllocator {
			c.outside = max(c.outside, since.Context)
		}
	}
	c.outside = max(c.outside, mostOutside(s.gpus, records)-mostOutside(inventory.GPUs{}, records))
	return c
}

// mostOutside returns the most memory outside the allocator that some records' recordings would hold on these GPUs.
func mostOutside(gpus inventory.GPUs, records iter.Seq[*registry.Record]) (most proto.Bytes) {
	for r := range records {
		if o := outsideOf(r.Recording()); o.recordings > 0 {
			most = max(most, o.most+gpus.Compare(r).Context)
		}
	}
	return most
}

// describe returns the remark on an answer that was raised by some amount, or "".
func (c change) describe(driver string, inside, outside proto.Bytes) string {
	outdated, added := c.outdated || inside > 0, inside+outside
	if !outdated && added == 0 {
		return ""
	}
	if !outdated && c.host != "" {
		return fmt.Sprintf("the amounts include %s for the GPU of %.64s, whose CUDA context is the largest", added.InMiB(), c.host)
	}
	text := fmt.Sprintf("the firmware or software has changed since some of these results were measured under driver %s", driver)
	if added > 0 {
		text += fmt.Sprintf(", so the amounts include %s for that", added.InMiB())
	}
	return text + "; measure them again with fleetctl matrix submit --remeasure"
}

// findIncreases returns the increases inside the allocator that results from a raft index on do not include.
func (s scope) findIncreases(origin proto.Origin, since uint64) registry.Increases {
	if since == 0 {
		return nil
	}
	return s.source.data().View.Inventory.Increases.For(origin, s.subject.GPU, s.subject.Driver, s.subject.Workload).Since(since)
}

// fitToGPUs raises an answer until it holds on the GPUs as they are now. here holds the results for the job's size,
// and is nil for a job with many inputs.
func (in *query) fitToGPUs(r answer.Recommendation, here []*registry.Record) answer.Recommendation {
	s, since := in.scope, in.scope.facts.oldest
	var own summary
	for _, record := range here {
		own = own.and(summaryOf(record))
	}
	if own.oldest > 0 && (r.Basis == answer.BasisBoundary || own.outside.recordings > 0 && (r.Basis == answer.BasisRecording || r.CellID != "")) {
		since = own.oldest
	}
	c := s.compare(here, r.QuotaKind)
	inside, outside := s.findIncreases(in.q.Origin, since).Inside(r.Survive).RoundUp(r.Step), c.outside.RoundUp(r.Step)
	if inside+outside > 0 {
		r = addChange(r, inside, outside, "the increase since these results were measured")
	}
	if note := c.describe(s.subject.Driver, inside, outside); note != "" {
		r.Notes = append(slices.Clip(r.Notes), note)
		if c.outdated || inside > 0 {
			r.OutOfDate = note
		}
	}
	return r
}

// warnOfDriver names the GPUs with a driver under which a job has not been measured.
func warnOfDriver(gpus inventory.GPUs, driver string) []string {
	hosts := slices.Concat(slices.Collect(maps.Values(gpus.HostsByTorch()))...)
	return inventory.WarnOf(hosts, fmt.Sprintf("because the job has not been measured under driver %.64s; sweep it there", driver))
}
