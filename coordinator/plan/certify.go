package plan

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// replayMargin is how exact a prediction under a device or process quota is:
// its non-allocator bytes are the recording's, and a run's may differ by this.
const replayMargin = 16 * proto.MiB

// claim is one thing that a prediction says about a quota.
type claim struct {
	quota proto.Bytes
	says  verdict
}

// certify holds a prediction against real probes. When one of them disagrees,
// missed says how, and there is no step.
//
// The first claim is probed alone: mostly that is the fail below the boundary,
// whose run is the cheapest and shows at once what passes where it should not.
func certify(rec *registry.Record, l ledger, lim limits) (s step, missed miss) {
	p := *rec.Prediction
	b := p.Boundary.Boundary
	if b < lim.min || b > lim.max {
		return step{}, miss{why: fmt.Sprintf("the predicted boundary is %s, outside the range from %s to %s", b, lim.min, lim.max)}
	}
	claims := claimsOf(p.Boundary, rec.Search.Certify, lim)
	if varies(rec) {
		claims = l.claimsOfRange(p, lim)
	}
	likeliestWrongFirst(p, claims)
	var missing []aim
	for _, c := range claims {
		a := aim{proto.TaskProbe, c.quota}
		switch v := l.verdict(a); {
		case v == unknown, c.says == passes && l.unsure(rec, a):
			missing = append(missing, a)
		case v != c.says:
			return step{}, miss{at: a, seen: v, why: c.contradicted(b, l.tallies[a].last)}
		}
		if m := elsewhere(rec, l, c); m.why != "" {
			return step{}, m
		}
	}
	if failed := l.points().fails; len(failed) > 0 && failed[len(failed)-1] >= b && !varies(rec) {
		at := aim{proto.TaskProbe, failed[len(failed)-1]}
		return step{}, miss{at: at, seen: fails, why: claim{at.quota, passes}.contradicted(b, l.tallies[at].last)}
	}
	if len(missing) > 0 {
		if missing[0].quota == claims[0].quota {
			missing = missing[:1]
		}
		s := l.wanting(missing...)
		s.expects = true
		return s, miss{}
	}
	return l.settled(certified(rec, l, lim)), miss{}
}

// searchOn bisects after the prediction was of no use; why says how.
func searchOn(rec *registry.Record, l ledger, lim limits, why string) step {
	p := rec.Prediction
	around := bracket{hi: p.Boundary.Boundary, stride: farStride * lim.step}
	switch {
	case p.Lesson != nil && unusable(*p) != "":
		around.hi = p.Lesson.Said.Boundary
	case p.Lesson != nil || rec.Cell.QuotaKind != proto.QuotaAllocator:
		around.stride = nearStride * lim.step
	}
	around.lo = around.hi - lim.step
	f := search(l.points(), around, lim)
	if at := (aim{proto.TaskProbe, f.boundary}); f.found && l.unsure(rec, at) {
		return l.wanting(at)
	}
	s := l.follow(f, lim, why)
	if f.found && s.settle != nil && adapted(rec, l, f) {
		s.settle.State = proto.CellAdaptive
	}
	return s
}

const (
	// farStride is how far the first probe behind a miss goes, in steps: what a
	// workload does otherwise under a quota was seen to be tens of MiB.
	farStride = 32
	// nearStride is the same once a lesson has told how far, and under device
	// and process quotas, whose predictions were 2 to 12 MiB off on an H200
	// (docs/measured).
	nearStride = 4
)

// adapted reports whether the workload was seen to catch a refusal, or passed
// where replay of its recording said that it cannot: below the predicted
// boundary, or inside a fail band of it. A prediction of a device or process
// quota is not exact, and a pass within its margin proves nothing about the
// workload.
func adapted(rec *registry.Record, l ledger, f finding) bool {
	if caught(rec) {
		return true
	}
	b := rec.Prediction.Boundary
	if rec.Prediction.Lesson != nil {
		b = rec.Prediction.Lesson.Said
	}
	if rec.Recording() == nil || varies(rec) {
		return false // what was borrowed may have been wrong, and another run may need more
	}
	margin := proto.Bytes(0)
	if rec.Cell.QuotaKind != proto.QuotaAllocator {
		margin = replayMargin
	}
	if f.boundary > b.Boundary {
		return false // what varies in both directions is no fall-back
	}
	return slices.ContainsFunc(l.points().passes, func(q proto.Bytes) bool { return q+margin < b.Boundary && says(b, q) == fails })
}

// probed reports whether a matrix wants this cell's prediction probed.
func probed(rec *registry.Record, at place) bool {
	if rec.Search.Certify == proto.CertifySample {
		return at.sampled
	}
	return rec.Search.Certify != proto.CertifyNone
}

// claimsOf lists what is to be probed: both edges of the boundary first, the fail
// before the pass, then,
// for CertifyAll, both edges of every fail band and of the lowest pass. Quotas
// outside the range are left out.
func claimsOf(b proto.Boundary, how proto.Certify, lim limits) []claim {
	var claims []claim
	add := func(q proto.Bytes) {
		if c := (claim{q, says(b, q)}); q >= lim.min && q <= lim.max && !slices.Contains(claims, c) {
			claims = append(claims, c)
		}
	}
	add(b.Boundary - lim.step)
	add(b.Boundary)
	if how != proto.CertifyAll {
		return claims
	}
	for _, band := range b.FailBands {
		add(band.From - lim.step)
		add(band.From)
		add(band.To)
		add(band.To + lim.step)
	}
	if b.LowestPass > 0 {
		add(b.LowestPass)
		add(b.LowestPass - lim.step)
	}
	return claims
}

// says is what a prediction claims about a quota on the grid.
func says(b proto.Boundary, q proto.Bytes) verdict {
	inBand := slices.ContainsFunc(b.FailBands, func(band proto.Band) bool { return q >= band.From && q <= band.To })
	if q >= b.Boundary || b.LowestPass > 0 && q >= b.LowestPass && !inBand {
		return passes
	}
	return fails
}
