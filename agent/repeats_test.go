package agent_test

import (
	"context"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

func TestARecordingThatLeavesFilesIsRepeatedAndReportsItsHighestRun(t *testing.T) {
	for name, c := range map[string]struct {
		left      []string
		later     proto.Bytes
		runs      int
		leftovers []string
	}{
		"no file":        {nil, proto.GiB, 1, nil},
		"a result":       {[]string{"out"}, 2 * proto.GiB, 2, nil},
		"less to resume": {[]string{"out"}, proto.GiB, 8, []string{"out"}},
		"more to resume": {[]string{"out"}, 3 * proto.GiB, 8, []string{"out"}},
	} {
		inFleet(t, func(f *fleet) {
			f.card.run = func(_ context.Context, task proto.Task) (probe.Observation, error) {
				seen := passed(task)
				if len(f.ran()) == 1 {
					seen.Files.Left = c.left
				} else {
					seen.Evidence.Meters.PeakAllocated = &c.later
				}
				return seen, nil
			}
			a := f.start(f.deps())
			task := f.task(1, proto.TaskRecord)
			task.Cell.Workload = proto.Workload{Name: "job"}.WithCommand("python job.py")
			task.CellID = task.Cell.ID()
			f.publish(task)
			e := f.report().Evidence
			isHighest := *e.Meters.PeakAllocated == max(2*proto.GiB, c.later)
			if len(f.ran()) != c.runs || !slices.Equal(e.Habits.Leftovers, c.leftovers) || !isHighest {
				t.Errorf("%s: %d runs give %+v and %s", name, len(f.ran()), e.Habits, e.Meters.PeakAllocated)
			}
			a.stop()
		})
	}
}
