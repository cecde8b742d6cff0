package proto

import (
	"fmt"
	"strings"
)

// Bytes is an amount of memory in bytes. It is a plain integer in JSON.
type Bytes int64

// Binary units.
const (
	KiB Bytes = 1 << 10
	MiB Bytes = 1 << 20
	GiB Bytes = 1 << 30
)

// DefaultStep is the grid of quotas unless the matrix says otherwise: the page
// size of the driver, and the unit of every large segment of the allocator.
const DefaultStep = 2 * MiB

// String shows b to a person: MiB below 100 GiB with up to two decimals, GiB
// from there on, and bytes below one MiB. It is never parsed back; documents carry the integer.
func (b Bytes) String() string {
	switch {
	case b == 0:
		return "0"
	case b > -MiB && b < MiB:
		return fmt.Sprintf("%d B", int64(b))
	case b > -100*GiB && b < 100*GiB:
		return b.InMiB()
	default:
		return trimZeros(fmt.Sprintf("%.2f", float64(b)/float64(GiB))) + " GiB"
	}
}

// InMiB shows b in MiB with up to two decimals, however large it is.
func (b Bytes) InMiB() string {
	return trimZeros(fmt.Sprintf("%.2f", float64(b)/float64(MiB))) + " MiB"
}

// InUnits shows b much as PyTorch's messages do: with two decimals, in the largest unit that fits.
func (b Bytes) InUnits() string {
	switch {
	case b >= GiB:
		return fmt.Sprintf("%.2f GiB", float64(b)/float64(GiB))
	case b >= MiB:
		return fmt.Sprintf("%.2f MiB", float64(b)/float64(MiB))
	case b >= KiB:
		return fmt.Sprintf("%.2f KiB", float64(b)/float64(KiB))
	}
	return fmt.Sprintf("%d bytes", int64(b))
}

func trimZeros(s string) string {
	return strings.TrimSuffix(strings.TrimRight(s, "0"), ".")
}

// RoundUp returns the smallest multiple of step that is at least b. A step of
// zero or less returns b.
func (b Bytes) RoundUp(step Bytes) Bytes {
	if step <= 0 {
		return b
	}
	return (b + step - 1) / step * step
}

// RoundDown returns the largest multiple of step that is at most b, for b >= 0.
func (b Bytes) RoundDown(step Bytes) Bytes {
	if step <= 0 {
		return b
	}
	return b / step * step
}
