package formulaset

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// rowOf returns a reserve with a constant and the factors of B*L and B*L^2, in MiB.
func rowOf(lengths, batches proto.Range, factors ...float64) proto.Coefficients {
	c := proto.Coefficients{Target: proto.TargetReserve, Domain: proto.Domain{SeqLen: lengths, Batch: batches}}
	c.Checked = &proto.Checked{Verdict: proto.CheckPassed, Runs: 4, RunsInDomain: 1}
	for i, factor := range factors {
		c.Terms = append(c.Terms,
			proto.Term{Name: []string{"fixed", "BL", "BL2"}[i], Value: factor * float64(proto.MiB)})
	}
	return c
}

// nearlyOneLine is the formula of a job that embeds texts.
func nearlyOneLine() Set {
	return Set{
		rowOf(proto.Range{128, 142}, proto.Range{32, 128}, 931, 0.03468, 0.0000007663),
		rowOf(proto.Range{143, 240}, proto.Range{32, 57}, 933, 0.03433),
		rowOf(proto.Range{241, 256}, proto.Range{32, 128}, 924, 0.03514),
		rowOf(proto.Range{143, 240}, proto.Range{58, 128}, 930, 0.0349),
	}
}

// sumRowsAt adds up the rows that cover a size, so that a size with two rows, or none, gets a wrong amount.
func sumRowsAt(rows []Row, length, batch int) (sum proto.Bytes) {
	for _, r := range rows {
		if r.Domain.Contains(length, batch) {
			sum += r.Bytes(length, batch)
		}
	}
	return sum
}

// wantRows checks the merged rows against the set at every size.
func wantRows(t *testing.T, set Set, count int) []Row {
	t.Helper()
	rows := set.Breakdown().MergeRows()
	if len(rows) != count {
		t.Fatalf("got %d rows, want %d", len(rows), count)
	}

	for _, c := range set {
		for length := c.Domain.SeqLen[0]; length <= c.Domain.SeqLen[1]; length++ {
			for batch := c.Domain.Batch[0]; batch <= c.Domain.Batch[1]; batch++ {
				got := sumRowsAt(rows, length, batch)
				if want := c.Bytes(length, batch); got < want || got > want+want/100 {
					t.Fatalf("at %d x %d the rows give %s for %s", length, batch, got, want)
				}
			}
		}
	}
	return rows
}

func TestRowsComeInTheOrderOfTheirLengths(t *testing.T) {
	rows := nearlyOneLine().Breakdown().Rows
	if rows[1].Domain.Batch[0] != 32 || rows[2].Domain.Batch[0] != 58 || rows[3].Domain.SeqLen[0] != 241 {
		t.Errorf("got %v", rows)
	}
}

func TestRowsThatAreNearlyOneLineAreMerged(t *testing.T) {
	if row := wantRows(t, nearlyOneLine(), 1)[0]; row.Checked.RunsInDomain != 4 {
		t.Errorf("%s has %d test runs, want those of all four", row.Sum(), row.Checked.RunsInDomain)
	}
}

func TestRowsStayApart(t *testing.T) {
	for name, change := range map[string]func(*proto.Coefficients){
		"at a jump":          func(c *proto.Coefficients) { c.Terms[0].Value += float64(60 * proto.MiB) },
		"at a hole":          func(c *proto.Coefficients) { c.Domain.SeqLen[0]++ },
		"with another trust": func(c *proto.Coefficients) { c.Checked.Verdict = proto.CheckUntested },
	} {
		t.Run(name, func(t *testing.T) {
			set := nearlyOneLine()
			change(&set[2])
			wantRows(t, set, 2)
		})
	}
}
