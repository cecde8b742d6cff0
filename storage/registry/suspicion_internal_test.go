package registry

import "testing"

func TestSuspicionOfSeveralProcessesNeedsVersion10(t *testing.T) {
	several := Suspicion{ID: "a", Kind: SuspectSeveralProcesses}
	full := Suspicion{ID: "b", Kind: SuspectFullCard}
	cmd := Command{UpdateSuspicions: &UpdateSuspicions{Put: []Suspicion{several, full}}}
	trimmed := cmd.TrimFor(map[string]Member{"old": {ID: "old", CommandVersion: 9}})
	if put := trimmed.UpdateSuspicions.Put; len(put) != 1 || put[0].ID != full.ID {
		t.Errorf("version 9 would get %+v, want only %+v", put, full)
	}
	if cmd.Needs() != 10 || trimmed.Needs() != 8 {
		t.Errorf("it needs version %d whole and %d trimmed, want 10 and 8", cmd.Needs(), trimmed.Needs())
	}
	if view := (View{Suspicions: map[SuspicionID]*Suspicion{"a": &several}}); view.snapshotVersion() != 10 {
		t.Error("a snapshot with that suspicion got an older version, want 10")
	}
}
