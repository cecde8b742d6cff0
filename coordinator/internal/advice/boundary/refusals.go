package boundary

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
)

// refuse returns the error for a size that no source has a boundary for. remarks say why some could not be used.
func (q *Query) refuse(remarks warning.List) error {
	var reason error
	var estimate fit.Quota
	if c, hasCurve := q.FindPeakFormula(); hasCurve {
		_, estimate, reason = q.evaluate(c)
	} else if q.Origin == proto.OriginImported {
		reason = q.refuseImport()
	}
	failure := models.DescribeFailure(q.Knowledge, q.Size)
	switch {
	case answer.IsRefusal(reason, answer.BadQuestion):
		return reason
	case q.BuiltIn != nil:
		return q.refuseBuiltIn()
	case reason != nil && failure.Message != "":
		return answer.Refusef(answer.OutsideDomain, "%v, and %s", reason, failure.Message)
	case answer.IsRefusal(reason, answer.OutsideDomain, answer.NotCovered):
		return reason
	case reason != nil:
		refusal := answer.Refusef(answer.OutsideDomain, "%v, and cannot be predicted%s; %s",
			reason, q.describeKnown(remarks), q.adviseBeyondFit(estimate))
		if estimate.Bytes >= MostBytes { // the estimate would be refused too
			return refusal
		}
		way := answer.WayOut{Advice: "for an estimate, add", Parameter: "extrapolate", Value: "true", IsEstimate: true}
		return answer.WithWaysOut(refusal, way)
	}
	known := q.describeKnown(remarks)
	if measured := q.Results.Summary(); measured.Count > 0 {
		known = "; the measured cells have " + wording.Sizes(measured.Domain) + known
	}
	return q.RefuseUnswept("this length and batch have not been measured, and there are too few other runs for an " +
		"estimate" + known)
}

// adviseBeyondFit says what to do about a size that lies outside the fitted curve, which gives an estimate for it.
func (q *Query) adviseBeyondFit(estimate fit.Quota) string {
	if sweep := q.FindTestingSweep(q.Size); sweep != "" {
		return wording.WaitForSweep(sweep)
	}
	if q.Card.Usable > 0 && proto.Bytes(estimate.Expected) > q.Card.Usable { // its cell would only fail
		return "it is very likely too large for the card, so choose a shorter input, a smaller batch or other settings"
	}
	return "add it to the matrix"
}

// refuseImport returns an error if runs were imported, but without the peak that the job's kind of quota needs.
func (q *Query) refuseImport() error {
	switch {
	case len(q.Formulas()) > 0 && q.LimitsProcess():
		return answer.Refusef(answer.NotCovered, "the imported runs show only PyTorch's memory, not that of the whole "+
			"process: import process peaks too, or ask for an allocator quota and leave room for the CUDA context")
	case len(q.rankFormulas(string(fit.Process))) > 0:
		refusal := answer.Refusef(answer.NotCovered, "the imported runs show only the memory of the whole "+
			"process, not PyTorch's: import reserved peaks too")
		way := answer.WayOut{Advice: "for that process, ask with", Parameter: "quota_kind", Value: "process"}
		return answer.WithWaysOut(refusal, way)
	case len(q.rankFormulas(string(fit.Allocated))) > 0:
		return answer.Refusef(answer.NotCovered, "the imported runs show only the memory of tensors, "+
			"which is less than a job needs: import reserved peaks too (torch.cuda.max_memory_reserved)")
	}
	return nil
}

func (q *Query) refuseBuiltIn() error {
	if q.BuiltIn.PeakAllocated(q.SeqLen, q.Batch, q.Group.ChunkSize) >= MostBytes {
		return answer.Refusef(answer.OutsideDomain, "length %d at batch %d needs thousands of times the memory of any "+
			"GPU: split the protein into domains, or use a smaller batch", q.SeqLen, q.Batch)
	}
	return answer.Refusef(answer.NotCovered, "the allocator settings %s cannot be replayed for this run: leave them "+
		"out, or measure your job with fleetctl measure", proto.EnvString(q.Env))
}

// describeKnown continues a refusal with the sizes of the memory model, and some remarks.
func (q *Query) describeKnown(remarks warning.List) (text string) {
	if p := q.Models.Program(q.Batch); p != nil {
		var spans []string
		for _, d := range p.Domains {
			const form = "lengths %d to %d, batches %d to %d"
			spans = append(spans, fmt.Sprintf(form, d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1]))
		}
		text += "; predictions are possible for " + strings.Join(spans, " and ")
	}
	if len(remarks) > 0 {
		text += " (" + strings.Join(remarks.Messages(), "; ") + ")"
	}
	return text
}

// RefuseUnswept returns the error for a job that lacks some results. It adds how to get them.
func (finder *Finder) RefuseUnswept(why string) error {
	advice := "no sweep is working on it: submit a matrix that has it, or see in matrix status why its cells failed"
	switch {
	case finder.Origin == proto.OriginImported:
		advice = "import runs of several lengths with these settings"
	case finder.IsInWork:
		advice = "wait until the sweep has finished, or add lengths to the matrix"
	}
	return finder.fleet.RefuseOrigin(finder.question, answer.NotCovered, "%s; %s", why, advice)
}
