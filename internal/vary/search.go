package vary

import (
	"math"

	"github.com/oomfleet/oomfleet/proto"
)

// needFunc returns the memory that a value needs.
type needFunc func(value int) (proto.Bytes, error)

// findLargest returns a value that needs at most limit while the next one needs
// more; 0 if not even 1 fits, and at most MaxValue. Each call of need replays a
// run, so it interpolates, and bisects only when that makes slow progress.
func findLargest(need needFunc, limit proto.Bytes, start int) (int, error) {
	fits, fails := 0, MaxValue+1
	value, previous, previousNeed := max(start, 1), 0, proto.Bytes(0)
	for step := 0; fails-fits > 1; step++ {
		needed, err := need(value)
		if err != nil {
			return 0, err
		}
		if needed <= limit {
			fits = value
		} else {
			fails = value
		}
		slope := float64(needed-previousNeed) / float64(value-previous)
		next := math.Floor(float64(value) + float64(limit-needed)/slope)
		if slope <= 0 || step >= 6 && step%2 == 0 || next < float64(fits) || next > float64(fails) {
			next = float64(fits+fails) / 2
		}
		previous, previousNeed = value, needed
		value = min(max(int(next), fits+1), fails-1, 16*value)
	}
	return fits, nil
}

// stepDown returns the first value from start downwards that needs at most limit,
// or 0. The steps are half of what the excess suggests: fragmentation makes the
// need jump up and down between neighbouring values.
func stepDown(need needFunc, limit proto.Bytes, start int) (int, error) {
	for value, step := start, 0; value > 0; step++ {
		needed, err := need(value)
		if err != nil || needed <= limit {
			return value, err
		}
		excess := float64(needed-limit) / float64(needed)
		value -= max(1, int(float64(value)*max(excess/2, float64(step)/400)))
	}
	return 0, nil
}
