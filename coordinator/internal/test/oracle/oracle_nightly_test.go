//go:build nightly && long

package oracle

import (
	"fmt"
	"testing"
)

// TestOracleWithTheSameHistoriesEachNight goes on where the long tests end. Its seeds are fixed, so only a change to
// the code can make it fail.
func TestOracleWithTheSameHistoriesEachNight(t *testing.T) {
	first := *firstHistory + quickOracleHistories + longOracleHistories
	t.Run("usual", func(t *testing.T) { playOracle(t, first, 46) })
	t.Run("short", func(t *testing.T) { playScripts(t, drawShortScript, first, 16) })
}

// TestOracleWithSeedsThatOnceFailed covers the rules that no shorter history shows.
func TestOracleWithSeedsThatOnceFailed(t *testing.T) {
	for _, seed := range []uint64{
		75, 106, 114, 147, 154, 242, 263, 293, 354, 397, 476, 485, 488, 498, 542, 556, 581, 610, 653, 666, 683, 762,
		780, 858, 870, 897, 933, 957, 965, 991, 1004, 1005, 1043, 1066, 1124, 1142, 1144, 1167, 1217, 1373, 1399, 1508,
		1537, 1613, 1617, 1640, 1685, 1736, 1762, 1832, 1882, 1973, 2039, 2141, 2201, 2250, 2300, 2390,
		3017, 4023, 7094, 7095, 813039, 900157, 900187, 900193, 910019, 20270191,
		20270154, 20270184, 20270225, 20270276, 20270303, 20270449, 20270600,
		31000051, 31000072, 31000139, 31000146, 31000184, 34000047, 42000102, 42000126,
		71000098, 71000101, 71000163, 71000410, 75000129, 77000043, 79000005, 85000178, 87000020, 91000086,
		97000053, 112000169, 112000259, 112000263, 114000343, 114000351, 119000389, 1799583588,
	} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playOracle(t, seed, 1) })
	}
}

func TestOracleWithShortHistoriesThatOnceFailed(t *testing.T) {
	for _, seed := range []uint64{
		27, 34, 35, 39, 152, 4018, 4216,
		72000027, 72000104, 72000157, 72000265, 72000279, 72000398, 74000053, 74000153, 74000251, 76000027, 78000084,
		81000227, 88000035, 92000191, 92000210, 94000071, 98000026, 100000073, 100000199,
		102000081, 102000112, 20270150, 20270308, 109000355, 109000369, 109000482, 111000178, 111000368,
		113000374, 115000372, 115000375, 117000041, 2100063,
	} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { playScripts(t, drawShortScript, seed, 1) })
	}
}
