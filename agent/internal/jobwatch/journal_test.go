package jobwatch

import (
	"fmt"
	"testing"
)

func TestAJournalCoversExactlyWhatChangesAfterItBegins(t *testing.T) {
	h := newHost(t, nil)
	work := t.TempDir()
	for round := range 20 {
		before := fmt.Sprint("before", round)
		after := fmt.Sprint("after", round)
		h.write(tree{before: ""})
		journal, err := NewJournal(work, "run")
		h.must(err)
		h.write(tree{after: ""})
		for name, want := range map[string]bool{before: false, after: true} {
			if got := journal.covers(stampOf(h.path(name)).changed); got != want {
				t.Fatalf("the journal covers %s: %v, want %v", name, got, want)
			}
		}
	}
}
