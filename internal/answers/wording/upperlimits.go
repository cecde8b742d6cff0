package wording

import (
	"fmt"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// StoppedEarly is for a job that wrote fewer tokens in a recording than an upper limit allows. tokens is 0 if they were
// too few to be counted.
func StoppedEarly(name string, length, batch, tokens int) warning.Warning {
	wrote := "stopped after its first tokens"
	if tokens > 0 {
		wrote = fmt.Sprintf("wrote only %d tokens", tokens)
	}
	return newf(warning.FellShort, "at length %d and batch %d, the job %s, which is less than %s allows, so a real "+
		"run may need far more: for the sweep, have it write all of them, as with min_new_tokens, and submit its "+
		"matrix again; if %[4]s is no number of tokens, take it out of workload.upper_limits",
		length, batch, wrote, name)
}

// UntestedLimit is for a question with a smaller value of an upper limit than any run can vouch for.
func UntestedLimit(name string, swept int) warning.Warning {
	return newf(warning.Untested, "this is the answer for %s=%d, and no run has shown yet that a smaller value needs "+
		"no more: wait for the sweep to finish; if its cell with a smaller value has failed, add a smaller value "+
		"that the job accepts to its matrix", name, swept)
}

// SmallerNeedsMore is for a question with a smaller value of an upper limit, after a cell with such a value needed more
// than the swept one.
func SmallerNeedsMore(name string, swept int, larger proto.Cell) warning.Warning {
	return newf(warning.SmallerNeedsMore, "%s, so it is no upper limit: take it out of workload.upper_limits, and "+
		"sweep each value that you use", describeLarger(name, swept, larger))
}

// ExactValueOnly is SmallerNeedsMore for a question with the swept value itself.
func ExactValueOnly(name string, swept int, larger proto.Cell) warning.Warning {
	return newf(warning.ExactValueOnly, "%s, so this answer does not hold for smaller values",
		describeLarger(name, swept, larger))
}

func describeLarger(name string, swept int, larger proto.Cell) string {
	return fmt.Sprintf("at length %d and batch %d, the job needed more with %s=%s than with %[3]s=%[5]d",
		larger.SeqLen, larger.Batch, name, larger.Workload.Params[name], swept)
}

// FromUpperLimit is the remark for an answer that comes from a larger value of an upper limit than was asked for.
func FromUpperLimit(name string, swept int) warning.Warning {
	return Remark("this is the answer for %s=%d, which is an upper limit", name, swept)
}
