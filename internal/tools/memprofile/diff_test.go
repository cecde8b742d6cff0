package memprofile

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// editScript changes the frames of train.py, as an edit of the file would.
func editScript(r *trace.Recording, edit func(*snapshot.Frame)) *trace.Recording {
	table, sites := snapshot.NewStackTable(), make([]*snapshot.Site, len(r.Events))
	for i := range sites {
		frames := r.SiteAt(i).Frames()
		for k := range frames {
			if strings.HasSuffix(frames[k].File, "/train.py") {
				edit(&frames[k])
			}
		}
		sites[i] = table.Add(frames)
	}
	r.SetSites(sites)
	return r
}

func describeDiff(before, after *trace.Recording) string {
	var rows []string
	for _, c := range Diff(Summarize(before), Summarize(after)) {
		rows = append(rows, fmt.Sprintf("%s %s %s", c.Status, c.Place(), Size(c.Bytes)))
	}
	return strings.Join(rows, "; ")
}

func TestDiffFollowsEditsOfARealScript(t *testing.T) {
	before := open(t, "testdata/train-same")
	for place, edit := range map[string]func(*snapshot.Frame){
		"/srv/job/train.py:15": func(*snapshot.Frame) {},
		"/srv/job/train.py:16": func(f *snapshot.Frame) { f.Line++ },
		"/srv/job/train.py:13": func(f *snapshot.Frame) { f.Line -= 2 },
		"/srv/job/train.py:12": func(f *snapshot.Frame) { f.Line -= 3 },
		"/ci/7/train.py:45":    func(f *snapshot.Frame) { f.File, f.Line = "/ci/7/train.py", 3*f.Line },
		"new.py:17":            func(f *snapshot.Frame) { f.File, f.Line, f.Function = "new.py", f.Line+2, "main" },
	} {
		after := editScript(open(t, "testdata/train-keep-logits"), edit)
		if got := describeDiff(before, after); got != "added "+place+" 393 MiB" {
			t.Errorf("%s: %s", place, got)
		}
		if got := describeDiff(after, before); got != "removed "+place+" -393 MiB" {
			t.Errorf("%s, undone: %s", place, got)
		}
		if got := describeDiff(before, editScript(open(t, "testdata/train-same"), edit)); got != "" {
			t.Errorf("%s, no change: %s", place, got)
		}
	}
}

func TestDiffOfInventedEdits(t *testing.T) {
	before := invent("+1 10 a.py:1:f", "+2 20 a.py:2:f", "+3 30 torch/x.py:1:g a.py:3:f")
	for want, after := range map[string]*trace.Recording{
		"":                    invent("+2 20 a.py:1:f", "+1 10 a.py:2:f", "+3 30 torch/x.py:9:g a.py:3:f"),
		"added a.py:2 15 MiB": invent("+1 10 a.py:1:f", "+4 15 a.py:2:f", "+2 20 a.py:3:f", "+3 30 torch/x.py:1:g a.py:4:f"),
		"changed a.py:4 60 MiB; changed a.py:3 40 MiB; changed a.py:2 20 MiB": invent("+1 30 a.py:2:f", "+2 60 a.py:3:f", "+3 90 torch/x.py:1:g a.py:4:f"),
		// Twice the batch: the first line now asks for what the second did.
		"changed a.py:3 30 MiB; changed a.py:2 20 MiB; changed a.py:1 10 MiB": invent("+1 20 a.py:1:f", "+2 40 a.py:2:f", "+3 60 torch/x.py:1:g a.py:3:f"),
	} {
		if got := describeDiff(before, after); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestDiffOfUneditedCodeMovesNoLine(t *testing.T) {
	before := invent("+1 32 a.py:20:f", "+2 64 a.py:24:f", "+3 128 a.py:31:f", "+4 40 a.py:45:f")
	const resized = "changed a.py:31 128 MiB; changed a.py:24 64 MiB; changed a.py:20 32 MiB; changed a.py:45 -20 MiB"
	for want, after := range map[string]*trace.Recording{
		resized:                           invent("+1 64 a.py:20:f", "+2 128 a.py:24:f", "+3 256 a.py:31:f", "+4 20 a.py:45:f"),
		resized + "; added a.py:27 8 MiB": invent("+1 64 a.py:20:f", "+2 128 a.py:24:f", "+5 8 a.py:27:f", "+3 256 a.py:31:f", "+4 20 a.py:45:f"),
		"changed a.py:24 64 MiB; removed a.py:45 -40 MiB; changed a.py:20 32 MiB": invent("+1 64 a.py:20:f", "+2 128 a.py:24:f", "+3 128 a.py:31:f"),
	} {
		if got := describeDiff(before, after); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
