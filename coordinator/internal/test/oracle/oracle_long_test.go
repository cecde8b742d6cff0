//go:build long

package oracle

import "testing"

// TestOracleWithMoreHistories goes on where TestOracle ends.
func TestOracleWithMoreHistories(t *testing.T) {
	playOracle(t, *firstHistory+quickOracleHistories, 50)
}

// TestOracleWithMoreShortHistories goes on where TestOracleWithShortHistories ends.
func TestOracleWithMoreShortHistories(t *testing.T) {
	playScripts(t, drawShortScript, *firstHistory+quickOracleHistories, 20)
}

// TestOracleWithMoreNeighbours goes on where TestOracleWithNeighbours ends.
func TestOracleWithMoreNeighbours(t *testing.T) {
	playScripts(t, drawNeighbourScript, *firstHistory+1, 5)
}
