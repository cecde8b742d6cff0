// Package quotatest exists only for released names. Start reading at internal/test/quotatest.
//
// Deprecated: It remains for existing tests only, and gets no new names.
package quotatest

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

// The GPU and drivers of the sample registry.
const (
	GPU       = quotatest.GPU
	Driver    = quotatest.Driver
	Synthetic = quotatest.Synthetic
	Offset    = quotatest.Offset
)

// These types are those of internal/test/quotatest.
type (
	World = quotatest.World
)

// Cell returns a cell of the sample registry.
func Cell(seqLen, batch, chunk int) proto.Cell { return quotatest.Cell(seqLen, batch, chunk) }

// New builds a sample registry from the recordings in a folder.
func New(t testing.TB, folder string) *World { return quotatest.New(t, folder) }
