// Package tracetest exists only for released names. Start reading at internal/test/tracetest.
//
// Deprecated: It remains for existing tests only, and gets no new names.
package tracetest

import (
	"testing"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/test/tracetest"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Run runs the conformance tests of a trace driver.
func Run(t *testing.T, open func(t *testing.T) trace.Driver) { tracetest.Run(t, open) }

// Sample returns a small trace.
func Sample(seed int) ([]allocator.Event, trace.Meta) { return tracetest.Sample(seed) }
