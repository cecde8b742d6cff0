package main

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

func TestHelpGroupsEveryCommand(t *testing.T) {
	for _, c := range program().NewRoot(cli.Streams{}).Commands() {
		if c.IsAvailableCommand() && c.GroupID == "" && c.Name() != "version" {
			t.Errorf("%s is in no group of the help; add it to groupByTask", c.Name())
		}
	}
}

func TestTheHelpOfFlagsFitsTheScreen(t *testing.T) {
	var check func(*cobra.Command)
	check = func(c *cobra.Command) {
		_, flags, _ := strings.Cut(c.UsageString(), "Flags:\n")
		for line := range strings.Lines(flags) {
			if len(line) > cli.TextWidth+len("\n") {
				t.Errorf("%s has the line %q", c.CommandPath(), line)
			}
		}
		for _, below := range c.Commands() {
			check(below)
		}
	}
	check(program().NewRoot(cli.Streams{}))
}
