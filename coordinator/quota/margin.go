package quota

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Margin is what one rule adds to a boundary. `fleetctl help margins` lists the rules.
type Margin = sizing.Margin

// allowForAddresses returns the margin of a boundary that no real run has checked.
func allowForAddresses(program, layout bool) (e sizing.Evidence) {
	if program {
		return e.Allow(sizing.Addresses, "the addresses that the driver will assign are unknown")
	} else if layout {
		return e.Allow(sizing.Addresses, "")
	}
	return e
}

// sizeFinding returns cap and reserve on the question's card.
func sizeFinding(in *query, f finding) sizing.Result {
	e := f.allowances
	if in.q.Margin == nil && f.Basis != BasisCoefficients {
		widest, of := replayer{in, f.Step}.widest()
		e = e.Add(sizing.LargestRecording, widest-f.Survive, fmt.Sprintf("the largest of %d recordings of this cell needs %s", of, widest))
	}
	e.Boundary, e.Step, e.WholeProcess, e.Asked = f.Survive, f.Step, in.q.limitsProcess(), in.q.Margin
	e.MeasuredOn = cards.Card{Name: in.scope.subject.GPU, Usable: in.scope.cardTotal()}
	if e.IncludesRisk = f.Basis == BasisCoefficients; !e.IncludesRisk {
		e.FailBands = slices.Concat(f.FailBands, in.predictedBands())
	}
	if in.outside.recordings > 0 {
		e.Outside = &in.outside.most
	}
	card := in.findTarget().asked
	if in.scope.model != nil {
		e.Compared = findAllowance(in.q.Workload, card, f.Survive)
	}
	return sizing.Size(e, card)
}

// findExtraContext returns by how much the CUDA context on the question's card may exceed that of the built-in data.
func (in *query) findExtraContext() proto.Bytes {
	if in.scope.model == nil {
		return 0
	}
	model, _ := cards.Lookup(in.findTarget().asked.Name)
	return workloads.Allowances()[model.Name].Context
}

// findAllowance returns the margin of a built-in workload on a card that it was compared with, or nil.
func findAllowance(workload string, card cards.Card, boundary proto.Bytes) map[string]Margin {
	model, _ := cards.Lookup(card.Name)
	allowance, ok := workloads.Allowances()[model.Name]
	if !ok {
		return nil
	}
	bytes := (boundary / 1000 * proto.Bytes(allowance.PerMille[workload])).RoundUp(proto.DefaultStep)
	return map[string]Margin{model.Name: {Rule: sizing.OtherGPU, Bytes: bytes, Why: "a virtual " + model.Name + " needed this much more than a virtual H200"}}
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

// buildAnswer returns the answer for a finding and its size. The error is a *Refusal.
func buildAnswer(in *query, f finding, size sizing.Result) (Recommendation, error) {
	if f.Survive <= 0 || size.Quota <= 0 {
		return Recommendation{}, refusef(NotCovered, "the stored data (%s) gives an impossible quota of %d bytes: record the cell again", f.Basis, int64(size.Quota))
	}
	r := Recommendation{Amounts: f.Amounts, Grounds: f.Grounds, Stream: f.stream, Article: []Rule{}, Stamp: in.At}
	r.Asked = Asked{in.scope.subject, in.q.SeqLen, in.q.Batch, in.q.Kind, in.q.Origin}
	r.setSize(size)
	card := in.findTarget()
	r.Outside, r.CardTotal, r.CardName = in.outside.most, card.usable, card.name
	r.Advice.Loading, r.Carried, r.BorrowedFor = loadingOf(r.Asked), in.Carried, in.scope.borrowed
	if card.borrowed && !in.scope.otherCard {
		r.BorrowedFor = strings.TrimSpace(card.name + " " + r.BorrowedFor)
	}
	var missing []string
	if r.Stream == nil { // times and rules of thumb are for one input
		r.Timing = in.findTiming()
		r.Article, missing = compareRulesOfThumb(in, f, r)
	}
	r.Notes = append([]string{}, slices.Concat(f.notes, listCaveats(in, r), missing)...)
	return r, nil
}

// listCaveats returns what a reader must know of an answer, whatever its evidence is.
func listCaveats(in *query, r Recommendation) (notes []string) {
	note := func(format string, args ...any) { notes = append(notes, fmt.Sprintf(format, args...)) }
	if set, i := in.coefficients(); set != nil && r.Basis != BasisCoefficients && r.Stream == nil && !inside(set.Models[i].Domain, in.q) {
		note("%s; the answer uses other data instead (%s)", in.outsideOf(set.Models[i].Domain), r.Basis)
	}
	if r.Card == 0 {
		note("the reserve is not known: no recording shows how much memory the process uses outside PyTorch")
	}
	if reading, err := in.scope.reading(); err == nil {
		notes = append(notes, reading.Notes...)
	}
	if r.OverCard() {
		note("this is more than the card has (%s): the run does not fit on it", r.CardTotal)
	}
	if strings.HasSuffix(r.Driver, "-synthetic") {
		note("driver %s is synthetic: it does not exist, and stands for a rollout in simulations", r.Driver)
	}
	if strings.HasSuffix(r.Driver, "virtual") {
		note("simulated: run on a virtual GPU, which assumes the size of the CUDA context; not measured on a real card")
	} else if r.Origin == proto.OriginSimulated {
		note("simulated: replayed from recordings of real runs, not measured on a card of this fleet")
	}
	if r.Carried {
		note("no fleet was asked: these are built-in measurements of one %s, driver %s, torch %s", r.GPU, r.Driver, in.scope.torch())
	}
	if r.BorrowedFor != "" {
		note("BORROWED: not measured on %s, where kernels and the CUDA context may differ; fleetctl measure checks it there", r.BorrowedFor)
	}
	if r.NoRetry == nil {
		note("the no-retry quota is unknown: at this quota there may be allocator retries, which cost time")
	}
	return notes
}
