//go:build long

package fleetsim

import "testing"

// TestMoreHistories goes on where TestHistories ends, up to the 24th seed. TestManyHistories plays 2,000.
func TestMoreHistories(t *testing.T) { play(t, *seedFlag+histories, 24-histories) }

// TestMoreGPUHistories plays enough histories for every kind of event to occur.
func TestMoreGPUHistories(t *testing.T) { playGPUHistories(t, 25) }
