package plan

import (
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestRunsLeftIncludeTheCheckRuns(t *testing.T) {
	for name, c := range map[string]struct {
		lengths             []int
		limit, earlierLimit int
		want                int
	}{
		"as planned":            {[]int{100, 200, 300, 400}, 24, 0, 4},
		"up to the limit":       {[]int{100, 200, 300, 400}, 2, 0, 2},
		"none are allowed":      {[]int{100, 200, 300, 400}, 0, 0, 0},
		"one size is left":      {[]int{100, 101, 102, 104}, 24, 0, 1},
		"an earlier sweep pays": {[]int{100, 200, 300, 400}, 24, 24, 0},
	} {
		earlier := &registry.Sweep{ID: "earlier", Search: proto.Search{Checks: c.earlierLimit}}
		sweep := &registry.Sweep{ID: "s", Search: proto.Search{Checks: c.limit}}
		sweep.Index = 1
		view := registry.View{Sweeps: map[proto.MatrixID]*registry.Sweep{"earlier": earlier, "s": sweep}}
		for _, length := range c.lengths {
			cell := proto.Cell{Workload: proto.Workload{Name: "my:job"}, SeqLen: length, Batch: 1}
			view.Records = view.Records.With(&registry.Record{Key: registry.Key{Cell: cell.ID()}, Cell: cell,
				Sweeps: []proto.MatrixID{"earlier", "s"}})
			sweep.Cells = append(sweep.Cells, cell.ID())
		}
		ownRuns := runsPerCertifiedCell * len(c.lengths)
		if got := CountRuns(new(registry.Tally), view, sweep, time.Time{}).Left - ownRuns; got != c.want {
			t.Errorf("%s: %d check runs are announced, want %d", name, got, c.want)
		}
	}
}

func TestAnnouncedCheckRunsGoUpToTheLimitOfAnEarlierSweep(t *testing.T) {
	for earlierJob, want := range map[string]int{"my:job": 4, "another:job": 2} {
		view := registry.View{Sweeps: map[proto.MatrixID]*registry.Sweep{}}
		submit := func(id proto.MatrixID, job string, limit int, lengths ...int) *registry.Sweep {
			sweep := &registry.Sweep{ID: id, Search: proto.Search{Checks: limit}}
			sweep.Index = uint64(len(view.Sweeps))
			view.Sweeps[id] = sweep
			for _, length := range lengths {
				cell := proto.Cell{Workload: proto.Workload{Name: job}, SeqLen: length, Batch: 1}
				view.Records = view.Records.With(&registry.Record{Key: registry.Key{Cell: cell.ID()}, Cell: cell,
					Sweeps: []proto.MatrixID{id}})
				sweep.Cells = append(sweep.Cells, cell.ID())
			}
			return sweep
		}
		submit("earlier", earlierJob, 24, 50, 60)
		sweep := submit("later", "my:job", 2, 100, 200, 300, 400)
		ownRuns := runsPerCertifiedCell * len(sweep.Cells)
		if got := CountRuns(new(registry.Tally), view, sweep, time.Time{}).Left - ownRuns; got != want {
			t.Errorf("after a sweep of %s, %d check runs are announced, want %d", earlierJob, got, want)
		}
	}
}
