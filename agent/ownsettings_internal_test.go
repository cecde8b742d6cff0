package agent

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestOwnSettingsAreThoseThatDifferFromTheCells(t *testing.T) {
	const expandable, split = "expandable_segments:True", "max_split_size_mb:64"
	const both = split + "," + expandable
	for name, c := range map[string]struct{ asked, reported, isExpandable, want string }{
		"none":                       {},
		"those of the cell":          {asked: split, reported: split},
		"the defaults, spelt out":    {reported: "expandable_segments:False", want: "expandable_segments:False"},
		"set by the job":             {reported: split, want: split},
		"added by the job":           {asked: split, reported: both, want: both},
		"switched on in another way": {isExpandable: "true", want: expandable},
		"not supported":              {reported: expandable, isExpandable: "false"},
	} {
		cell := proto.Cell{}.WithOwnSettings(c.asked)
		reported := map[string]string{allocator.EnvConf: c.reported, "expandable_segments": c.isExpandable}
		if got := findOwnSettings(cell, "2.11.0", reported); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
