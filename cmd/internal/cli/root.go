// Package cli holds what fleetctl's commands share: the root command, streams, common
// flags, the API client and tables. Each group of commands is a package below it, and
// no group imports another. Start reading at Program.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/oomfleet/oomfleet/deploy"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
)

// Program is fleetctl: a version and groups of commands.
type Program struct {
	Version string // empty for deploy.Version
	Groups  []func(*App) []*cobra.Command
}

// grace is how long a command that was told to end may tidy up.
const grace = time.Second

// Run executes one command line and returns the exit code. It is the whole
// program, so that tests run what people run. It also ends commands that do not
// look at their context, as they wait for input or compute.
func (p Program) Run(ctx context.Context, args []string, s Streams) int {
	done := make(chan int, 1)
	go func() { done <- p.Execute(ctx, args, s) }()
	select {
	case code := <-done:
		return code
	case <-ctx.Done():
	}
	if p.Serves(args) {
		return <-done
	}
	select {
	case code := <-done:
		return code
	case <-time.After(grace):
		fmt.Fprintln(s.Err, "fleetctl: interrupted")
		return exitcode.Failed
	}
}

// Serves reports whether a command line is of a service, which has others to see off
// and takes the time that it needs.
func (p Program) Serves(args []string) bool {
	c, _, err := p.NewRoot(Streams{}).Find(args)
	if err != nil {
		return false
	}
	words := strings.Fields(c.CommandPath())
	return len(words) > 1 && slices.Contains([]string{"dev", "coordinator", "agent", "queue", "internal", "measure", "webhook"}, words[1])
}

// Execute runs one command line, prints its error and returns the exit code.
func (p Program) Execute(ctx context.Context, args []string, s Streams) int {
	out := &CheckedWriter{W: s.Out}
	s.Out = out
	root := p.NewRoot(s)
	root.SetArgs(args)
	c, err := root.ExecuteContextC(ctx)
	coded, hasCode := errors.AsType[*exitcode.Error](err)
	if failure := out.err.Load(); failure != nil && (err == nil || hasCode && coded.Code == exitcode.Partial) {
		err = fmt.Errorf("write the output: %w", *failure)
	}
	if err == nil {
		return exitcode.OK
	}
	err = explainMissingFlags(c, err)
	if text := strings.TrimSpace(err.Error()); text != "" {
		fmt.Fprintln(s.Err, "fleetctl: "+text)
	}
	if coded, ok := errors.AsType[*exitcode.Error](err); ok {
		return coded.Code
	}
	return exitcode.Failed
}

// NewRoot builds the tree of commands.
func (p Program) NewRoot(s Streams) *cobra.Command {
	a := &App{Streams: s, Version: cmp.Or(p.Version, deploy.Version)}
	root := &cobra.Command{
		Use:          "fleetctl",
		Short:        "How much GPU memory a workload really needs",
		Long:         overview,
		SilenceUsage: true, SilenceErrors: true,
	}
	wrapFlagHelp(root)
	root.SetIn(s.In)
	root.SetOut(s.Out)
	root.SetErr(s.Err)
	root.SetFlagErrorFunc(func(c *cobra.Command, err error) error {
		if words := c.Flags().Args(); c.HasSubCommands() && len(words) > 0 {
			return unknownCommand(c, words[0]) // the flag is the misspelt command's, not the group's
		}
		return exitcode.Usagef("%s%s", flagError(err), endWithHelp(nearestFlag(c, err), c))
	})
	root.PersistentFlags().BoolVar(&a.JSON, "json", false, "print the result as one JSON document")
	root.PersistentFlags().BoolVarP(&a.verbose, "verbose", "v", false, "show whole errors, and log details to stderr")
	for _, group := range p.Groups {
		root.AddCommand(group(a)...)
	}
	root.AddCommand(a.versionCommand())
	root.AddCommand(helpTopics()...)
	groupByTask(root)
	root.SetGlobalNormalizationFunc(flagNames)
	each(root, decimals)
	each(root, strict)
	each(root, refuseEmpty)
	a.versionFlag(root)
	a.completions(root)
	return root
}

// refuseEmpty keeps an unset shell variable from widening a command that changes the fleet: elsewhere, an empty filter matches all.
func refuseEmpty(c *cobra.Command) {
	if !slices.Contains([]string{"retract", "remove", "cancel", "acknowledge", "forget", "drain", "restore"}, c.Name()) {
		return
	}
	c.PreRunE = func(cmd *cobra.Command, args []string) (err error) {
		isEmpty := func(value string) bool { return strings.TrimSpace(value) == "" }
		if slices.ContainsFunc(args, isEmpty) {
			return exitcode.Usagef("an argument is empty, perhaps because a shell variable is not set; usage: %s", cmd.UseLine())
		}
		cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
			values := []string{f.Value.String()}
			if list, ok := f.Value.(pflag.SliceValue); ok {
				values = list.GetSlice()
			}
			if f.Changed && (len(values) == 0 || slices.ContainsFunc(values, isEmpty)) {
				err = exitcode.Usagef("--%s is empty, perhaps because a shell variable is not set: give it a value, or leave it out", f.Name)
			}
		})
		return err
	}
}

// strict makes wrong arguments of a command exit with code 2, and a group
// without a subcommand name what it has.
func strict(c *cobra.Command) {
	if check := c.Args; check != nil {
		c.Args = func(cmd *cobra.Command, args []string) error {
			if err := check(cmd, args); err != nil {
				return wrongArguments(cmd, args, err)
			}
			return nil
		}
	}
	if c.HasSubCommands() && c.RunE == nil {
		c.Args = cobra.ArbitraryArgs
		c.RunE = func(cmd *cobra.Command, args []string) error {
			if len(args) > 0 {
				return unknownCommand(cmd, args[0])
			}
			return cmd.Help()
		}
	}
}

// NewGroup returns a command that only holds others.
func NewGroup(name, short string, commands ...*cobra.Command) *cobra.Command {
	c := &cobra.Command{Use: name, Short: short}
	c.AddCommand(commands...)
	return c
}

// NewFleetGroup is NewGroup for commands that talk to a fleet.
func (a *App) NewFleetGroup(name, short string, commands ...*cobra.Command) *cobra.Command {
	c := NewGroup(name, short, commands...)
	a.ServerFlag(c)
	return c
}
