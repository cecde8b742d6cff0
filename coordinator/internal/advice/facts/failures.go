package facts

import "github.com/oomfleet/oomfleet/proto"

// HasFailed reports whether a size was swept with the job's settings, and its cell has failed.
func (k *Knowledge) HasFailed(size Size) bool {
	for f := range k.own.Select(Filter{Domain: size.Domain(), Test: k.MatchesTorch}) {
		if f.State == proto.CellFailed {
			return true
		}
	}
	return false
}
