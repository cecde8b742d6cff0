package quota

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Margin is what one rule adds to a boundary. `fleetctl help margins` lists the rules.
type Margin = sizing.Margin

// allowForAddresses adds the margin of a boundary that no real run has checked.
func (d *draft) allowForAddresses(program, layout bool) {
	if program {
		d.allowances = d.allowances.Allow(sizing.Addresses, "the addresses that the driver will assign are unknown")
	} else if layout {
		d.allowances = d.allowances.Allow(sizing.Addresses, "")
	}
}

// sizeDraft returns cap and reserve for the evidence of a draft, on the question's card.
func sizeDraft(d *draft) sizing.Result {
	if d.q.Margin == nil && d.Basis != BasisCoefficients {
		coverVariants(d)
		widest, of := d.newReplayer().widest()
		why := fmt.Sprintf("the largest of %d recordings of this cell needs %s", of, widest)
		d.allowances = d.allowances.Add(sizing.LargestRecording, widest-d.Survive, why)
	}
	e := d.allowances
	e.Boundary, e.Step, e.WholeProcess, e.Asked = d.Survive, d.Step, d.q.limitsProcess(), d.q.Margin
	e.MeasuredOn = cards.Card{Name: d.GPU, Usable: d.scope.cardTotal()}
	if e.IncludesRisk = d.Basis == BasisCoefficients; !e.IncludesRisk {
		e.FailBands = slices.Concat(d.FailBands, d.predictedBands())
	}
	if d.outside.recordings > 0 {
		e.Outside = &d.outside.most
	}
	return sizing.Size(e, d.findTarget().asked)
}

// setSize copies the amounts that package sizing gave into an answer.
func (r *Recommendation) setSize(size sizing.Result) {
	r.Needs, r.Quota = Needs{Card: size.Reserve, AllocatorCap: size.Cap}, size.Quota
	r.Margins, r.Margin, r.MarginWhy = append([]Margin{}, size.Margins...), size.Margins.Total(), size.Margins.String()
	if len(r.Margins) == 0 {
		r.MarginWhy = "none: the upper bound already includes the risk"
	}
}

// sizingEvidence returns the boundary of a finished answer, as package sizing takes it.
func (r Recommendation) sizingEvidence() sizing.Evidence {
	e := sizing.Evidence{Boundary: r.Survive, Step: r.Step, WholeProcess: r.QuotaKind != proto.QuotaAllocator, MeasuredOn: cards.Card{Name: r.GPU}}
	if r.Card > 0 && r.AllocatorCap > 0 {
		e.Outside = &r.Outside
	}
	return e
}

// widest is the largest boundary that any recording of this very cell gives, and
// how many there are: two of them differ by some MiB where the driver's addresses
// or the build of the runner do.
func (in replayer) widest() (widest proto.Bytes, recordings int) {
	for _, r := range in.here {
		if !in.sameSettings(r) || r.Cell.QuotaKind != in.q.Kind || r.Cell.Step > in.step {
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
			widest = max(widest, in.recorded(r, digest))
		}
	}
	return widest, recordings
}

// recorded is the boundary that one recording of a cell gives; 0 where it says
// nothing.
func (in replayer) recorded(r *registry.Record, digest proto.Digest) proto.Bytes {
	settings, err := allocator.SettingsFromEnv(r.Cell.AllocatorEnv())
	if err != nil || in.Library.Recording == nil {
		return 0
	}
	p, err := in.replayRecording(digest, settings)
	if err != nil {
		return 0
	}
	return p.Boundary.Boundary
}

// predictedBands returns the fail bands that replays name. Probes may have seen one edge only.
func (in *query) predictedBands() (bands []proto.Band) {
	for _, r := range in.here {
		if in.sameSettings(r) && r.Cell.QuotaKind == in.q.Kind && r.Prediction != nil {
			bands = append(bands, r.Prediction.FailBands...)
		}
	}
	return bands
}

// finishAnswer returns the answer for a draft and its size, with what a reader must know of them.
// The error is a *Refusal.
func finishAnswer(d *draft, size sizing.Result) (Recommendation, error) {
	d.setSize(size)
	if d.Survive <= 0 || d.Quota <= 0 {
		return Recommendation{}, refusef(NotCovered, "the stored data (%s) gives an impossible quota of %d bytes: record the cell again", d.Basis, int64(d.Quota))
	}
	if d.outside.recordings > 0 {
		d.Outside = d.outside.most
	}
	if set, i := d.coefficients(); set != nil && d.Basis != BasisCoefficients && d.Stream == nil && !inside(set.Models[i].Domain, d.q) {
		d.note("%s; the answer uses other data instead (%s)", d.outsideOf(set.Models[i].Domain), d.Basis)
	}
	if d.Card == 0 {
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
	if strings.HasSuffix(d.Driver, "virtual") {
		d.note("simulated: run on a virtual GPU, which assumes the size of the CUDA context; not measured on a real card")
	} else if d.Origin == proto.OriginSimulated {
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
		d.Article = compareRulesOfThumb(d)
	}
	return d.Recommendation, nil
}
