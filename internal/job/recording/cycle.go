package recording

// findCycle returns after how many steps their sizes repeat, apart from warm-up and a few
// exceptions; 0 if they do not.
func findCycle(prints []int64) int {
	if len(prints) > 2 {
		prints = prints[1:]
	}
	for cycle := 1; cycle <= min(len(prints)/2, 256); cycle++ {
		changes, kinds := 0, map[int64]bool{}
		allowed := (len(prints) - cycle) / 4
		for i := cycle; i < len(prints) && changes <= allowed; i++ {
			if prints[i] != prints[i-cycle] {
				changes++
				kinds[prints[i]] = true
			}
		}
		if changes <= allowed && len(kinds) <= 4 {
			return cycle
		}
	}
	return 0
}

// hasStraySteps reports whether the exceptions to a cycle could come at other times in the
// next run, as a few long batches among short ones do. An epoch's last batch cannot: it is
// smaller than usual, and comes once or at fixed distances.
func hasStraySteps(sizes []int64, cycle int, noticeable int64) bool {
	usual := findUsualSteps(sizes, cycle)
	odd := map[int64][]int{}
	for i := 1; i < len(sizes); i++ { // the first is warm-up
		u := usual[i%cycle]
		if max(sizes[i]-sizes[u], sizes[u]-sizes[i]) > noticeable {
			odd[sizes[i]] = append(odd[sizes[i]], i)
		}
	}
	single := 0
	for _, at := range odd {
		larger := sizes[at[0]] > sizes[usual[at[0]%cycle]]
		switch {
		case larger && len(at) < 3:
			return true
		case len(at) == 1:
			single++
		case !isPeriodic(at, len(sizes)):
			return true
		}
	}
	return single > 1
}

// findUsualSteps returns, for each position in the cycle, a step with the commonest sizes.
func findUsualSteps(sizes []int64, cycle int) []int {
	usual := make([]int, cycle)
	for position := range usual {
		counts := map[int64]int{}
		usual[position] = position
		for i := position; i < len(sizes); i += cycle {
			if counts[sizes[i]]++; counts[sizes[i]] >= counts[sizes[usual[position]]] {
				usual[position] = i
			}
		}
	}
	return usual
}

// isPeriodic reports whether two or more steps are evenly spaced through the whole loop.
// The first of the series may be missing, as warm-up.
func isPeriodic(at []int, steps int) bool {
	distance := at[1] - at[0]
	for i, step := range at {
		if step != at[0]+i*distance {
			return false
		}
	}
	return at[0] <= 2*distance && steps-at[len(at)-1] <= distance
}
