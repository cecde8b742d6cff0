package lists_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/internal/lists"
)

func TestGroupsKeepTheirOrderAndValuesAreSorted(t *testing.T) {
	words, length := []string{"ccc", "a", "ddd", "bb", "e"}, func(word string) int { return len(word) }
	if got := fmt.Sprint(lists.Group(words, length), lists.Distinct(words, length)); got != "[[ccc ddd] [a e] [bb]] [1 2 3]" {
		t.Error(got)
	}
}

func TestAddNewLeavesASharedListAlone(t *testing.T) {
	shared := []string{"a", "b"}
	if got := fmt.Sprint(lists.AddNew(shared[:1], "c", "", "a", "c"), shared); got != "[a c] [a b]" {
		t.Error(got)
	}
}
