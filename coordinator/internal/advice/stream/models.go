package stream

import (
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/boundary"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
)

// attachModels gives each input its memory model, and cites those in the finding. It puts a larger input in the place
// of one that the model does not cover.
func attachModels(
	q *boundary.Query, f *boundary.Finding, asked []allocator.SeriesInput,
) ([]allocator.SeriesInput, error) {
	var inputs []allocator.SeriesInput
	families := map[bool]*allocator.Family{} // single inputs and batches have separate models
	for _, input := range asked {
		if err := q.RefuseSurprise(sizeOf(input)); err != nil {
			return nil, err
		}
		isBatched := input.Batch > 1
		if families[isBatched] == nil {
			family, cited, err := loadModel(q, input.Batch)
			if err != nil {
				return nil, err
			}
			families[isBatched] = family
			if len(f.Evidence) == 0 || f.Evidence[0].Program != cited.Program {
				f.Evidence = append(f.Evidence, cited)
			}
		}
		input.Family = families[isBatched]
		covered, err := findStandIn(input, q.Group.ChunkSize)
		if err != nil {
			return nil, refuseUncovered(q, asked, err)
		}
		inputs = append(inputs, covered)
		if covered != input {
			f.Stream.StandIns++
		}
	}
	if f.Stream.StandIns > 0 {
		*f = f.Remark("the memory model does not cover %d of the inputs: each is replayed as the next larger one that "+
			"it does cover", f.Stream.StandIns)
	}
	return inputs, nil
}

// refuseUncovered is for inputs of which the memory model lacks one. It does not advise a sweep if one of them was
// swept in vain already.
func refuseUncovered(q *boundary.Query, asked []allocator.SeriesInput, cause error) error {
	why := strings.TrimPrefix(cause.Error(), allocator.ErrOutOfDomain.Error()+": ")
	for _, input := range asked {
		if failure := models.DescribeFailure(q.Knowledge, sizeOf(input)); failure.Message != "" {
			return answer.Refusef(answer.OutsideDomain, "an input is not covered (%s), and %s", why, failure.Message)
		}
	}
	return answer.Refusef(answer.OutsideDomain,
		"an input is not covered (%s): leave such inputs out, try chunks, or sweep them", why)
}

func loadModel(q *boundary.Query, batch int) (*allocator.Family, answer.Evidence, error) {
	cited := answer.Evidence{What: "program"}
	if m := q.BuiltIn; m != nil {
		cited.Program = m.Digest()
		cited.Detail = "a memory model built from recordings"
		return m.WithPadding().Family(), cited, nil // real proteins differ in length, so their batches are padded
	}
	family, p, err := q.Models.LoadForLoop(batch)
	if err != nil {
		builtIn, isTrusted := findBuiltInModel(q)
		if !isTrusted {
			return nil, cited, err
		}
		cited.Program = builtIn.Digest
		cited.Detail = "the built-in memory model, which agrees with this fleet's runs"
		return builtIn.Family, cited, nil
	}
	cited.Program = p.Digest
	cited.Index = p.Index
	cited.AgeSeconds = facts.Age(p.Set, q.Now)
	cited.Detail = "a memory model built from " + models.CountRecordings(p)
	return family, cited, nil
}

// findBuiltInModel returns the one that a fleet's single quotas use where it has no model of its own. It must agree
// with the fleet's runs, and cover the longest input.
func findBuiltInModel(q *boundary.Query) (_ memorymodel.Model, isTrusted bool) {
	for _, m := range q.Models.Load() {
		isStored := m.Load != nil
		if !isStored && m.Covers(q.Models.Cell(q.Size)) {
			return m, true
		}
	}
	return memorymodel.Model{}, false
}

// findStandIn returns the input itself if its memory model covers that size, and otherwise the next longer input that
// is covered. An oversized batch is replaced by a smaller batch of longer inputs with as many tokens, which needs more
// memory.
func findStandIn(in allocator.SeriesInput, chunk int) (allocator.SeriesInput, error) {
	if _, err := in.Family.Domain(in.SeqLen, in.Batch, chunk); err == nil {
		return in, nil
	}
	for _, domain := range in.Family.Domains() {
		if domain.Chunk != chunk || domain.BatchFrom > in.Batch || (domain.BatchTo > 1) != (in.Batch > 1) {
			continue
		}
		if in.Batch > domain.BatchTo {
			in.SeqLen = (in.SeqLen*in.Batch + domain.BatchTo - 1) / domain.BatchTo
			in.Batch = domain.BatchTo
		}
		in.SeqLen = max(in.SeqLen, domain.SeqLenFrom)
	}
	_, err := in.Family.Domain(in.SeqLen, in.Batch, chunk)
	for end := in.SeqLen + min(chunk, answer.MaxLengths); err != nil && in.SeqLen < end; {
		in.SeqLen++
		if _, further := in.Family.Domain(in.SeqLen, in.Batch, chunk); further == nil {
			err = nil
		}
	}
	return in, err
}

// ListBatchModels returns the memory models under which each batch of a built-in ESMFold job must fit. For other jobs
// it returns a single nil, which stands for each input's own model.
func ListBatchModels(q *boundary.Query) []*allocator.Family {
	if q.Twin == nil || !esmfold.TraitsOf(q.Group.Workload.Name).ExactModel {
		return []*allocator.Family{nil}
	}
	return lists.Map(esmfold.ListBatchModels(q.Twin, q.Question(), q.Card.OtherModel()), (*workloads.Model).Family)
}
