//go:build nightly && long

package devfleet

import "testing"

func TestRestoreIntoManyStartingFleets(t *testing.T) { restoreIntoStartingFleets(t, 20) }
