package evidence

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"sync"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/internal/job/jobchange"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// poolCache keeps the description of the GPUs until the inventory or the results change.
type poolCache struct {
	mu        sync.Mutex // guards the rest
	gpus      map[proto.AgentID]*registry.GPU
	records   registry.Records
	increases registry.Increases
	jobs      uint64
	pools     *inventory.Pools
}

// describeGPUs returns the fleet's GPUs as they are now.
func (d *Data) describeGPUs() inventory.Pools {
	inv := d.View.Inventory
	if len(inv.GPUs) == 0 && len(inv.Increases) == 0 {
		return inventory.Pools{}
	}
	cache := &d.Index.pools
	cache.mu.Lock()
	defer cache.mu.Unlock()
	sameInventory := registry.Same(cache.gpus, inv.GPUs) && slices.Equal(cache.increases, inv.Increases)
	sameJobsAndResults := cache.jobs == d.View.Jobs.Index && cache.records == d.View.Records
	if cache.pools == nil || !sameInventory || !sameJobsAndResults {
		cache.jobs = d.View.Jobs.Index
		cache.gpus = inv.GPUs
		cache.records = d.View.Records
		cache.increases = inv.Increases
		cache.pools = new(inventory.Describe(d.View))
	}
	return *cache.pools
}

// findGPUs returns the GPUs with a driver on which a job would run. torch may be empty, or a shortened version.
func (d *Data) findGPUs(origin proto.Origin, s scope, driver, torch string) cover.Pool {
	return d.describeGPUs().Get(origin, s.subject.GPU, driver).ForTorch(s.fullTorch(torch))
}

// job describes the results of a scope that were measured under a version of torch.
func (s scope) job(torch string) cover.Job {
	job := cover.Job{
		Workload: proto.Workload{Name: s.subject.Workload, Params: s.subject.Params},
		Driver:   s.subject.Driver,
		Question: jobchange.Question{ChunkSize: s.subject.ChunkSize, Env: proto.Cell{Env: s.subject.Env}.ProgramEnv()},
	}
	if s.followsAgentsTorch() {
		job.Torch = torch
	}
	return job
}

// recordsBehind returns the results that show the context of a job at one size. Without a recording among those for the
// size, it takes all of the job's results, as findOutside does.
func (s scope) recordsBehind(here []*registry.Record) iter.Seq[*registry.Record] {
	if slices.ContainsFunc(here, showsOutside) {
		return slices.Values(here)
	}
	return s.cells.in(everywhere())
}

func showsOutside(r *registry.Record) bool { return outsideOf(r.Recording()).recordings > 0 }

// raise is what a job needs on the GPUs as they are now, beyond what its results say.
type raise struct {
	// inside and outside are the additional memory inside and outside the allocator.
	inside, outside proto.Bytes
	// host has the GPU that needs most outside it, if that is known.
	host string
	// outdated says that measuring the results again would change the answer.
	outdated bool
}

// findRaise holds some results of a job against a pool. kind is that of the quota which is asked for.
func findRaise(gpus cover.Pool, job cover.Job, records iter.Seq[*registry.Record], kind proto.QuotaKind) (r raise) {
	if gpus.IsZero() {
		return raise{}
	}
	var largest proto.Bytes
	for record := range records {
		change := gpus.Compare(job, record)
		r.outdated = r.outdated || change.Outdated
		if change.Outside > largest {
			largest = change.Outside
			r.host = change.Host
		}
		// The boundary of a whole process has the context of its own runs in it, whatever newer recordings show.
		if kind != proto.QuotaAllocator && isWholeProcess(record) {
			r.outside = max(r.outside, change.Outside)
		}
	}
	asMeasured := mostOutside(cover.Pool{}, job, records)
	r.outside = max(r.outside, mostOutside(gpus, job, records)-asMeasured)
	r.inside = gpus.RaiseInside(job)
	return r
}

// mostOutside returns the most memory outside the allocator that some records' recordings would hold on these GPUs.
func mostOutside(gpus cover.Pool, job cover.Job, records iter.Seq[*registry.Record]) (most proto.Bytes) {
	for record := range records {
		if recorded := outsideOf(record.Recording()); recorded.recordings > 0 {
			most = max(most, recorded.most+gpus.Compare(job, record).Outside)
		}
	}
	return most
}

func (r raise) isOutOfDate() bool { return r.outdated || r.inside > 0 }

// describe returns the remark on an answer that was raised by these amounts, or "".
func (r raise) describe(driver string) string {
	added := r.inside + r.outside
	if !r.isOutOfDate() && added == 0 {
		return ""
	}
	if !r.isOutOfDate() && r.host != "" {
		return fmt.Sprintf("the amounts include %s for the GPU of %.64s, whose CUDA context is the largest",
			added.InMiB(), r.host)
	}
	text := "the firmware or software has changed since some of these results were measured under driver " + driver
	if added > 0 {
		text += fmt.Sprintf(", so the amounts include %s for that", added.InMiB())
	}
	return text + "; measure them again with " + inventory.RemeasureCommand
}

// findIncreases returns the increases inside the allocator that results from a raft index on do not include.
func (s scope) findIncreases(origin proto.Origin, since uint64) registry.Increases {
	if since == 0 {
		return nil
	}
	return s.gpus.Increases.For(origin, s.subject.GPU, s.subject.Driver, s.subject.Workload).Since(since)
}

// fitToGPUs raises an answer for one driver and torch until it holds on the GPUs as they are now. here holds the
// results for the job's size, and is nil for a job with many inputs.
func (in *query) fitToGPUs(r answer.Recommendation, here []*registry.Record) quotaAnswer {
	s := in.scope
	records := s.recordsBehind(here)
	job := s.job(s.measuredTorch(r, in.q.Torch))
	job.Question.Sizes = oneSize(in.q.SeqLen, in.q.Batch)
	job.InsideIncrease = s.findIncreases(in.q.Origin, s.measuredSince(r, here)).Inside(r.Boundary)

	more := findRaise(s.gpus, job, records, r.QuotaKind)
	more.inside = more.inside.RoundUp(r.Step)
	more.outside = more.outside.RoundUp(r.Step)
	if more.inside+more.outside > 0 {
		r = addChange(r, more.inside, more.outside, "the increase since these results were measured")
	}
	r = in.coverPendingRuns(r, here)
	if note := more.describe(s.subject.Driver); note != "" {
		r.Notes = append(slices.Clip(r.Notes), note)
		if more.isOutOfDate() {
			r.OutOfDate = note
		}
	}
	fitted := quotaAnswer{Recommendation: r}
	if !s.source.data().knowsNoGPU() {
		fitted.parts = []cover.Part{s.gpus.NewPart(job, records)}
	}
	return fitted
}

func oneSize(seqLen, batch int) proto.Domain {
	return proto.Domain{SeqLen: proto.Range{seqLen, seqLen}, Batch: proto.Range{batch, batch}}
}

func (d *Data) knowsNoGPU() bool { return len(d.View.Inventory.GPUs) == 0 }

// measuredSince returns the raft index of the oldest run that an answer may rest on.
func (s scope) measuredSince(r answer.Recommendation, here []*registry.Record) uint64 {
	var own summary
	for _, record := range here {
		own = own.and(summaryOf(record))
	}
	citesOwnCell := r.Basis == answer.BasisRecording || r.CellID != ""
	restsOnOwnRuns := r.Basis == answer.BasisBoundary || (citesOwnCell && own.outside.recordings > 0)
	if restsOnOwnRuns {
		return cmp.Or(own.oldest, s.facts.oldest)
	}
	return s.facts.oldest
}
