package vary

// findLargest returns a value that fits while the next one does not; 0 if not even
// 1 fits, and at most MaxValue. It moves away from start in growing steps until the
// outcome changes, and then bisects.
func findLargest(fits func(value int) (bool, error), start int) (int, error) {
	low, high := 0, MaxValue+1
	for value, step := max(start, 1), max(1, start/100); high-low > 1; step = min(4*step, MaxValue) {
		ok, err := fits(value)
		if err != nil {
			return 0, err
		}
		if ok {
			low, value = value, min(value+step, (value+high)/2)
		} else {
			high, value = value, max(value-step, (low+value)/2)
		}
	}
	return low, nil
}
