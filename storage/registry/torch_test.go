package registry

import (
	"errors"
	"testing"
)

func TestCellsThatNameATorchNeedUpgradedCoordinators(t *testing.T) {
	l, plain, tied := newLog(t), sweep("old", 64), sweep("new", 64)
	tied.AddSweep.Cells[0].Torch = "2.15.0"
	members := map[string]Member{"a": {CommandVersion: NewestCommandVersion()}, "b": {CommandVersion: 2}}
	if _, err := Gate(plain, members); err != nil {
		t.Error(err)
	}
	if _, err := Gate(tied, members); !errors.Is(err, ErrOldMember) {
		t.Errorf("got %v, want ErrOldMember", err)
	}
	l.apply(plain)
	before := l.View().snapshotVersion()
	l.apply(tied)
	if after := l.View().snapshotVersion(); before != SnapshotVersion || after != 3 || l.View().Records.Len() != 2 {
		t.Errorf("snapshot version %d, then %d with %d records", before, after, l.View().Records.Len())
	}
}
