package evidence

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/padding"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// useFittedBound takes the upper bound of a fitted curve as the job's memory need.
func useFittedBound(in *query, c *formula, b fit.Quota, extrapolated bool) finding {
	f := newFinding(answer.BasisCoefficients, proto.Boundary{Boundary: proto.Bytes(b.Bytes).RoundUp(proto.DefaultStep), BandsKnown: true})
	f.Torch, f.Predicted, f.Extrapolated, f.Domain = c.Group.Torch, proto.Bytes(b.Expected), extrapolated, new(c.Domain)
	f.Evidence = []answer.Evidence{{What: "coefficients", Bytes: f.Boundary, Index: c.set.Index, AgeSeconds: in.age(c.set.Fitted),
		Detail: fmt.Sprintf("%s peak fitted to %d recordings, lengths %d to %d, batches %d to %d; worst residual %.2f %%", c.Target, c.Points,
			c.Domain.SeqLen[0], c.Domain.SeqLen[1], c.Domain.Batch[0], c.Domain.Batch[1], 100*c.ResidualMaxRel)}}
	if extrapolated {
		f.allowances.Kind = sizing.Estimated
		return f.withNote("EXTRAPOLATED: %s; the formula may be wrong there, and the risk of running out of memory is not known", in.outsideOf(c.Domain))
	}
	f.UpperBound, f.Risk, f.allowances.Kind = true, &b.Risk, sizing.Bound
	if room := f.Boundary - f.Predicted; room > f.Predicted/10 {
		f = f.withNote("the upper bound is %s above the best estimate, because few runs are near this size; measure this length and batch to narrow it", room.RoundDown(proto.MiB))
	}
	return f
}

// mostBytes, 1 PiB, is the largest memory estimate allowed. Larger estimates are meaningless, and could overflow.
const mostBytes = 1 << 50

// findFittedBound returns an upper bound on the job's memory, from a curve fitted to the peak memory of unlimited runs.
// If no curve applies, the error lists the measured input sizes and includes the given notes.
func findFittedBound(in *query, notes []string) (finding, error) {
	c := in.findPeakFormula()
	if c == nil && len(in.scope.formulas) > 0 && in.q.LimitsProcess() && in.q.Origin == proto.OriginImported {
		return finding{}, answer.Refusef(answer.NotCovered, "the imported runs show only PyTorch's memory, not that of the whole process: import process peaks too, or ask for an allocator quota and leave room for the CUDA context")
	}
	if c == nil && len(in.rankFormulas(string(fit.Process))) > 0 && in.q.Origin == proto.OriginImported {
		return finding{}, answer.Refusef(answer.NotCovered, "the imported runs show only the memory of the whole "+
			"process, not PyTorch's: ask with --kind process (quota_kind in the API), or import reserved peaks too")
	}
	if c == nil && len(in.rankFormulas(string(fit.Allocated))) > 0 && in.q.Origin == proto.OriginImported {
		return finding{}, answer.Refusef(answer.NotCovered, "the imported runs show only the memory of tensors, "+
			"which is less than a job needs: import reserved peaks too (torch.cuda.max_memory_reserved)")
	}
	if c == nil {
		return finding{}, refuseUncovered(in, notes, "")
	}
	model, err := c.curve()
	if err != nil {
		return finding{}, refuseUncovered(in, notes, fmt.Sprintf("the stored coefficients %v; fit the group again", err))
	}
	q, err := model.QuotaFor(in.q.SeqLen, in.q.Batch, cmp.Or(in.q.Risk, answer.DefaultRisk))
	outside := errors.Is(err, fit.ErrOutside)
	switch {
	case outside && !in.q.Extrapolate:
		return finding{}, refuseUncovered(in, notes, in.outsideOf(c.Domain))
	case err != nil && !outside:
		return finding{}, answer.Refusef(answer.BadQuestion, "the fitted formula cannot be used: %v", err)
	case q.Bytes >= mostBytes && in.scope.model != nil:
		return finding{}, refuseBuiltIn(in)
	case q.Bytes >= mostBytes:
		return finding{}, answer.Refusef(answer.OutsideDomain, "at length %d and batch %d the estimate is more than any card has (over %s)", in.q.SeqLen, in.q.Batch, proto.Bytes(mostBytes))
	}
	if in.q.Origin == proto.OriginImported && padding.IsPossible(c.Group.Workload) {
		q, notes = in.allowForPadding(model, q, notes)
	}
	f := useFittedBound(in, c, q, outside)
	f.notes = slices.Concat(notes, f.notes)
	f.Unreliable = model.Warning(in.q.SeqLen, in.q.Batch)
	if f.Unreliable != "" {
		f = f.withNote("%s", f.Unreliable)
	}
	if model.IsInFall(in.q.SeqLen, in.q.Batch) {
		f.UpperBound = false
		f.Risk = nil
	}
	return f, nil
}

// endBeforeFall ends a search just before the fitted peaks fall, if the job does not fit there.
// Larger sizes may fit again, but every size below a result must.
func (l *Line) endBeforeFall(quota proto.Bytes) {
	c := l.scope.newQuery(l.q, Options{}).findPeakFormula()
	if c == nil {
		return
	}
	model, err := c.curve()
	if err != nil {
		return // every answer from the curve reports this
	}
	for _, run := range model.Measured {
		size := run.SeqLen - 1
		if l.Axis == Batch {
			size = run.Batch - 1
		}
		q := l.question(size)
		if size >= l.end || !model.IsInFall(q.SeqLen, q.Batch) {
			continue
		}
		r, err := l.Recommend(size, Options{})
		if err == nil && r.Basis == answer.BasisCoefficients && r.Quota > quota {
			l.end = size
		}
	}
}

// allowForPadding adds a note on what a model that pads its input can need. If the runs show that the model does,
// it raises the bound to that.
func (in *query) allowForPadding(model fit.Model, bound fit.Quota, notes []string) (fit.Quota, []string) {
	next, found := padding.NextLength(model, in.q.SeqLen)
	if !found {
		return bound, notes
	}
	atNext, _ := model.QuotaFor(next, in.q.Batch, bound.Risk) // only ErrOutside is possible, with an answer
	peak := min(mostBytes, atNext.Bytes)
	if peak <= bound.Bytes {
		return bound, notes
	}
	note := fmt.Sprintf("if the model pads its input to fixed lengths, this is too low: "+
		"ask for length %d, the next that was measured", next)
	if padding.IsLikely(model) {
		bound.Bytes = peak
		note = fmt.Sprintf("the measured peaks grow in steps, as when a model pads its input, "+
			"so this is the answer for length %d, the next that was measured", next)
	}
	return bound, append(slices.Clone(notes), note)
}

// findPeakFormula returns the best fitted curve of peak memory: that of the whole process if the limit is on the
// process, and that of PyTorch's reserved memory otherwise. It is nil if there is none.
func (in *query) findPeakFormula() *formula {
	target := fit.Reserved
	if in.q.LimitsProcess() {
		target = fit.Process
	}
	return cmp.Or(in.rankFormulas(string(target))...)
}

func (in *query) outsideOf(domain proto.Domain) string {
	return fmt.Sprintf("length %d at batch %d is outside what was fitted (lengths %d to %d, batches %d to %d)",
		in.q.SeqLen, in.q.Batch, domain.SeqLen[0], domain.SeqLen[1], domain.Batch[0], domain.Batch[1])
}

// refuseUncovered returns the error for an input size whose memory cannot be predicted. The error says why the fitted
// curve does not apply, and which sizes were measured.
func refuseUncovered(in *query, notes []string, why string) error {
	if in.scope.model != nil {
		return refuseBuiltIn(in)
	}
	code, cure := answer.OutsideDomain, "add it to the matrix, or ask to extrapolate"
	if why == "" {
		code, why, cure = answer.NotCovered, "this length and batch have not been measured, and there are too few other runs for an estimate", in.scope.suggestSweep(in.q.Origin)+in.elsewhere(in.q)
	}
	var cells []string
	for r := range in.scope.boundaries.in(selection{Domain: everywhere().Domain, backward: true}) {
		if cells = slices.Insert(cells, 0, fmt.Sprintf("L%d B%d", r.Cell.SeqLen, r.Cell.Batch)); len(cells) == 3 {
			break
		}
	}
	if len(cells) > 0 {
		why += "; measured so far, none at least as large: " + strings.Join(cells, ", ")
		if n := in.scope.boundaries.summary().count - len(cells); n > 0 {
			why += fmt.Sprintf(" and %d more", n)
		}
	}
	if p := in.findProgram(in.q.Batch); p.Usable() {
		var spans []string
		for _, piece := range p.Domains {
			spans = append(spans, fmt.Sprintf("lengths %d to %d, batches %d to %d", piece.SeqLen[0], piece.SeqLen[1], piece.Batch[0], piece.Batch[1]))
		}
		why += "; its memory model covers " + strings.Join(spans, " and ")
	}
	if len(notes) > 0 {
		why += " (" + strings.Join(notes, "; ") + ")"
	}
	return answer.Refusef(code, "%s; %s", why, cure)
}

// ModelOf decodes stored coefficients into a curve that can be evaluated. It uses the stored covariances if there are
// any, which give tighter intervals. An error's text continues a sentence that starts with "the coefficients".
func ModelOf(c proto.Coefficients) (fit.Model, error) {
	m := fit.Model{Target: fit.Target(c.Target), ResidualMaxRel: c.ResidualMaxRel, Domain: fit.Domain{SeqLen: c.Domain.SeqLen, Batch: c.Domain.Batch}}
	for _, t := range c.Terms {
		m.Terms = append(m.Terms, fit.Term(t))
	}
	if len(m.Terms) == 0 {
		return m, errors.New("are empty (no terms), so nothing can be predicted: create them again with fleetctl fit runs")
	}
	if len(c.Model) > 0 && string(c.Model) != "null" {
		var own fit.Model
		if err := json.Unmarshal(c.Model, &own); err != nil {
			return m, fmt.Errorf("have a model that cannot be read (%.300w): remove it to predict from the terms", err)
		}
		if own.Target != m.Target || own.Domain != m.Domain || !slices.Equal(own.Terms, m.Terms) {
			return m, errors.New("have terms, a target or a domain that disagree with their model, as after an edit by hand: remove the model to predict from the terms")
		}
		m = own
	}
	if err := m.Validate(); err != nil {
		return m, fmt.Errorf("cannot be used for a prediction: %w", err)
	}
	return m, nil
}
