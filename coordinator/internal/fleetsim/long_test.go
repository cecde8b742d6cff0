//go:build long

package fleetsim

import "testing"

// TestMoreGPUHistories plays enough histories for every kind of event to occur.
func TestMoreGPUHistories(t *testing.T) { playGPUHistories(t, 25) }
