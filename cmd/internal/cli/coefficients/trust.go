package coefficients

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// mostRangesNamed is how many of a group's ranges of sizes a line names.
const mostRangesNamed = 4

// explainRefusal is Explain. Under --strict, formulas that are not trusted give the exit code 3.
func (a *app) explainRefusal(err error, read *reading) error {
	if read.strict && !a.Production && cli.HasCode(err, api.CodeNotForProduction) {
		return &exitcode.Error{Code: exitcode.Partial, Err: a.Explain(err)}
	}
	return a.Explain(err)
}

// checkStrictly fails under --strict if the answer lacks what was asked for, or if something that matches cannot be
// trusted. Without --target that is a cap or a reserve: the fits of the peaks may cover sizes that those do not.
func (r *reading) checkStrictly(answer api.CoefficientList) error {
	if !r.strict {
		return nil
	}
	warnings := answer.WarningList()
	for _, piece := range answer.LeftOut {
		warnings = warnings.With(warning.FromReasons(piece.Reasons)...)
	}

	hasLimit := slices.ContainsFunc(answer.Coefficients, proto.Coefficients.IsLimit)
	switch reasons := warnings.Strict().Messages(); {
	case len(answer.Coefficients) == 0:
		return &exitcode.Error{Code: exitcode.Partial, Err: errors.New("no formula matches")}
	case len(reasons) > 0:
		return &exitcode.Error{Code: exitcode.Partial, Err: errors.New("not trusted: " + cli.OneLine(reasons[0]))}
	case !hasLimit && *r.filter["target"] == "":
		return &exitcode.Error{Code: exitcode.Partial, Err: errors.New("no cap or reserve matches, only fits of peaks")}
	}
	return nil
}

// tellLeftOut names the pieces that a list lacks, with a line for each group. If there are any, it returns the error
// that ends the command with the exit code 3.
func (a *app) tellLeftOut(answer api.CoefficientList) error {
	if len(answer.LeftOut) == 0 {
		return nil
	}
	groupOf := func(piece api.LeftOut) string { return fmt.Sprint(piece.Group, piece.QuotaKind, piece.Origin) }
	for _, pieces := range lists.Group(answer.LeftOut, groupOf) {
		var sizes []string
		var doubts warning.List
		for _, piece := range pieces {
			sizes = lists.AddNew(sizes, wording.Sizes(piece.Domain))
			doubts = doubts.With(warning.FromReasons(piece.Reasons)...)
		}
		a.Warn(fmt.Sprintf("left out %s, for %s: %s", cli.GroupTitle(pieces[0].Group),
			lists.JoinFirst(sizes, mostRangesNamed), strings.Join(doubts.Messages(), "; ")))
	}
	const form = "left out %s that cannot be trusted; --allow-untrusted gives them as estimates"
	return &exitcode.Error{Code: exitcode.Partial, Err: fmt.Errorf(form, lists.Counted(len(answer.LeftOut), "piece"))}
}

// judgeScreen returns the exit code 3 if a screen shows a formula that a program would not get. Its warnings say why.
func (a *app) judgeScreen(answer api.CoefficientList, read *reading) error {
	sorted, _ := a.Policy(read.query()).SortFormulas(answer.Coefficients, false)
	if len(sorted.Untrusted) > 0 {
		return exitcode.Silent(exitcode.Partial)
	}
	return nil
}
