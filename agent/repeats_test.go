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
				seen.Evidence.Seconds = 10
				if len(f.ran()) == 1 {
					seen.Evidence.Runs = 2 // the prober's own comparison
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
			if e.CountRuns() != c.runs+1 || e.Seconds != float64(10*c.runs) {
				t.Errorf("%s: %d calls of the prober count as %d runs of %v s", name, c.runs, e.Runs, e.Seconds)
			}
			a.stop()
		})
	}
}

func TestARepeatThatTheProberHasMadeIsNotMadeAgain(t *testing.T) {
	for later, want := range map[proto.Bytes]struct{ calls, leftovers int }{
		2 * proto.GiB: {1, 0},
		3 * proto.GiB: {7, 1},
	} {
		inFleet(t, func(f *fleet) {
			f.card.run = func(_ context.Context, task proto.Task) (probe.Observation, error) {
				again := passed(task)
				again.Evidence.Meters.PeakAllocated = &later
				if len(f.ran()) > 1 {
					return again, nil
				}
				first := passed(task)
				first.Files.Left = []string{"out"}
				first.Repeat, first.Evidence.Runs = &again, 2
				first.Evidence.Fork = &proto.ForkComparison{Group: "group"}
				return first, nil
			}
			a := f.start(f.deps())
			task := f.task(1, proto.TaskRecord)
			task.Cell.Workload = proto.Workload{Name: "job"}.WithCommand("python job.py")
			task.CellID = task.Cell.ID()
			f.publish(task)
			e := f.report().Evidence
			if len(f.ran()) != want.calls || e.Runs != want.calls+1 || len(e.Habits.Leftovers) != want.leftovers {
				t.Errorf("%d calls of the prober count as %d runs, and give %+v", len(f.ran()), e.Runs, e.Habits)
			}
			if *e.Meters.PeakAllocated != later || e.Fork == nil {
				t.Errorf("the result has the peak %s and the comparison %v", e.Meters.PeakAllocated, e.Fork)
			}
			a.stop()
		})
	}
}

func TestAnEditDuringARecordingIsNotTakenForALeftover(t *testing.T) {
	const script = proto.Part("file job.py")
	for _, editedRun := range []int{1, 2} {
		inFleet(t, func(f *fleet) {
			f.card.run = func(_ context.Context, task proto.Task) (probe.Observation, error) {
				seen := passed(task)
				runs := len(f.ran())
				seen.Evidence.Manifest = &proto.Manifest{Parts: proto.Parts{script: "old"}}
				seen.Files.Found = map[string]bool{"job.py": true}
				if runs >= editedRun {
					seen.Evidence.Manifest.Parts[script] = "new"
				}
				if runs == 1 && editedRun == 1 {
					seen.Touched = []proto.Part{script}
					seen.Files.Left = []string{"job.py"}
				} else if runs == 1 {
					seen.Files.Left = []string{"logs"}
				} else {
					seen.Evidence.Meters.PeakAllocated = new(3 * proto.GiB)
				}
				return seen, nil
			}
			a := f.start(f.deps())
			task := f.task(1, proto.TaskRecord)
			task.Cell.Workload = proto.Workload{Name: "job"}.WithCommand("python job.py")
			task.CellID = task.Cell.ID()
			f.publish(task)
			if blamed := f.report().Evidence.Habits.Leftovers; len(blamed) > 0 || len(f.ran()) != 2 {
				t.Errorf("an edit in run %d costs %d runs, and %q are blamed", editedRun, len(f.ran()), blamed)
			}
			a.stop()
		})
	}
}
