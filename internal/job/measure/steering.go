package measure

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/job/sandbox"
	"github.com/oomfleet/oomfleet/internal/job/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/lists"
)

// maxChains limits how many chains an answer lists. One wrong turn can put every later line in doubt.
const maxChains = 10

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

// describeSteering says where made-up values may steer the job's use of the card, with one chain for each branch.
// An early exit, of this run or an earlier one, is harmless if it was left out.
func (f dryRunFindings) describeSteering(earlier, leftOut []string) []string {
	var phrases, described []string
	for _, chain := range f.chains {
		line := cmp.Or(chain.Branch, chain.Use)
		if len(phrases) < maxChains && !slices.Contains(described, line) {
			described = append(described, line)
			phrases = append(phrases, chain.Describe(nameLine))
		}
	}
	if len(phrases) > 0 {
		return phrases
	}
	for _, line := range append(f.list(virtualgpu.EarlyExit), earlier...) {
		if !slices.Contains(leftOut, line) {
			return []string{shortenPath(line) + " may end the work early, depending on made-up values"}
		}
	}
	if len(f.list(virtualgpu.Following)) > len(f.list(virtualgpu.Followed)) {
		read := cmp.Or(f.findMadeUp(), "a line that prints them")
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
