//go:build long

package oracle

import "testing"

// TestOracleWithMoreHistories goes on where TestOracle ends.
func TestOracleWithMoreHistories(t *testing.T) {
	playOracle(t, *firstHistory+quickOracleHistories, 50)
}
