package proto_test

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAJobsFirstVersionKeepsItsCells(t *testing.T) {
	for _, w := range []proto.Workload{{Name: "own:job"}, {Name: "fold", Params: map[string]string{"command": "a"}}} {
		later := w.WithJobVersion("0123abcd")
		first := proto.Cell{Workload: w}.ID()
		back := proto.Cell{Workload: later.WithJobVersion("")}.ID()
		if (proto.Cell{Workload: later}).ID() == first || back != first {
			t.Errorf("the cells of %v are not kept apart by version alone", w)
		}
		isOneJob := later.JobID(proto.OriginMeasured) == w.JobID(proto.OriginMeasured)
		if !isOneJob || !later.WithoutVersion().Equal(proto.Workload{Name: w.Name}) {
			t.Errorf("%v and %v are not versions of one job", w, later)
		}
	}
}

func TestAnAgentIdentifiesItsCopy(t *testing.T) {
	parts := func(script, library string) proto.Parts {
		return proto.Parts{"file job.py": script, "package layers": library}
	}
	watch := proto.JobWatch{Copies: []proto.JobCopy{
		{ID: "old", Parts: parts("a", "1"), HasRun: true},
		{ID: "new", Parts: parts("b", "1"), HasRun: true},
		{ID: "pending", Parts: proto.Parts{"package layers": "1"}},
	}}
	if state := watch.Identify(parts("a", "1"), "new"); state.Copy != "old" || state.Base != "" {
		t.Errorf("after a rollback: %+v", state)
	}
	edited := watch.Identify(parts("c", "2"), "old")
	if _, known := watch.Version(edited.Copy); known || edited.Base != "old" || len(edited.Changed) != 2 {
		t.Errorf("after an edit: %+v", edited)
	}
	// The same changes, and yet another file than the copy that they have become.
	watch.Copies = append(watch.Copies, proto.JobCopy{ID: edited.Copy, Parts: proto.Parts{"file net.py": "x"}})
	now := parts("c", "2").With(proto.Parts{"file net.py": "y"})
	if state := watch.Identify(now, "old"); state.Copy == edited.Copy {
		t.Errorf("another copy is taken for a known one: %+v", state)
	}
}

func TestAnAnnouncementNamesFewParts(t *testing.T) {
	before := proto.Parts{}
	after := proto.Parts{}
	for i := range 100 {
		before[proto.Part(fmt.Sprintf("file %02d.py", i))] = "a"
		after[proto.Part(fmt.Sprintf("file %02d.py", i))] = "b"
	}
	state := proto.JobWatch{Copies: []proto.JobCopy{{ID: "old", Parts: before}}}.Identify(after, "")
	text := proto.DescribeChange(before, state.Changed, state.More)
	if len(state.Changed) != proto.MaxChangedParts || text != "00.py, 01.py, 02.py and 97 more" {
		t.Errorf("%d parts: %s", len(state.Changed), text)
	}
}
