//go:build nightly

package histories

import "testing"

func TestManyRandomRunHistories(t *testing.T) { playRunHistories(t, 1000+*firstHistory, 60) }
