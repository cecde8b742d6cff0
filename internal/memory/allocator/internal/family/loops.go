package family

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// site is a place where a program of more chunks does more turns of a loop: the
// body is the length steps before at.
type site struct {
	at     int
	length int
}

// findSites compares a program with one of turns more chunks and returns where
// the longer one repeats itself. The two agree up to the end of a loop of the
// shorter; there the longer goes on with further turns, which look like the
// turn before, and then both leave the loop.
func findSites(short, long []step, turns int) ([]site, error) {
	var out []site
	err := walkLoopEnds(short, long, turns, func(i, _, length int) error {
		at, ok := middle(short, i, length)
		if !ok || len(out) > 0 && at < out[len(out)-1].at {
			return fmt.Errorf("%w: the shortest run has too few chunks to show the loop at operation %d; record longer runs", ErrTooFewTraces, i)
		}
		out = append(out, site{at, length})
		return nil
	})
	return out, err
}

// walkLoopEnds calls visit wherever the short run leaves a loop, at its step i,
// while the long run does further turns of this length from its step j on.
func walkLoopEnds(short, long []step, turns int, visit func(i, j, length int) error) error {
	m := caching.NewWorkLimit(siteWork)
	for i, j := 0, 0; ; {
		n := agree(short[i:], long[j:])
		m.Spend(n)
		i, j = i+n, j+n
		if i == len(short) && j == len(long) {
			return nil
		}
		length := turnLength(m, short[i:], long, j, turns)
		if m.Err() != nil {
			return fmt.Errorf("%w: looking for a loop at operation %d: %w", ErrSequencesDiffer, i, m.Err())
		}
		if length == 0 {
			return fmt.Errorf("%w: the difference at operation %d is not a loop over chunks; check the chunk size", ErrSequencesDiffer, i)
		}
		if err := visit(i, j, length); err != nil {
			return err
		}
		j += turns * length
	}
}

// findAddedTurns is findSites with the sites in the long run: each ends the turns
// that the short run lacks. It works when the short run has no ordinary turn
// between a first that allocates the result and a last that has fewer rows.
func findAddedTurns(short, long specimen) ([]site, error) {
	turns := long.chunks() - short.chunks()
	if turns == 0 {
		return nil, fmt.Errorf("%w: all runs have %d chunks; record a longer one", ErrTooFewTraces, long.chunks())
	}
	var out []site
	floor := 0
	err := walkLoopEnds(short.steps, long.steps, turns, func(_, j, length int) error {
		// Move back by one turn, so that the last turn stays last.
		from := max(j-length, floor)
		// The steps after the loop may begin like a turn: move on until the sizes repeat too.
		for k := from; k >= max(floor, length, from-length) && long.steps[k] == long.steps[k+length]; k-- {
			if end := k + turns*length; slices.Equal(long.sizes[k:end], long.sizes[k-length:end-length]) {
				from = k
				break
			}
		}
		floor = from + turns*length
		out = append(out, site{floor, length})
		return nil
	})
	return out, err
}

// siteWork bounds findSites, in steps: some seconds.
const siteWork = 1 << 32

func agree[T comparable](a, b []T) int {
	n := min(len(a), len(b))
	for i := range n {
		if a[i] != b[i] {
			return i
		}
	}
	return n
}

// turnLength is the length of the body that the long run repeats from j on, 0
// where it repeats none: further turns equal the one before, and the rest of the
// short run follows behind them, the further the better.
func turnLength(m *caching.WorkLimit, rest, long []step, j, turns int) int {
	best, reach := 0, 0
	for p := 1; p <= j && j+turns*p <= len(long) && m.Err() == nil; p++ {
		n := agree(long[j:j+turns*p], long[j-p:])
		if m.Spend(n + 1); n < turns*p {
			continue
		}
		after := long[j+turns*p:]
		n = agree(rest, after)
		m.Spend(n)
		if n == len(rest) && n == len(after) {
			return p
		}
		if n > reach {
			best, reach = p, n
		}
	}
	return best
}

// middle finds where further turns go: behind the middle turn of those that end
// at i, so that a first or a last turn of other sizes stays first or last.
func middle(short []step, i, length int) (int, bool) {
	from := i
	for from > length && short[from-1] == short[from-1-length] {
		from--
	}
	from = max(from-length, 0)
	full := (i - from) / length
	if full < 2 {
		return 0, false
	}
	return from + (full+1)/2*length, true
}

// unroll lists, for a program of turns more chunks than the base, the base step
// that each of its steps is. Negative turns leave out those before each site.
func unroll(sites []site, steps, turns int) []int32 {
	out := make([]int32, 0, steps)
	next := 0
	for _, s := range sites {
		for ; next < s.at+min(turns, 0)*s.length; next++ {
			out = append(out, int32(next))
		}
		next = s.at
		for range turns {
			for k := s.at - s.length; k < s.at; k++ {
				out = append(out, int32(k))
			}
		}
	}
	for ; next < steps; next++ {
		out = append(out, int32(next))
	}
	return out
}
