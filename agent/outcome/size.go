package outcome

import (
	"cmp"
	"math/big"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// number matches a printed size in compact text; the unit follows in a group
// of its own. Printers divide by 1024 whatever they call the unit.
const (
	number    = `([0-9]+(?:\.[0-9]+)?)`
	sizeText  = number + `(bytes|[kmgt]i?b)`
	looseSize = number + `(bytes|[kmgt]i?b?|b)`
)

// noSize is the first number of bytes that is no size: PyTorch itself refuses
// requests from one exabyte on, and what is printed above it is a count that
// fell below zero (2^64 bytes print as 17179869184.00 GiB).
const noSize = proto.Bytes(1) << 60

// ParseSize converts a printed size exactly: decimals times unit, rounded to
// the nearest byte, ties up. It reports huge, with nil, for what is no size.
func ParseSize(digits, unit string) (size *proto.Bytes, huge bool) {
	if whole, fraction, _ := strings.Cut(digits, "."); len(whole) > 30 || len(fraction) > 30 {
		return nil, true
	}
	exact, ok := new(big.Rat).SetString(digits)
	if !ok {
		return nil, true
	}
	// FloatString rounds ties up. What ParseInt cannot hold is huge too.
	n, err := strconv.ParseInt(exact.Mul(exact, big.NewRat(unitBytes(unit), 1)).FloatString(0), 10, 64)
	if err != nil || proto.Bytes(n) >= noSize {
		return nil, true
	}
	return new(proto.Bytes(n)), false
}

// unitBytes takes "bytes", "b", or a unit that begins with k, m, g or t.
func unitBytes(unit string) int64 { return 1 << (10 * (1 + strings.IndexByte("kmgt", unit[0]))) }

// sum adds sizes; nil if one of them is not known.
func sum(a, b *proto.Bytes) *proto.Bytes {
	if a == nil || b == nil {
		return nil
	}
	return new(*a + *b)
}

// orZero is the size, or 0 where it is not known.
func orZero(size *proto.Bytes) proto.Bytes { return *cmp.Or(size, new(proto.Bytes)) }

// Rounding is the most by which a size printed as GiB is off.
const Rounding = proto.GiB / 200
