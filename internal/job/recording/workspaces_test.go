package recording

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestAGuessedWorkspaceCountsWhenItIsUsed(t *testing.T) {
	const mib, guessed = proto.MiB, 30 * proto.MiB
	for _, c := range []struct {
		name        string
		held        proto.Bytes
		sizes       []int64
		least, most proto.Bytes
	}{
		{"on an empty card", 2 * mib, []int64{int64(guessed)}, 1000 * mib, 1020 * mib},
		{"near the peak", 940 * mib, []int64{int64(guessed)}, 1068 * mib, 1068 * mib},
		{"at an unknown moment", 2 * mib, []int64{int64(guessed), 0}, 1128 * mib, 1128 * mib},
		{"in an older recording", 2 * mib, nil, 1128 * mib, 1128 * mib},
	} {
		var j job
		held := j.alloc(c.held)
		j.free(j.alloc(guessed))
		j.free(held)
		j.alloc(1000 * mib)
		rec, _ := j.record(t, "", allocator.Limit{})
		rec.Meta.DeviceTotal = 8 * proto.GiB
		guess := []string{"cuSOLVER"}
		effects := GuessEffects{SafeGuesses: guess, SmallWorkspaces: 128 * mib}
		hints := Hints{Virtual: true, Guessed: guess, GuessEffects: effects, WorkspaceSizes: c.sizes}
		hints.OnlySmallWorkspaces = true
		SetHints(&rec.Meta, hints)
		need := analyze(t, rec).Evidence.Need()
		if need < c.least || need > c.most {
			t.Errorf("%s: the job needs %s, want %s to %s", c.name, need, c.least, c.most)
		}
	}
}
