// Package memq exists only for released names. Start reading at internal/test/memq.
//
// Deprecated: It remains for existing tests only, and gets no new names.
package memq

import (
	"time"

	"github.com/oomfleet/oomfleet/internal/test/memq"
)

// These types are those of internal/test/memq.
type (
	Clock  = memq.Clock
	Config = memq.Config
	Manual = memq.Manual
	Queue  = memq.Queue
)

// NewManual returns a clock that moves only when told to.
func NewManual(start time.Time) *Manual { return memq.NewManual(start) }

// New returns an in-memory queue.
func New(cfg Config) (*Queue, error) { return memq.New(cfg) }
