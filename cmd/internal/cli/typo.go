package cli

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// unknownCommand refuses a word where a command is wanted, and names those that
// may have been meant.
func unknownCommand(group *cobra.Command, word string) error {
	group.SuggestionsMinimumDistance = 2 // cobra's own default, which only its own check sets
	near := findInSubgroups(group, word)
	if len(near) == 0 {
		near = group.SuggestionsFor(word)
	}
	hint := ""
	if len(near) > 0 {
		hint = "; did you mean " + strings.Join(near, " or ") + "?"
	}
	return exitcode.Usagef("unknown command %q for %q%s", word, group.CommandPath(), endWithHelp(hint, group))
}

// findInSubgroups returns the commands of this name one level further down, like "matrix submit".
func findInSubgroups(group *cobra.Command, name string) (found []string) {
	for _, sub := range group.Commands() {
		for _, c := range sub.Commands() {
			if c.Name() == name && sub.IsAvailableCommand() && c.IsAvailableCommand() {
				found = append(found, sub.Name()+" "+name)
			}
		}
	}
	return found
}

// endWithHelp ends an error with a hint, which is empty or a question, and with where the help is.
func endWithHelp(hint string, c *cobra.Command) string {
	if hint == "" {
		return "; see " + c.CommandPath() + " --help"
	}
	return hint + " (see " + c.CommandPath() + " --help)"
}

// wrongArguments explains why a command refused its arguments. Cobra calls any argument
// of a command that takes none an unknown command.
func wrongArguments(c *cobra.Command, args []string, err error) error {
	if c.HasSubCommands() || !strings.HasPrefix(err.Error(), "unknown command") {
		return exitcode.Usagef("%w; usage: %s", err, c.UseLine())
	}
	example := ""
	if first, _, _ := strings.Cut(strings.TrimSpace(c.Example), "\n"); first != "" {
		example = ", as in `" + first + "`"
	}
	return exitcode.Usagef("unexpected argument %q: %s takes only flags%s; usage: %s", args[0], c.CommandPath(), example, c.UseLine())
}

// nearestFlag names the flag that an unknown one may have been meant for.
func nearestFlag(c *cobra.Command, err error) string {
	var unknown interface{ GetSpecifiedName() string }
	if !errors.As(err, &unknown) {
		return ""
	}
	var known []string
	c.Flags().VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			known = append(known, f.Name)
		}
	})
	if near, ok := matrix.Nearest(unknown.GetSpecifiedName(), known); ok && near != unknown.GetSpecifiedName() {
		return "; did you mean --" + near + "?"
	}
	return ""
}

var flagWord = regexp.MustCompile(`"([a-z0-9-]+)"`)

// flagError is what is wrong with a flag. For a list of integers, pflag would name the function that found it.
func flagError(err error) string {
	invalid, isInvalid := errors.AsType[*pflag.InvalidValueError](err)
	number, isNumber := errors.AsType[*strconv.NumError](err)
	if !isInvalid || !isNumber {
		return err.Error()
	}
	return fmt.Sprintf("--%s has %q, which must be an integer", invalid.GetFlag().Name, number.Num)
}

// explainMissingFlags rewords cobra's error, which has no type, for flags that a command
// cannot do without.
func explainMissingFlags(c *cobra.Command, err error) error {
	names, ok := strings.CutPrefix(err.Error(), "required flag(s) ")
	if !ok {
		return err
	}
	flags := lists.Map(flagWord.FindAllStringSubmatch(names, -1), func(m []string) string { return "--" + m[1] })
	return exitcode.Usagef("%s requires %s; see %s --help", c.CommandPath(), strings.Join(flags, " and "), c.CommandPath())
}

// noSuchSweep names the sweep that a misspelt id or name may have been meant for.
func noSuchSweep(name string, sweeps []registry.Summary) error {
	var known []string
	for _, s := range sweeps {
		known = append(known, string(s.Matrix.ID), s.Matrix.Name)
	}
	hint := "matrix list shows them"
	if near, ok := matrix.Nearest(name, known); ok {
		hint = "did you mean " + near + "?"
	}
	return exitcode.Usagef("%q is neither the id nor the name of a sweep; %s", name, hint)
}

// hasCheckRunsLeft reports whether a sweep waits for check runs.
func hasCheckRunsLeft(ctx context.Context, client *api.Client, id proto.MatrixID) bool {
	progress, err := client.Progress(ctx, id)
	return err == nil && progress.Checks.Left > 0
}

// CancelNamed cancels a sweep by its id, or by its matrix's name if only one sweep of that
// name is running or has an active rollout policy.
func (a *App) CancelNamed(ctx context.Context, client *api.Client, name string) (api.Cancelled, error) {
	cancel := func(id proto.MatrixID) (api.Cancelled, error) {
		return UntilLeader(ctx, func(ctx context.Context) (api.Cancelled, error) { return client.Cancel(ctx, id) })
	}
	answer, err := cancel(proto.MatrixID(name))
	if !HasCode(err, api.CodeNotFound) {
		return answer, a.Explain(err)
	}
	list, err := client.Sweeps(ctx)
	if err != nil {
		return answer, a.Explain(err)
	}
	var lines []string
	var active []proto.MatrixID
	for _, s := range list.Sweeps {
		if s.Matrix.Name != name {
			continue
		}
		lines = append(lines, fmt.Sprintf("  %s (%s, %s)", s.Matrix.ID, s.Origin, s.State))
		hasPolicy := s.Rollout != nil && s.Rollout.Policy != nil && !s.Rollout.Ended && s.State != registry.SweepCancelled
		if s.State == registry.SweepRunning || hasPolicy || hasCheckRunsLeft(ctx, client, s.Matrix.ID) {
			active = append(active, s.Matrix.ID)
		}
	}
	switch {
	case len(lines) == 0:
		return answer, noSuchSweep(name, list.Sweeps)
	case len(active) == 0:
		return answer, exitcode.Usagef("no sweep of %q is running, so there is nothing to cancel", name)
	case len(active) > 1:
		return answer, exitcode.Usagef("several sweeps of %q are active; give the sweep's id:\n%s", name, strings.Join(lines, "\n"))
	}
	answer, err = cancel(active[0])
	return answer, a.Explain(err)
}
