package boundary

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// refuseSmallReserve returns an error if the job may have a tensor that is larger than its
// expandable_segments_reserve, since it would then fail under any cap.
//
// No tensor is larger than the boundary. Above that, only an exact replay or a run can show that they all fit.
func (q *Query) refuseSmallReserve(f Finding) error {
	largest := proto.Bytes(q.Models.Settings.LargestBlock(int64(q.Card.Usable)))
	isExactReplay := q.BuiltIn != nil && f.Basis == answer.BasisProgram && !f.UpperBound
	switch {
	case largest == 0, isExactReplay, q.hasRunAsLarge():
		return nil
	case f.IsFound() && f.Boundary <= largest:
		return nil
	case !f.IsFound() && q.BuiltIn == nil: // it is refused for another reason
		return nil
	}

	return answer.Provenance{Origin: q.Origin}.Refusef(answer.NotCovered, "with this expandable_segments_reserve, "+
		"a tensor above %s fails under any cap, and length %d at batch %d is not known to stay below that; "+
		"raise the setting, leave it out, or sweep this size with it on this GPU", largest, q.SeqLen, q.Batch)
}

// hasRunAsLarge reports whether the job has passed with its settings at the query's size or a larger one, on a GPU
// where its reserve was no larger.
func (q *Query) hasRunAsLarge() bool {
	if q.Card.IsBorrowed && q.Card.Usable < q.CardTotal() {
		return false
	}

	const noLimit = 1 << 30
	larger := proto.Domain{SeqLen: proto.Range{q.SeqLen, noLimit}, Batch: proto.Range{q.Batch, noLimit}}
	for cell := range q.Results.Select(facts.Filter{Domain: larger}) {
		if cell.IsTested() {
			return true
		}
	}
	return false
}
