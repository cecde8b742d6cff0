package comparison

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// outsideNoise is how much the memory outside the allocator differs between equal runs.
const outsideNoise = 16 * proto.MiB

// extraOutside returns how much more than the baseline some settings take outside the allocator; 0 if that is not
// known, or may be noise.
func extraOutside(change proto.MemoryChange) proto.Bytes {
	if change.Lowest > outsideNoise || change.Highest < -outsideNoise {
		return (change.Lowest + change.Highest) / 2
	}
	return 0
}

// needAt returns the boundary plus the change outside the allocator, or 0 without a boundary.
func (s *settings) needAt(at place) proto.Bytes {
	if s.results[at].boundary == 0 {
		return 0
	}
	return s.results[at].boundary + extraOutside(s.Outside)
}

// findLeast marks the settings that need least and returns them, the plainest first, but those that need a cap
// last. Settings that fit at more sizes win. Among those, the sum decides, over the sizes at which all have a boundary.
func findLeast(all []*settings) (least []*settings) {
	candidates := lists.Keep(all, (*settings).hasBoundary)
	fewest := slices.MinFunc(candidates, func(a, b *settings) int { return a.tooLarge - b.tooLarge }).tooLarge
	candidates = lists.Keep(candidates, func(s *settings) bool { return s.tooLarge == fewest })
	if len(candidates) == 1 && !slices.ContainsFunc(all, func(s *settings) bool { return s.tooLarge > fewest }) {
		return nil // nothing was compared
	}
	sums := map[*settings]proto.Bytes{}
	var precision proto.Bytes
	for at, r := range candidates[0].results {
		if slices.ContainsFunc(candidates, func(s *settings) bool { return s.needAt(at) == 0 }) {
			continue
		}
		precision += r.step / 2
		for _, s := range candidates {
			sums[s] += s.needAt(at)
		}
	}
	if len(sums) == 0 {
		return nil
	}
	lowest := slices.Min(lists.Map(candidates, func(s *settings) proto.Bytes { return sums[s] }))
	for _, s := range candidates {
		s.NeedsLeast = sums[s] <= lowest+precision
	}
	return slices.Concat(
		lists.Keep(candidates, func(s *settings) bool { return s.NeedsLeast && !s.needsCap() }),
		lists.Keep(candidates, func(s *settings) bool { return s.NeedsLeast && s.needsCap() }))
}

// summarize says in one sentence which settings need least, and warns of those that need a cap or fail.
func summarize(all, least []*settings) string {
	clauses := []string{describeLeast(all[0], least)}
	filling := lists.Keep(all, func(s *settings) bool { return s.FillsCard })
	if len(filling) > 0 {
		clauses = append(clauses, "without a cap, the cache fills the card under "+listNames(filling))
	}
	overgrown := lists.Keep(all, func(s *settings) bool { return s.overgrown })
	if len(overgrown) > 0 {
		clauses = append(clauses, "without a cap, the job takes over twice what it needs under "+listNames(overgrown))
	}
	failing := lists.Keep(all, func(s *settings) bool { return s.Failed > 0 })
	if len(failing) > 0 {
		clauses = append(clauses, "some sizes that work with other settings fail under "+listNames(failing))
	}
	return strings.Join(clauses, "; ") + "."
}

func describeLeast(base *settings, least []*settings) string {
	if len(least) == 0 {
		return "No size has a boundary under all settings, so none is known to need least"
	}
	best := least[0]
	if best == base {
		return "No settings need less than " + base.quotedName()
	}
	text := "The job needs least under " + best.quotedName()
	var d differences
	more := 0
	for at := range best.results {
		d.add(base.needAt(at), best.needAt(at))
		if base.needAt(at) > 0 && best.needAt(at) > base.needAt(at) {
			more++
		}
	}
	if d.Percent >= 0 {
		return text
	}
	text += fmt.Sprintf(", %.1f %% less than under %s", -d.Percent, base.quotedName())
	if more > 0 {
		text += fmt.Sprintf(" overall but more in %d of %d cells", more, d.Cells)
	}
	return text
}

// quotedName quotes the name, since it may hold commas and anything else.
func (s *settings) quotedName() string {
	if len(s.Env)+len(s.Params) == 0 && s.ChunkSize == 0 {
		return "the default settings"
	}
	return strconv.Quote(s.Name)
}

// mostNames is how many settings a warning names.
const mostNames = 3

func listNames(all []*settings) string {
	return lists.JoinFirst(lists.Map(all, (*settings).quotedName), mostNames)
}
