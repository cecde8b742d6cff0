package lists_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

func TestGroupsKeepTheirOrderAndValuesAreSorted(t *testing.T) {
	words, length := []string{"ccc", "a", "ddd", "bb", "e"}, func(word string) int { return len(word) }
	if got := fmt.Sprint(lists.Group(words, length), lists.Distinct(words, length)); got != "[[ccc ddd] [a e] [bb]] [1 2 3]" {
		t.Error(got)
	}
}

// Documents leave out a list that is nil, and callers test for it.
func TestMapAndKeepGiveNilForNothing(t *testing.T) {
	words, isLong := []string{"ccc", "a", "bb"}, func(word string) bool { return len(word) > 1 }
	got := fmt.Sprint(lists.Map(words, isLong), lists.Keep(words, isLong), words)
	if got != "[true false true] [ccc bb] [ccc a bb]" {
		t.Error(got)
	}
	if lists.Map(words[:0], isLong) != nil || lists.Keep(words[1:2], isLong) != nil {
		t.Error("an empty result is not nil")
	}
}

func TestAddNewLeavesASharedListAlone(t *testing.T) {
	shared := []string{"a", "b"}
	if got := fmt.Sprint(lists.AddNew(shared[:1], "c", "", "a", "c"), shared); got != "[a c] [a b]" {
		t.Error(got)
	}
}

func TestCounted(t *testing.T) {
	for n, want := range []string{"0 cells", "1 cell", "2 cells"} {
		if got := lists.Counted(n, "cell"); got != want {
			t.Errorf("Counted(%d) = %q, want %q", n, got, want)
		}
	}
}
