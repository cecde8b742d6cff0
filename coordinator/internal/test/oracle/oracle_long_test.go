//go:build long

package oracle

import "testing"

// longOracleHistories is how many usual and short histories the long tests add. The nightly ones go on from there.
const longOracleHistories = 4

// TestOracleWithMoreHistories goes on where TestOracle ends.
func TestOracleWithMoreHistories(t *testing.T) {
	playOracle(t, *firstHistory+quickOracleHistories, longOracleHistories)
}

// TestOracleWithMoreShortHistories goes on where TestOracleWithShortHistories ends.
func TestOracleWithMoreShortHistories(t *testing.T) {
	playScripts(t, drawShortScript, *firstHistory+quickOracleHistories, longOracleHistories)
}

// TestOracleWithMoreNeighbours goes on where TestOracleWithNeighbours ends.
func TestOracleWithMoreNeighbours(t *testing.T) {
	playScripts(t, drawNeighbourScript, *firstHistory+1, 5)
}
