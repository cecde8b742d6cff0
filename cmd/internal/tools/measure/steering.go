package measure

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/security/sandbox"
)

// maxBranches is the most branches that each get a chain. Beyond it, one line has usually put all later ones in
// doubt, and only the first chain from each read is a true reason.
const maxBranches = 3

// addGuesses keeps what the virtual GPU reported, under the paths that the user knows.
func (f *dryRunFindings) addGuesses(guesses []virtualgpu.Guess) error {
	for _, g := range guesses {
		if g.Kind != virtualgpu.Steers {
			g.What = sandbox.OriginalPath(g.What)
			f.guesses = append(f.guesses, g)
			continue
		}
		chain, err := virtualgpu.ParseChain(g.What)
		if err != nil {
			return err
		}
		f.chains = append(f.chains, chain)
	}
	return nil
}

// chooseChains returns one chain for each branch if those are few, and otherwise one for each read.
func chooseChains(chains []virtualgpu.Chain) []virtualgpu.Chain {
	groups := lists.Group(chains, func(c virtualgpu.Chain) string { return cmp.Or(c.Branch, c.Use) })
	if len(groups) > maxBranches {
		// A later chain may lack its read only because the search for it ran out of time.
		groups = lists.Group(chains, func(c virtualgpu.Chain) string { return cmp.Or(c.Read, chains[0].Read) })
	}
	return lists.Map(groups, func(group []virtualgpu.Chain) virtualgpu.Chain { return group[0] })
}

// describeSteering says where made-up values may steer the job's use of the card.
// An early exit, of this run or an earlier one, is harmless if it was left out.
func (f dryRunFindings) describeSteering(earlier, leftOut []string) []string {
	if len(f.chains) > 0 {
		return lists.Map(chooseChains(f.chains), func(c virtualgpu.Chain) string { return c.Describe(nameLine) })
	}
	for _, line := range append(f.list(virtualgpu.EarlyExit), earlier...) {
		if !slices.Contains(leftOut, line) {
			return []string{shortenPath(line) + " may end the work early, depending on made-up values"}
		}
	}
	read := cmp.Or(f.findMadeUp(), "a line that prints them")
	if len(f.list(virtualgpu.TooSlow)) > 0 {
		return []string{"the made-up values at " + read + " take too long to follow through the job's source " +
			"(if most of it is a package, install that with pip, and it is tested like any library)"}
	}
	if len(f.list(virtualgpu.Following)) > len(f.list(virtualgpu.Followed)) {
		return []string{"the made-up values at " + read + " could not be followed through the job's source"}
	}
	return nil
}

func nameLine(line string) string { return shortenPath(sandbox.OriginalPath(line)) }

// listToVouch returns the lines that stand between the job and its test runs.
func (f dryRunFindings) listToVouch() []string {
	return lists.Map(f.list(virtualgpu.ToVouch), shortenPath)
}

// findCaughtAfterRead returns the first error that the job caught after it had read made-up values; "" without one.
func (f dryRunFindings) findCaughtAfterRead() string {
	hasRead := false
	for _, g := range f.guesses {
		hasRead = hasRead || g.Kind == virtualgpu.Number || g.Kind == virtualgpu.Array
		if hasRead && g.Kind == virtualgpu.Caught {
			return shortenPath(g.What)
		}
	}
	return ""
}
