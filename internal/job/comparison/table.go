package comparison

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// Table is a comparison as text, with a row for each of its settings in their order.
type Table struct {
	Header []string
	Rows   [][]string
	// Note says how to read the changes.
	Note string
}

// Tabulate writes out a comparison. It leaves out the columns that nothing was measured for.
func Tabulate(c proto.SettingsComparison) Table {
	t := Table{Header: []string{"Settings", "Boundary", "Peak without a cap"},
		Note: "Changes are against the baseline at the same size and driver. Percentages compare the sums."}
	differsOutside := func(s proto.ComparedSettings) bool { return extraOutside(s.Outside) != 0 }
	showOutside := slices.ContainsFunc(c.Settings, differsOutside)
	if showOutside {
		t.Header = append(t.Header, "Outside PyTorch")
	}
	showTime := slices.ContainsFunc(c.Settings, func(s proto.ComparedSettings) bool { return s.Time.Cells > 0 })
	if showTime {
		t.Header = append(t.Header, "Time")
	} else {
		t.Note += " No real runs measured the time."
	}
	for i, s := range c.Settings {
		row := []string{s.Name, describeMemory(s.Boundary), describeMemory(s.Peak)}
		if showOutside {
			row = append(row, describeRange(s.Outside))
		}
		if showTime {
			row = append(row, describeTime(s.Time))
		}
		if i == 0 {
			row = append(row[:1], slices.Repeat([]string{"baseline"}, len(row)-1)...)
		}
		if s.Failed > 0 {
			row[1] += fmt.Sprintf(", %s failed", lists.Counted(s.Failed, "cell"))
		}
		if s.FillsCard {
			row[2] += ", fills the card"
		}
		t.Rows = append(t.Rows, row)
	}
	return t
}

const notMeasured = "not measured"

func describeMemory(change proto.MemoryChange) string {
	if change.Lowest == 0 && change.Highest == 0 {
		return describeRange(change)
	}
	return fmt.Sprintf("%s (%+.1f %%)", describeRange(change), change.Percent)
}

func describeRange(change proto.MemoryChange) string {
	lowest := signedMiB(change.Lowest)
	highest := signedMiB(change.Highest)
	switch {
	case change.Cells == 0:
		return notMeasured
	case lowest != highest:
		return lowest + " to " + highest + " MiB"
	case lowest == "0":
		return "same"
	}
	return lowest + " MiB"
}

func signedMiB(b proto.Bytes) string {
	text := fmt.Sprintf("%+.0f", float64(b)/float64(proto.MiB))
	if strings.Trim(text, "+-") == "0" {
		return "0"
	}
	return text
}

func describeTime(change proto.TimeChange) string {
	switch {
	case change.Cells == 0:
		return notMeasured
	case change.Capped:
		return fmt.Sprintf("%+.0f %% at the boundary", change.Percent)
	}
	return fmt.Sprintf("%+.0f %% without a cap", change.Percent)
}
