// Package tablefit fits coefficients to a user's table of runs. The commands "coefficients import" and
// "fit runs" share it, with its flags and its document. Start reading at Fit.
package tablefit

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
)

// Document is what fit runs prints, and the part of any document
// that fit predict reads.
type Document struct {
	Coefficients []proto.Coefficients `json:"coefficients"`
	// Accounts are of fit runs --explain alone.
	Accounts []Account `json:"accounts,omitempty"`
}

// Account is one fitted run's peak taken apart: parts and remainder add up to
// what was measured, to the byte.
type Account struct {
	Group  proto.Group `json:"group"`
	Target string      `json:"target"`
	fit.Account
}

// GroupFit is a group of runs with what was fitted to it.
type GroupFit struct {
	runtable.RunGroup
	Coefficients []proto.Coefficients
}

// CoefficientsOf returns the coefficients of all groups.
func CoefficientsOf(all []GroupFit) (out []proto.Coefficients) {
	for _, g := range all {
		out = append(out, g.Coefficients...)
	}
	return out
}

// mostUnfitted is how many groups are named that have too few runs.
const mostUnfitted = 20

// Fit fits every group of a table, in the groups' order in the file.
func Fit(stderr io.Writer, data []byte, name string, labels Labels) ([]GroupFit, error) {
	groups, err := groupRuns(stderr, data, name, labels)
	if err != nil {
		return nil, err
	}
	var all []GroupFit
	leftOut := map[string]int{}
	runs, fitted, tooFew, pools := 0, 0, []string{}, []string{}
	for _, g := range groups {
		for _, r := range g.Rows {
			if runs++; r.LeftOut != "" {
				leftOut[describeReason(r.LeftOut)]++
			}
		}
		rows := g.Fitted()
		if len(rows) == 0 {
			continue
		}
		coefficients, err := g.Fit()
		switch {
		case errors.Is(err, runtable.ErrPool):
			leftOut["whose peaks do not grow"] += len(rows)
			pools = append(pools, fmt.Sprintf("%s: %v", GroupLabel(g.Group), err))
			continue
		case errors.Is(err, fit.ErrTooFewPoints):
			leftOut["in groups that are too small"] += len(rows)
			tooFew = append(tooFew, fmt.Sprintf("  %s (%s)", GroupLabel(g.Group), lists.Counted(len(rows), "run")))
			continue
		case err != nil:
			return nil, exitcode.WrongInput(fmt.Errorf("fit %s: %w", GroupLabel(g.Group), err))
		}
		for _, r := range rows {
			// A fit that leaves runs out narrows its range.
			if slices.ContainsFunc(coefficients, func(c proto.Coefficients) bool { return c.Domain.Contains(r.Point.SeqLen, r.Point.Batch) }) {
				fitted++
			} else {
				leftOut["that the formula does not follow"]++
			}
		}
		all = append(all, GroupFit{g, coefficients})
	}
	tooFew = append(introduceTooFew(tooFew), pools...)
	if len(all) == 0 {
		return nil, exitcode.Usagef("%s: too few usable runs to derive a memory formula\n%s", name, strings.Join(append([]string{whatIsLeftOut(leftOut)}, tooFew...), "\n"))
	}
	fmt.Fprintf(stderr, "%d of %s fitted; %s\n", fitted, lists.Counted(runs, "run"), whatIsLeftOut(leftOut))
	for _, text := range tooFew {
		fmt.Fprintln(stderr, text)
	}
	return all, nil
}

// introduceTooFew shortens the lines about groups with too few runs, and gives them a heading.
func introduceTooFew(tooFew []string) []string {
	if n := len(tooFew) - mostUnfitted; n > 0 {
		tooFew = append(tooFew[:mostUnfitted], fmt.Sprintf("  and %s more", lists.Counted(n, "group")))
	}
	if len(tooFew) > 0 {
		const why = "a fit needs 3 combinations of length and batch, or 2 with known weights"
		tooFew = slices.Insert(tooFew, 0, "not fitted, too few runs ("+why+"):")
	}
	return tooFew
}

func describeReason(r runtable.Reason) string {
	if r == runtable.MetTheEnd {
		return "with allocator retries"
	}
	return string(r)
}

func whatIsLeftOut(leftOut map[string]int) string {
	if len(leftOut) == 0 {
		return "none left out"
	}
	count := func(reason string) string { return fmt.Sprintf("%d %s", leftOut[reason], reason) }
	return "left out: " + strings.Join(lists.Map(slices.Sorted(maps.Keys(leftOut)), count), ", ")
}

// GroupLabel is all of a group that is known, for people.
func GroupLabel(g proto.Group) string {
	workload := g.Workload.Name + cli.Prefixed(" ", proto.EnvString(g.Workload.Params))
	stack := cli.Prefixed(" ", g.GPU) + cli.Prefixed(" ", g.Driver) + cli.Prefixed(" CUDA ", g.CUDA) + cli.Prefixed(" torch ", g.Torch)
	return cli.OneLine(workload + stack + fmt.Sprint(" chunk ", g.ChunkSize) + cli.Prefixed(" ", proto.EnvString(g.Env)))
}

// NotesOf are what models say of themselves, each once.
func NotesOf(models []proto.Coefficients) (out []string) {
	for _, m := range models {
		out = lists.AddNew(out, m.Notes...)
	}
	return out
}
