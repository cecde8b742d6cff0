package registry

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestASweepWithSeveralJobsOnSeveralDrivers(t *testing.T) {
	l := newLog(t)
	cmd := sweep("new", 64, 128, 256)
	var cells []proto.Cell
	for _, cell := range cmd.AddSweep.Cells {
		for _, layers := range []string{"12", "2", "6"} {
			for _, driver := range []string{"580.1", "590.1"} {
				cell.Workload = proto.Workload{Name: "job",
					Params: map[string]string{"layers": layers}}.WithCommand(driver)
				cell.Driver = driver
				cells = append(cells, cell)
			}
		}
	}
	cmd.AddSweep.Cells = cells
	l.apply(cmd)
	view := l.View()
	s := view.Sweeps["new"]
	gpu := cells[0].GPU
	if got := view.StacksOf(s); !slices.Equal(got, []StackCells{{gpu, "580.1", 9}, {gpu, "590.1", 9}}) {
		t.Errorf("stacks: %v", got)
	}
	var got []string
	for _, w := range view.VersionsOn(s, proto.Stack{GPU: gpu, Driver: "590.1"}) {
		got = append(got, proto.EnvString(w.Params))
	}
	want := []string{"command=590.1 layers=2", "command=590.1 layers=6", "command=590.1 layers=12"}
	if !slices.Equal(got, want) || len(view.JobsOf(s)) != 3 {
		t.Errorf("versions %q, jobs %v", got, view.JobsOf(s))
	}
}
