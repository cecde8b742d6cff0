package forking

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

func TestParsePython(t *testing.T) {
	for command, want := range map[string]string{
		"python train.py -m 3":                      "{python [] [train.py] [-m 3]}",
		"/env/bin/python3.12 -uB -W ignore train":   "{/env/bin/python3.12 [-uB -W ignore] [train] []}",
		"python -Xutf8 -m tools.train 3":            "{python [-Xutf8] [-m tools.train] [3]}",
		"python -m torch.distributed.run train.py":  "",
		"python -I train.py":                        "",
		"python -u":                                 "",
		"torchrun train.py":                         "",
		"sh -c python":                              "",
		"/opt/python-tools/launch_python3 train.py": "",
	} {
		python, isPlain := ParsePython(strings.Fields(command))
		if isPlain != (want != "") || (isPlain && fmt.Sprint(python) != want) {
			t.Errorf("%s: %v, %t", command, python, isPlain)
		}
	}
}

func TestAPlanLeavesOutThePackageThatIsTheJob(t *testing.T) {
	python, _ := ParsePython([]string{"python", "-m", "tool.train"})
	plan, _ := newPlan(python, []Load{
		{File: "tool/__init__.py", Module: "tool"},
		{File: "torch/__init__.py", Module: "torch"},
		{File: "torch/__init__.py", Module: "torch", Variable: "BY_AN_IMPORT", IsInForce: true},
		{File: "tool/train.py", Module: "tool.train", Variable: "FOR_A_MOMENT"},
		{File: "numpy/__init__.py", Module: "numpy"},
		{File: "tool/train.py", Module: "tool.train", Variable: "BY_THE_JOB", IsInForce: true},
		{File: "scipy/__init__.py", Module: "scipy"},
	})
	if got := fmt.Sprint(plan.Files); got != "[torch/__init__.py numpy/__init__.py]" {
		t.Error(got)
	}
}

func taskAt(kind proto.TaskKind, length, batch int) proto.Task {
	return proto.Task{Kind: kind, Cell: proto.Cell{SeqLen: length, Batch: batch}}
}

func TestOnlySizesBetweenTwoFreshRunsHaveEnds(t *testing.T) {
	loads := []Load{{File: "torch/__init__.py", Module: "torch"}}
	passed := Run{Evidence: proto.Evidence{Phase: "done"}, Loads: loads}
	failed := Run{Evidence: proto.Evidence{Exception: "KeyError"}, Loads: loads}
	group := NewStart(Python{}).GroupOf(proto.Cell{})
	group.AddFresh(taskAt(proto.TaskRecord, 128, 8), passed, 0)
	group.AddFresh(taskAt(proto.TaskRecord, 256, 8), passed, 0)
	group.AddFresh(taskAt(proto.TaskRecord, 512, 32), passed, 0)
	group.AddFresh(taskAt(proto.TaskRecord, 1024, 64), failed, 0)
	group.AddFresh(taskAt(proto.TaskRecord, 2048, 64), Run{Evidence: passed.Evidence, Took: time.Hour, Loads: loads}, 0)
	for _, c := range []struct {
		task proto.Task
		want string
	}{
		{taskAt(proto.TaskRecord, 300, 20), "128x8 512x32 "},
		{taskAt(proto.TaskProbe, 128, 8), "128x8 512x32 "},
		{taskAt(proto.TaskRecord, 300, 4), ""},
		{taskAt(proto.TaskRecord, 128, 33), ""},
		{taskAt(proto.TaskRecord, 600, 32), ""},
	} {
		got := ""
		for _, end := range group.FindEnds(c.task) {
			got += fmt.Sprintf("%dx%d ", end.Task.Cell.SeqLen, end.Task.Cell.Batch)
		}
		if got != c.want {
			t.Errorf("%s at %d x %d: %q, want %q", c.task.Kind, c.task.Cell.SeqLen, c.task.Cell.Batch, got, c.want)
		}
	}
}

func TestTheMemoryOutsidePyTorchMustAgree(t *testing.T) {
	holding := func(process *proto.Bytes) Run {
		return Run{Evidence: proto.Evidence{Meters: proto.Meters{PeakReserved: new(proto.GiB), ProcessPeak: process}}}
	}
	fresh := holding(new(2 * proto.GiB))
	for process, differs := range map[*proto.Bytes]bool{
		new(2*proto.GiB + 10*proto.MiB): false, new(2*proto.GiB - 20*proto.MiB): true, nil: true,
	} {
		if got := FindDifference(fresh, holding(process), 16*proto.MiB); (got != "") != differs {
			t.Errorf("%v: %q", process, got)
		}
	}
}

func TestOnlyARunThatIsLongOnAnIdleMachineIsNotForked(t *testing.T) {
	for name, c := range map[string]struct {
		took, processorTime time.Duration
		isForked            bool
	}{
		"on a busy machine":      {5 * time.Minute, 20 * time.Second, true},
		"with many threads":      {20 * time.Second, 5 * time.Minute, true},
		"long":                   {5 * time.Minute, 4 * time.Minute, false},
		"without processor time": {5 * time.Minute, 0, false},
	} {
		run := Run{Evidence: proto.Evidence{Phase: "done"}, Took: c.took, ProcessorTime: c.processorTime}
		run.Loads = []Load{{File: "torch/__init__.py", Module: "torch"}}
		why := NewStart(Python{}).GroupOf(proto.Cell{}).AddFresh(taskAt(proto.TaskRecord, 128, 8), run, 0)
		if (why == "") != c.isForked {
			t.Errorf("%s: it runs fresh because %q", name, why)
		}
	}
}

// Otherwise the fork that repeats one precision's run would pass for the recording of another.
func TestCellsWithOtherParametersShareNoComparison(t *testing.T) {
	start := NewStart(Python{})
	groupOf := func(params map[string]string) *Group {
		return start.GroupOf(proto.Cell{Workload: proto.Workload{Name: "encode", Params: params}})
	}
	half := groupOf(map[string]string{"precision": "bfloat16"})
	if groupOf(map[string]string{"precision": "float32"}) == half {
		t.Error("two precisions are in one group")
	}
	if groupOf(map[string]string{"precision": "bfloat16", proto.ParamJobVersion: "2"}) != half {
		t.Error("the version that the fleet has given a job makes another group")
	}
}
