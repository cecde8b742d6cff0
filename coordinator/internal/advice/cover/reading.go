package cover

import "github.com/oomfleet/oomfleet/proto"

// Reading is an amount of memory that may not have been measured. The zero value was not.
type Reading struct{ bytes proto.Bytes }

// ReadingOf returns the reading of a stored amount, in which 0 stands for one that was not measured.
func ReadingOf(stored proto.Bytes) Reading { return Reading{max(0, stored)} }

// Known reports whether the amount was measured.
func (r Reading) Known() bool { return r.bytes > 0 }

// Bytes returns the amount, or 0 if it was not measured.
func (r Reading) Bytes() proto.Bytes { return r.bytes }

// Minus returns the difference between two readings, which is known only if both are.
func (r Reading) Minus(other Reading) (difference proto.Bytes, known bool) {
	if !r.Known() || !other.Known() {
		return 0, false
	}
	return r.bytes - other.bytes, true
}

// dropNoise returns 0 for a difference within the tolerance.
func dropNoise(difference proto.Bytes) proto.Bytes {
	if max(difference, -difference) <= tolerance {
		return 0
	}
	return difference
}
