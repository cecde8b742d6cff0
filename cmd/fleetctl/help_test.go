package main

import (
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
)

func TestHelpGroupsEveryCommand(t *testing.T) {
	for _, c := range program().NewRoot(cli.Streams{}).Commands() {
		if c.IsAvailableCommand() && c.GroupID == "" && c.Name() != "version" {
			t.Errorf("%s is in no group of the help; add it to groupByTask", c.Name())
		}
	}
}
