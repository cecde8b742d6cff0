package evidence

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/cover"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// maxPairs is how many of a workload's measurements are compared between two drivers, largest input first.
const maxPairs = 256

// driverChange is how much more GPU memory the same jobs need under another driver version. A saving counts as no
// change, because it may not hold for other jobs.
type driverChange struct {
	pairs int
	// outside and inside are the largest increases in GPU memory outside and inside PyTorch's allocator.
	outside, inside proto.Bytes
	// largest is the highest memory need among the compared jobs, and insideAtLargest is how much that job's allocator
	// memory grew under the other driver.
	largest, insideAtLargest proto.Bytes
}

// estimateForDriver adapts an answer to another driver. It adds what the GPUs with that driver need beyond those of its
// own, and the rest of the difference that other jobs showed between the two.
func estimateForDriver(a quotaAnswer, from scope, driver string) quotaAnswer {
	data := from.source.data()
	r := a.Recommendation
	torch := cmp.Or(r.Torch, from.torch())
	there := from
	there.gpus = data.findGPUs(r.Origin, from, driver, r.Torch)

	records := from.recordsBehind(slices.Collect(from.cells.in(atSize(r.SeqLen, r.Batch))))
	raiseThere := findRaise(there.gpus, there.job(torch), records, r.QuotaKind)
	raiseHere := findRaise(from.gpus, from.job(torch), records, r.QuotaKind)
	forGPUs := max(0, raiseThere.outside-raiseHere.outside)

	change := data.measureChange(r.Origin, from.subject, driver, torch)
	inside := change.insideAt(r.Boundary, from.weights).RoundUp(r.Step)
	outside := (forGPUs + change.outside).RoundUp(r.Step)
	r = addChange(r, inside, outside, "the change measured under driver "+driver)
	if r.CardTotal == from.cardTotal() {
		r.CardTotal = there.cardTotal()
	}
	unmeasured := change.pairs == 0
	r.Drivers = []answer.DriverQuota{{
		Driver:      driver,
		Quota:       r.Quota,
		Reserve:     r.Reserve,
		CarriedFrom: from.subject.Driver,
		Change:      inside + outside,
		Unmeasured:  unmeasured,
	}}
	estimate := quotaAnswer{Recommendation: r}
	if !unmeasured && !data.knowsNoGPU() { // else nothing is known of that driver, and no part stands for its GPUs
		job := there.job(cmp.Or(a.onlyTorch(), torch))
		job.Driver = driver
		job.Question.Sizes = oneSize(r.SeqLen, r.Batch)
		estimate.parts = []cover.Part{there.gpus.NewPart(job, records)}
	}
	return estimate
}

// onlyTorch returns the version that an answer of one part is for, or "".
func (a quotaAnswer) onlyTorch() string {
	if len(a.parts) != 1 {
		return ""
	}
	return a.parts[0].Torch
}

// addChange adds memory inside and outside the allocator to a recommendation.
func addChange(r answer.Recommendation, inside, outside proto.Bytes, why string) answer.Recommendation {
	more := inside
	if r.QuotaKind != proto.QuotaAllocator {
		more += outside
	}
	if more > 0 {
		r.Article = []answer.Rule{} // the rules of thumb were judged against the lower quota
	}
	if more > 0 && r.NoRetry != nil {
		r.NoRetry = new(*r.NoRetry + more)
	}
	if r.Reserve > 0 {
		r.Outside += outside
	}
	r.SetSize(sizing.Sum(r.SizingEvidence(), sizing.Margins(r.Margins).With(sizing.OtherVersion, more, why)))
	return r
}

// insideAt estimates how much more allocator memory a job needs under the other driver. For a job larger than all
// compared jobs, the increase is scaled by the memory beyond the weights.
func (c driverChange) insideAt(boundary, weights proto.Bytes) proto.Bytes {
	if boundary <= c.largest || c.largest == 0 {
		return c.inside
	}
	if weights >= c.largest {
		weights = 0
	}
	scaled := float64(c.insideAtLargest) * float64(boundary-weights) / float64(c.largest-weights)
	return max(c.inside, proto.Bytes(scaled))
}

// measureChange compares the memory of a workload's runs under two driver versions. If the workload has not run under
// both, it compares other workloads on the same GPU.
func (d *Data) measureChange(origin proto.Origin, of answer.Subject, driver, torch string) driverChange {
	pair := driverPair{
		origin: origin,
		model:  of.GPU,
		from:   of.Driver,
		to:     driver,
		gpus:   d.describeGPUs().Get(origin, of.GPU, driver).ForTorch(torch),
	}
	x := d.lockIndex()
	defer x.mu.Unlock()
	own := remember(d, memoKey{"own change", origin, of.GPU, of.Driver, driver, torch, of.Workload}, func() driverChange {
		return pair.compareLocked(x, slices.Values([]workloadKey{{origin, of.Workload}}))
	})
	if own.pairs > 0 {
		return own
	}
	others := remember(d, memoKey{"any change", origin, of.GPU, of.Driver, driver, torch}, func() driverChange {
		return pair.compareLocked(x, maps.Keys(x.subjects))
	})
	others.largest = 0 // an increase seen in another workload is not scaled with the job's size
	return others
}

// driverPair is two drivers of one GPU model. Runs under both are taken as they would turn out on the GPUs that have
// the second. Otherwise a firmware update that only one side has been measured with would hide the difference between
// the drivers, or be taken for one.
type driverPair struct {
	origin   proto.Origin
	model    string
	from, to string
	gpus     cover.Pool
}

// compareLocked compares the variants of some workloads that have run under both drivers.
func (p driverPair) compareLocked(x *Index, workloads iter.Seq[workloadKey]) (change driverChange) {
	for workload := range workloads {
		if workload.origin != p.origin {
			continue
		}
		for variant, after := range x.subjects[workload] {
			if variant.gpu != p.model || variant.driver != p.to {
				continue
			}
			variant.driver = p.from
			if before := x.subjects[workload][variant]; before != nil {
				p.compareCells(&change, before.cells.seal(), after.cells.seal())
			}
		}
	}
	return change
}

func (p driverPair) compareCells(change *driverChange, before, after *cells) {
	seen := 0
	for r := range after.in(selection{Domain: before.summary().domain, backward: true}) {
		for old := range before.in(atSize(r.Cell.SeqLen, r.Cell.Batch)) {
			sameQuota := old.Cell.QuotaKind == r.Cell.QuotaKind && old.Cell.Step == r.Cell.Step
			if sameQuota && maps.Equal(old.Cell.Env, r.Cell.Env) {
				p.comparePair(change, old, r)
			}
		}
		seen++
		if seen == maxPairs {
			break
		}
	}
	// The CUDA context hardly depends on the input size, so runs of different sizes can be compared too.
	if before.summary().outside.recordings > 0 && after.summary().outside.recordings > 0 {
		change.pairs++
		change.outside = max(change.outside, p.outsideChange(before.in(everywhere()), after.in(everywhere())))
	}
}

func (p driverPair) comparePair(change *driverChange, before, after *registry.Record) {
	var recordedOutside proto.Bytes
	if showsOutside(before) && showsOutside(after) {
		recordedOutside = outsideOf(after.Recording()).most - outsideOf(before.Recording()).most
		outside := p.outsideChange(slices.Values([]*registry.Record{before}), slices.Values([]*registry.Record{after}))
		change.outside = max(change.outside, outside)
	}
	if boundaryOf(before) == 0 || boundaryOf(after) == 0 {
		return
	}
	was := p.boundaryToday(before)
	inside := p.boundaryToday(after) - was
	if isWholeProcess(after) {
		inside -= recordedOutside
	}
	if before.IsBound() || after.IsBound() { // only a run that failed shows an increase then
		inside -= boundaryOf(after) - after.LeastNeed()
		if inside <= 0 {
			return
		}
	}
	change.pairs++
	change.inside = max(change.inside, inside)
	if cmp.Or(cmp.Compare(was, change.largest), cmp.Compare(inside, change.insideAtLargest)) > 0 {
		change.largest = was
		change.insideAtLargest = inside
	}
}

func (p driverPair) outsideChange(before, after iter.Seq[*registry.Record]) proto.Bytes {
	job := cover.Job{Driver: p.to}
	return mostOutside(p.gpus, job, after) - mostOutside(p.gpus, job, before)
}

// boundaryToday returns a cell's boundary, with what its workload has come to need more since it was measured.
func (p driverPair) boundaryToday(r *registry.Record) proto.Bytes {
	increases := p.gpus.Increases.For(p.origin, p.model, r.Cell.Driver, r.Cell.Workload.Name)
	return boundaryOf(r) + increases.Since(summaryOf(r).oldest).Inside(boundaryOf(r))
}
