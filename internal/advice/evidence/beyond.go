package evidence

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// markBeyondSweep says of a fleet's prediction whether its size lies outside those that were swept. Check runs stay
// within a sweep, so they vouch for nothing out there.
func markBeyondSweep(in *query, r answer.Recommendation) answer.Recommendation {
	swept := in.scope.measured.summary()
	if swept.count == 0 || in.scope.inWork { // recordings count until the job's own settings have their boundaries
		swept = in.scope.cells.summary()
	}
	isFleets := in.scope.model == nil && swept.count > 0
	isPredicted := r.Basis == answer.BasisProgram || r.Basis == answer.BasisNeighbour || r.Basis == answer.BasisStream
	if !isFleets || !isPredicted || swept.domain.Contains(r.SeqLen, r.Batch) {
		return r
	}
	r.BeyondSweep = &swept.domain
	if r.Checked != nil {
		r.Checked = &proto.Checked{Verdict: proto.CheckUntested}
	}
	return r
}
