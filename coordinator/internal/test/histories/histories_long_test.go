//go:build long

package histories

import "testing"

// TestMoreRandomHistories goes on where TestRandomHistories ends.
func TestMoreRandomHistories(t *testing.T) { playHistories(t, *firstHistory+*historyCount, 1) }
