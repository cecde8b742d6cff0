package remedy

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
)

func TestChangesAreTriedFastestFirst(t *testing.T) {
	many := answer.Lengths{10, 20}
	for i, c := range []struct {
		batch, chunk int
		lengths      answer.Lengths
		loop         answer.Loop
		want         string
	}{
		{1, 64, nil, answer.Loop{}, ""},
		{1, 128, nil, answer.Loop{}, "chunks of 64"},
		{8, 64, nil, answer.Loop{}, "batch 4, batch 2, batch 1"},
		{1, 0, many, answer.Loop{}, "an emptied cache, chunks of 128 and an emptied cache, chunks of 64 and an emptied cache, chunks of 128 and an emptied cache, chunks of 64 and an emptied cache"},
		{1, 64, many, answer.Loop{EmptyCache: true}, ""},
		{2, 64, many, answer.Loop{EmptyCache: true, KeepResults: 1}, "results kept on the CPU, batch 1, results kept on the CPU and batch 1"},
		{1, 64, many, answer.Loop{MaxTokens: 1024}, "512 tokens per batch, one input at a time"},
		{1, 64, many, answer.Loop{MaxTokens: 8192}, "4096 tokens per batch, 2048 tokens per batch, one input at a time"},
	} {
		j := answer.Job{Lengths: c.lengths, Loop: c.loop}
		j.Batch, j.ChunkSize, j.Torch = c.batch, c.chunk, "2.0" // which has no expandable segments
		single, combined := Finder{}.listRemedies(j, answer.Asked{})
		var names []string
		for _, changes := range append(single, combined...) {
			alt := describeChanges(changes)
			if names = append(names, alt.Change); strings.Contains(alt.Flags, "--empty-cache") != strings.Contains(alt.Python, "empty_cache()") {
				t.Errorf("%s has the flags %q and the code %q", alt.Change, alt.Flags, alt.Python)
			}
		}
		if got := strings.Join(names, ", "); got != c.want {
			t.Errorf("case %d: %s", i, got)
		}
	}
}

// fleetctl sends counts only for a job that batches by tokens or keeps several results.
func TestAChangedJobKeepsItsCountsOnlyIfFleetctlWouldSendThem(t *testing.T) {
	for _, c := range []struct {
		before, after answer.Loop
		kept          bool
	}{
		{answer.Loop{MaxTokens: 9}, answer.Loop{KeepResults: 1}, false}, {answer.Loop{KeepResults: 2}, answer.Loop{}, false},
		{answer.Loop{MaxTokens: 9}, answer.Loop{MaxTokens: 4}, true}, {answer.Loop{MaxTokens: 9}, answer.Loop{KeepResults: 2}, true},
		{answer.Loop{KeepResults: 1}, answer.Loop{}, true},
	} {
		c.before.Counts = map[int]int{10: 2}
		edit := func(j *answer.Job) { j.Loop.MaxTokens, j.Loop.KeepResults = c.after.MaxTokens, c.after.KeepResults }
		if kept := apply(answer.Job{Loop: c.before}, change{edit: edit}).Loop.Counts != nil; kept != c.kept {
			t.Errorf("%+v: kept is %v", c, kept)
		}
	}
}

func TestExpandableSegmentsMayBeTheOnlyCandidate(t *testing.T) {
	try := func(int, ...change) (answer.Alternative, error) {
		return answer.Alternative{Change: expandableSegments, Value: 120}, nil
	}
	if got := chooseRemedy([][]change{{{name: expandableSegments}}}, 111, try); len(got) != 1 || got[0].Value != 120 {
		t.Errorf("got %+v", got)
	}
}
