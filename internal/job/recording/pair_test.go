package recording

import (
	"strings"
	"testing"
)

func TestThePairThatFillsAnyCapIsNeverTheBest(t *testing.T) {
	pair := Comparison{Setting: expandable + ",max_split_size_mb:128", Saves: 400 << 20}
	alone := Comparison{Setting: expandable, Saves: 300 << 20}
	pair.Boundary.Boundary.Boundary, alone.Boundary.Boundary.Boundary = 600<<20, 700<<20
	if best := DescribeBest([]Comparison{pair, alone}); !strings.Contains(best, expandable+" saves") || pair.rank() < alone.rank() {
		t.Errorf("the best is %q", best)
	}
}
