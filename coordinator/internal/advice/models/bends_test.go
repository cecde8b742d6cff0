package models_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/test/viewtest"
	"github.com/oomfleet/oomfleet/proto"
)

// sweepLengths returns a fleet with these boundaries at the lengths 100, 200 and so on. Its tensors are 100 MiB less.
func sweepLengths(boundaries ...int) (fleet advicetest.Fleet) {
	for i, boundary := range boundaries {
		fleet.Cells = append(fleet.Cells, viewtest.Measured(100*(i+1), boundary))
	}
	return fleet
}

// These rules are in doc.go.
func TestWhatASizeGetsBetweenRunsThatBend(t *testing.T) {
	batchSteps := advicetest.Swept(
		viewtest.Measured(100, 2000).AtBatch(2),
		viewtest.Measured(100, 4000).AtBatch(4),
		viewtest.Measured(100, 4000).AtBatch(8),
	)
	// Round lengths need more, and the longest one most of all.
	upAndDown := advicetest.Swept(
		viewtest.Measured(100, 1000),
		viewtest.Measured(200, 2100),
		viewtest.Measured(201, 2010),
		viewtest.Measured(300, 3100),
		viewtest.Measured(301, 3010),
		viewtest.Measured(399, 3990),
		viewtest.Measured(400, 5100),
	)
	// From some number of tokens on, the job needs less.
	fallsByTokens := advicetest.Swept(
		viewtest.Measured(100, 1000).AtBatch(2),
		viewtest.Measured(200, 3000).AtBatch(2),
		viewtest.Measured(300, 1200).AtBatch(2),
		viewtest.Measured(200, 1400).AtBatch(4),
	)
	for _, row := range []struct {
		name          string
		fleet         advicetest.Fleet
		length, batch int
		// want is 0 if the size may be interpolated.
		want int
	}{
		{"a line", sweepLengths(1000, 2000, 3000), 150, 1, 0},
		{"a curve below the line", sweepLengths(1000, 4000, 9000), 150, 1, 0},
		{"less than 2 % above it", sweepLengths(1000, 2030, 3000), 150, 1, 0},
		{"less than 16 MiB above it", sweepLengths(200, 314, 400), 150, 1, 0},
		{"more than both", sweepLengths(1000, 2060, 3000), 150, 1, 2060},
		{"steps in the length", sweepLengths(1000, 2000, 2000, 3000), 301, 1, 3000},
		{"steps in the batch size", batchSteps, 100, 3, 4000},
		// The last run had 1,600 MiB of tensors, and 250 is 1.25 times its length.
		{"before a fall", sweepLengths(500, 1700, 1000, 1500), 250, 1, 2500},
		{"below a larger batch that has fallen", fallsByTokens, 190, 2, 3000},
		{"between two high runs", upAndDown, 360, 1, 4242},
	} {
		q := row.fleet.Ask(t, proto.QuotaAllocator, row.length, row.batch)
		if got := q.Models.BoundForEstimate(q.Size).Boundary; got != viewtest.MiB(row.want) {
			t.Errorf("%s: %s, want %d MiB", row.name, got, row.want)
		}
	}
}
