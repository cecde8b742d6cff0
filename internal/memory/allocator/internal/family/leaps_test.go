package family

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// recordWorkspaces returns the recordings of a job with an input and two outputs. Each output is followed by a block
// that is freed at once, unless its size is 0. That of the second follows the length.
func recordWorkspaces(first map[int]int64) (recordings []Recording) {
	for _, length := range []int{100, 150, 200, 250, 300} {
		r := Recording{SeqLen: length, Batch: 1}
		allocate := func(size int64) Event {
			e := Event{Action: caching.Alloc, Addr: uint64(len(r.Events)+1) << 40, Size: size}
			r.Events = append(r.Events, e)
			return e
		}
		allocate(int64(length) << 20)
		for _, size := range []int64{first[length] << 20, int64(length) << 18} {
			allocate(int64(length) << 19)
			if size == 0 {
				continue
			}
			workspace := allocate(size)
			for _, workspace.Action = range []caching.Action{caching.FreeRequested, caching.FreeCompleted} {
				r.Events = append(r.Events, workspace)
			}
		}
		recordings = append(recordings, r)
	}
	return recordings
}

func TestOnlyWorkspacesThatLeapAreRemoved(t *testing.T) {
	for name, c := range map[string]struct {
		mebibytes map[int]int64
		leaps     bool
	}{
		"one that follows the length": {map[int]int64{100: 100, 150: 150, 200: 200, 250: 250, 300: 300}, false},
		"one that levels off":         {map[int]int64{100: 100, 150: 130, 200: 135, 250: 130, 300: 135}, false},
		"one that appears":            {map[int]int64{250: 250, 300: 300}, false},
		"one that falls":              {map[int]int64{100: 100, 150: 150, 200: 10, 250: 250, 300: 300}, true},
		"one that is missing once":    {map[int]int64{100: 100, 150: 150, 250: 250, 300: 300}, true},
		"one that soars at the end":   {map[int]int64{100: 100, 150: 150, 200: 200, 250: 250, 300: 1200}, true},
	} {
		want := recordWorkspaces(c.mebibytes)
		rest, leaps := RemoveLeaps(want)
		if c.leaps {
			want = recordWorkspaces(nil)
		}
		haveSameSizes := func(a, b Recording) bool {
			return slices.EqualFunc(a.Events, b.Events, func(x, y Event) bool { return x.Size == y.Size })
		}
		if leaps.IsZero() == c.leaps || !slices.EqualFunc(rest, want, haveSameSizes) {
			t.Errorf("%s: got %+v and %v", name, leaps, rest)
		}
	}
}

func TestLeapsSayWhetherTheSmallPoolGrows(t *testing.T) {
	const weights = 768 << 10
	for gradients, want := range map[int64]bool{4 << 10: false, weights: true, 8 << 20: false} {
		recordings := recordWorkspaces(map[int]int64{100: 800, 150: 150, 200: 200, 250: 250, 300: 300})
		for i, r := range recordings {
			first := Event{Action: caching.Alloc, Addr: 1 << 30, Size: weights}
			last := Event{Action: caching.Alloc, Addr: 2 << 30, Size: gradients}
			recordings[i].Events = slices.Concat([]Event{first}, r.Events, []Event{last})
		}
		if _, leaps := RemoveLeaps(recordings); leaps.IsZero() || leaps.GrowsSmallPool != want {
			t.Errorf("with gradients of %d bytes: got %+v", gradients, leaps)
		}
	}
}

func TestLeapsAreStoredSoThatOlderBuildsRefuseTheModel(t *testing.T) {
	rest, leaps := RemoveLeaps(recordWorkspaces(map[int]int64{100: 800, 150: 150, 200: 200, 250: 250, 300: 300}))
	if want := (Leaps{Workspace: 4, Tensor: 0.5}); leaps != want {
		t.Fatalf("got %+v, want %+v", leaps, want)
	}
	built, err := BuildFamily(rest)
	if err != nil {
		t.Fatal(err)
	}
	built = built.WithLeaps(leaps)
	text, err := json.Marshal(built)
	if err != nil {
		t.Fatal(err)
	}
	stored := new(Family)
	if err := json.Unmarshal(text, stored); err != nil || stored.Leaps() != leaps {
		t.Errorf("read %+v: %v", stored.Leaps(), err)
	}
	if version := built.document().Version; version <= jumpsVersion {
		t.Errorf("it has version %d", version)
	}
}
