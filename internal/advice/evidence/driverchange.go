package evidence

import (
	"cmp"
	"iter"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/inventory"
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

// estimateForDriver adapts a recommendation to another driver, by adding what the GPUs with that driver need beyond
// those of its own, and the rest of the difference that other jobs showed between the two. named is the
// torch that the user asked for, if any.
func estimateForDriver(r answer.Recommendation, from scope, driver, named string) answer.Recommendation {
	there := from
	there.gpus = from.source.data().findGPUs(r.Origin, from, driver, r.Torch)
	c := from.source.data().measureChange(r.Origin, from.subject, driver, cmp.Or(r.Torch, from.torch()))
	here := slices.Collect(from.cells.in(atSize(r.SeqLen, r.Batch)))
	forGPUs := max(0, there.compare(here, r.QuotaKind).outside-from.compare(here, r.QuotaKind).outside)
	inside, outside := c.insideAt(r.Survive, from.weights).RoundUp(r.Step), (forGPUs + c.outside).RoundUp(r.Step)
	r = addChange(r, inside, outside, "the change measured under driver "+driver)
	if r.CardTotal == from.cardTotal() {
		r.CardTotal = there.cardTotal()
	}
	r.NotCovered = there.gpus.Warnings()
	if c.pairs == 0 {
		r.NotCovered = append(slices.Clip(r.NotCovered), warnOfDriver(there.gpus, driver)...)
	} else if named == "" {
		measured := append(slices.Collect(maps.Keys(from.torches)), cmp.Or(r.Torch, from.torch()))
		r.NotCovered = append(slices.Clip(r.NotCovered), there.warnOfTorches(measured)...)
	}
	r.Drivers = []answer.DriverQuota{{Driver: driver, Quota: r.Quota, Card: r.Card, CarriedFrom: from.subject.Driver, Change: inside + outside, Unmeasured: c.pairs == 0}}
	return r
}

// addChange adds memory inside and outside the allocator to a recommendation.
func addChange(r answer.Recommendation, inside, outside proto.Bytes, why string) answer.Recommendation {
	more := inside
	if r.QuotaKind != proto.QuotaAllocator {
		more += outside
	}
	if more > 0 {
		if r.Article = []answer.Rule{}; r.NoRetry != nil {
			r.NoRetry = new(*r.NoRetry + more)
		}
	}
	if r.Card > 0 {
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
	return max(c.inside, proto.Bytes(float64(c.insideAtLargest)*float64(boundary-weights)/float64(c.largest-weights)))
}

// measureChange compares the memory of a workload's runs under two driver versions. If the workload has not run under
// both, it compares other workloads on the same GPU. Both sides are taken as they would turn out on the GPUs that
// have the second driver and a torch.
func (d *Data) measureChange(origin proto.Origin, of answer.Subject, driver, torch string) driverChange {
	gpus, increases := d.describeGPUs().GPUs(origin, of.GPU, driver, torch), d.View.Inventory.Increases
	x := d.lockIndex()
	defer x.mu.Unlock()
	compare := func(workloads iter.Seq[workloadKey]) (c driverChange) {
		for workload := range workloads {
			known := bothSides{gpus, increases.For(origin, of.GPU, of.Driver, workload.name), increases.For(origin, of.GPU, driver, workload.name)}
			for variant, after := range x.subjects[workload] {
				isAfter := workload.origin == origin && variant.gpu == of.GPU && variant.driver == driver
				variant.driver = of.Driver
				if before := x.subjects[workload][variant]; isAfter && before != nil {
					c.compareCells(before.cells.seal(), after.cells.seal(), known)
				}
			}
		}
		return c
	}
	own := remember(d, memoKey{"own change", origin, of.GPU, of.Driver, driver, torch, of.Workload}, func() driverChange {
		return compare(slices.Values([]workloadKey{{origin, of.Workload}}))
	})
	if own.pairs > 0 {
		return own
	}
	others := remember(d, memoKey{"any change", origin, of.GPU, of.Driver, driver, torch}, func() driverChange { return compare(maps.Keys(x.subjects)) })
	others.largest = 0 // an increase seen in another workload is not scaled with the job's size
	return others
}

// bothSides brings runs under two drivers to the same footing. Otherwise a firmware update that only one side has
// been measured with would hide the difference between the drivers, or be taken for one.
type bothSides struct {
	gpus          inventory.GPUs
	before, after registry.Increases
}

func (b bothSides) outsideChange(was, is iter.Seq[*registry.Record]) proto.Bytes {
	return mostOutside(b.gpus, is) - mostOutside(b.gpus, was)
}

func (c *driverChange) compareCells(before, after *cells, known bothSides) {
	seen := 0
	for r := range after.in(selection{Domain: before.summary().domain, backward: true}) {
		for old := range before.in(atSize(r.Cell.SeqLen, r.Cell.Batch)) {
			if old.Cell.QuotaKind == r.Cell.QuotaKind && old.Cell.Step == r.Cell.Step && maps.Equal(old.Cell.Env, r.Cell.Env) {
				c.comparePair(old, r, known)
			}
		}
		if seen++; seen == maxPairs {
			break
		}
	}
	// The CUDA context hardly depends on the input size, so runs of different sizes can be compared too.
	if was, is := before.summary().outside, after.summary().outside; was.recordings > 0 && is.recordings > 0 {
		c.pairs++
		c.outside = max(c.outside, known.outsideChange(before.in(everywhere()), after.in(everywhere())))
	}
}

func (c *driverChange) comparePair(before, after *registry.Record, known bothSides) {
	var outside proto.Bytes
	if was, is := outsideOf(before.Recording()), outsideOf(after.Recording()); was.recordings > 0 && is.recordings > 0 {
		outside = is.most - was.most
		c.outside = max(c.outside, known.outsideChange(slices.Values([]*registry.Record{before}), slices.Values([]*registry.Record{after})))
	}
	was, is := boundaryOf(before), boundaryOf(after)
	if was == 0 || is == 0 {
		return
	}
	was += known.before.Since(summaryOf(before).oldest).Inside(was)
	is += known.after.Since(summaryOf(after).oldest).Inside(is)
	inside := is - was
	if after.Cell.QuotaKind != proto.QuotaAllocator {
		inside -= outside
	}
	c.pairs++
	c.inside = max(c.inside, inside)
	if was > c.largest || was == c.largest && inside > c.insideAtLargest {
		c.largest, c.insideAtLargest = was, inside
	}
}
