package quota

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// layoutMargin is how far an edge moves with the addresses that the driver
	// hands out, which a replay cannot know: programs are held to it against
	// recordings (see the tests of package allocator).
	layoutMargin = 24 * proto.MiB
	// outsideMargin is how far the bytes outside the allocator move from run to
	// run: within it the outcome under a process or device quota is undetermined.
	outsideMargin = 16 * proto.MiB
	// expandableMargin is how far reserved memory may pass an allocator quota
	// with expandable segments, whose last pages the quota does not count.
	expandableMargin = 20 * proto.MiB
)

// addMargin puts on what an unprobed edge may move by.
func (d *draft) addMargin(program, layout bool) {
	switch {
	case program:
		d.widen(layoutMargin, "the addresses that the driver will assign are unknown")
	case layout:
		d.widen(layoutMargin, "the boundary depends on the addresses that the driver assigns")
	}
}

// widen adds to the margin and its reason.
func (d *draft) widen(by proto.Bytes, why string) {
	d.Margin += by
	why = fmt.Sprintf("%s: %s", by, why)
	if d.MarginWhy != "" {
		why = d.MarginWhy + "; " + why
	}
	d.MarginWhy = why
}

// scriptShare is the part of a boundary, one in so many, that is allowed for a script
// that differs from the recorded run. It is chosen, not measured. On a card, recordings
// of different builds of the runner differed by 4 MiB at most (docs/measured). In
// replay a second input of some length can fail in spite of it, so that such a
// job is a stream (TestOneInputsQuotaHoldsNoStream). make gpu-check measures it.
const scriptShare = 100

// margins settles what to ask for above the boundary, and why.
func (d *draft) margins() {
	if d.q.Margin != nil {
		d.Margin, d.MarginWhy = *d.q.Margin, "as asked"
		if d.Margin == 0 {
			d.MarginWhy = "none, as asked: the boundary is exact for the recorded run, and another script may need some MiB more"
		}
		d.Quota = (d.Survive + d.Margin).RoundUp(d.Step)
		return
	}
	if d.Basis == BasisCoefficients {
		d.MarginWhy, d.Quota = "none: the upper bound already includes the risk", d.Survive
		d.addBorrowedMargin()
		d.Quota += d.Margin
		return
	}
	d.coverVariants()
	if wider, of := d.widest(); wider > d.Survive {
		d.widen(wider-d.Survive, fmt.Sprintf("the largest of %d recordings of this cell needs %s", of, wider))
	}
	if d.q.limitsProcess() {
		d.widen(outsideMargin, "memory outside PyTorch varies from run to run")
	}
	own := d.Survive
	if d.q.limitsProcess() {
		own = max(0, own-d.outside.most).RoundDown(d.Step) // the context is the same for every script
	}
	d.widen((own / scriptShare).RoundUp(d.Step), "1 %, an allowance for a script that differs a little from the recorded run")
	d.addBorrowedMargin()
	d.Quota = d.clear((d.Survive + d.Margin).RoundUp(d.Step))
}

func (d *draft) addBorrowedMargin() {
	process := d.Survive
	if !d.q.limitsProcess() {
		process += d.outside.most
	}
	if d.findTarget().borrowed {
		d.widen(BorrowedMargin(process), "2.8 %, because it was measured on another GPU model")
	}
}

// widest is the largest boundary that any recording of this very cell gives, and
// how many there are: two of them differ by some MiB where the driver's addresses
// or the build of the runner do.
func (d *draft) widest() (widest proto.Bytes, recordings int) {
	for _, r := range d.here {
		if !d.sameSettings(r) || r.Cell.QuotaKind != d.q.Kind || r.Cell.Step > d.Step {
			continue // a boundary on a coarser grid is rounded up further
		}
		widest = max(widest, predicted(r).Boundary.Boundary)
		if r.Settled != nil {
			widest = max(widest, r.Settled.Boundary.Boundary)
		}
		traces := map[proto.Digest]bool{}
		for _, run := range r.Runs {
			if run.Kind == proto.TaskRecord && run.Trace != nil && run.Outcome.Verdict() == proto.VerdictPass {
				traces[run.Trace.Digest] = true
			}
		}
		if recordings += len(traces); len(traces) < 2 {
			continue // what it says stands in the record
		}
		for _, digest := range slices.Sorted(maps.Keys(traces)) {
			widest = max(widest, d.recorded(r, digest))
		}
	}
	return widest, recordings
}

// recorded is the boundary that one recording of a cell gives; 0 where it says
// nothing.
func (d *draft) recorded(r *registry.Record, digest proto.Digest) proto.Bytes {
	settings, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil || d.Library.Recording == nil {
		return 0
	}
	p, err := d.replayRecording(digest, settings)
	if err != nil {
		return 0
	}
	return p.Boundary.Boundary
}

// clear is a quota, or the next one that neither lies in a band that is known to
// fail nor at the edge of one. Bands are those of the answer and, where probes saw
// one edge alone, those that replay names.
func (d *draft) clear(quota proto.Bytes) proto.Bytes {
	bands := slices.Clone(d.FailBands)
	for _, r := range d.here {
		if d.sameSettings(r) && r.Cell.QuotaKind == d.q.Kind && r.Prediction != nil {
			bands = append(bands, r.Prediction.FailBands...)
		}
	}
	slices.SortFunc(bands, func(a, b proto.Band) int { return cmp.Compare(a.From, b.From) })
	for _, band := range bands {
		if quota >= band.From-d.Step && quota <= band.To+d.Step {
			d.widen(band.To+2*d.Step-quota, fmt.Sprintf("quotas from %s to %s fail", band.From, band.To))
			quota = band.To + 2*d.Step
		}
	}
	return quota
}

// done fills in what follows from the rest. The error is a *Refusal.
func (d *draft) done() (Recommendation, error) {
	if set, _ := d.settings(); set.NoRetry && d.NoRetry != nil && !d.q.limitsProcess() {
		d.Survive = max(d.Survive, *d.NoRetry) // a job with its cap in the same variable never retries
	}
	d.Survive = d.Survive.RoundUp(d.Step)
	d.margins()
	return d.told()
}

// told adds to the amounts what a reader must know of them. The error is a *Refusal.
func (d *draft) told() (Recommendation, error) {
	if d.Survive <= 0 || d.Quota <= 0 {
		return Recommendation{}, refusef(NotCovered, "the stored data (%s) gives an impossible quota of %d bytes: record the cell again", d.Basis, int64(d.Quota))
	}
	if d.outside.recordings > 0 {
		d.Outside = d.outside.most
	}
	if set, i := d.coefficients(); set != nil && d.Basis != BasisCoefficients && d.Stream == nil && !inside(set.Models[i].Domain, d.q) {
		d.note("%s; the answer uses other data instead (%s)", d.outsideOf(set.Models[i].Domain), d.Basis)
	}
	if d.Needs = d.needs(); d.Card == 0 {
		d.note("the reserve is not known: no recording shows how much memory the process uses outside PyTorch")
	}
	if r, err := d.scope.reading(); err == nil {
		d.Notes = append(d.Notes, r.Notes...)
	}
	card := d.findTarget()
	d.CardTotal, d.CardName, d.Advice.Loading = card.usable, card.name, loadingOf(d.Asked)
	if d.OverCard() {
		d.note("this is more than the card has (%s): the run does not fit on it", d.CardTotal)
	}
	if d.Driver != "" && strings.HasSuffix(d.Driver, "-synthetic") {
		d.note("driver %s is synthetic: it does not exist, and stands for a rollout in simulations", d.Driver)
	}
	if d.Origin == proto.OriginSimulated {
		d.note("simulated: replayed from recordings of real runs, not measured on a card of this fleet")
	}
	if d.Recommendation.Carried = d.Adviser.Carried; d.Adviser.Carried {
		d.note("no fleet was asked: these are built-in measurements of one %s, driver %s, torch %s", d.GPU, d.Driver, d.scope.torch())
	}
	if d.BorrowedFor = d.scope.borrowed; card.borrowed && !d.scope.otherCard {
		d.BorrowedFor = strings.TrimSpace(card.name + " " + d.BorrowedFor)
	}
	if d.BorrowedFor != "" {
		d.note("BORROWED: not measured on %s, where kernels and the CUDA context may differ; fleetctl measure checks it there", d.BorrowedFor)
	}
	if d.NoRetry == nil {
		d.note("the no-retry quota is unknown: at this quota there may be allocator retries, which cost time")
	}
	if d.Stamp = d.At; d.Stream == nil { // the rules of thumb are for one input
		d.Article = d.rules()
	}
	return d.Recommendation, nil
}
