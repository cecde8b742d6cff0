package registry

import "testing"

func TestSuspicionOfSeveralProcessesNeedsVersion10(t *testing.T) {
	several := Suspicion{ID: "a", Kind: SuspectSeveralProcesses}
	full := Suspicion{ID: "b", Kind: SuspectFullCard}
	cmd := Command{UpdateSuspicions: &UpdateSuspicions{Put: []Suspicion{several, full}}}
	trimmed := cmd.TrimFor(map[string]Member{"old": {ID: "old", CommandVersion: version9}})
	if put := trimmed.UpdateSuspicions.Put; len(put) != 1 || put[0].ID != full.ID {
		t.Errorf("version 9 would get %+v, want only %+v", put, full)
	}
	if !cmd.needsVersion10() || trimmed.needsVersion10() {
		t.Errorf("needs version 10: got %t whole and %t trimmed, want true and false",
			cmd.needsVersion10(), trimmed.needsVersion10())
	}
	if view := (View{Suspicions: map[SuspicionID]*Suspicion{"a": &several}}); !view.hasVersion10Fields() {
		t.Error("a snapshot with that suspicion got an older version, want 10")
	}
}
