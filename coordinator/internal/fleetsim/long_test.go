//go:build long

package fleetsim

import "testing"

// TestMoreHistories goes on where TestHistories ends, up to the 200th seed.
func TestMoreHistories(t *testing.T) { play(t, *seedFlag+histories, 200-histories) }

// TestMoreGPUHistories plays enough histories for every kind of event to occur.
func TestMoreGPUHistories(t *testing.T) { playGPUHistories(t, 25) }
