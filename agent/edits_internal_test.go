package agent

import (
	"maps"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

// judged is a run after which the job's files have these values. It has touched them all.
type judged struct {
	// before is what the look before it found; it is nil while the job is not watched.
	before, after proto.Parts
	// how is "chmod", "shell" or "python".
	how string
}

func (r judged) by(e *edits) (editVerdict, *proto.Manifest) {
	manifest := &proto.Manifest{Parts: maps.Clone(r.after)}
	seen := probe.Observation{Evidence: proto.Evidence{Manifest: manifest}, Touched: r.after.Sorted()}
	if r.how != "chmod" {
		seen.Rewritten = seen.Touched
	}
	if r.how == "python" {
		seen.Written = seen.Touched
	}
	return e.judge("job", seen, jobLook{values: r.before}, jobLook{values: r.after}), manifest
}

func TestOnlyAChangeOfContentCountsAndCodeIsNeverAnOutput(t *testing.T) {
	code := func(value string) proto.Parts { return proto.Parts{"file job.py": value} }
	conf := func(value string) proto.Parts { return proto.Parts{"file a.yaml": value} }
	copied := func(name string) judged { return judged{nil, proto.Parts{proto.Part("file " + name): "a"}, "shell"} }
	for name, c := range map[string]struct {
		runs []judged
		// want is what becomes of the last run and its file.
		want string
	}{
		"chmod at first sight":  {[]judged{{nil, code("a"), "chmod"}}, "repeated"},
		"chmod in each run":     {[]judged{{nil, code("a"), "chmod"}, {nil, code("a"), "chmod"}}, "watched"},
		"touch in each run":     {[]judged{{nil, conf("a"), "shell"}, {nil, conf("a"), "shell"}}, "watched"},
		"touch of watched code": {[]judged{{code("a"), code("a"), "shell"}}, "watched"},
		"code that keeps changing": {
			[]judged{{nil, code("a"), "shell"}, {nil, code("b"), "shell"}}, "discarded"},
		"an edit of code that is always touched": {
			[]judged{{code("a"), code("a"), "shell"}, {code("a"), code("b"), "shell"}}, "discarded"},
		"an edit of settings that always get a chmod": {
			[]judged{{conf("a"), conf("a"), "chmod"}, {conf("a"), conf("b"), "shell"}}, "discarded"},
		"an edit of settings during each of two runs": {
			[]judged{{conf("a"), conf("b"), "shell"}, {conf("b"), conf("c"), "shell"}}, "discarded"},
		"an edit of settings by a deploy that keeps copying everything": {[]judged{
			{conf("a").With(code("a")), conf("a").With(code("a")), "shell"},
			{conf("a").With(code("a")), conf("b").With(code("a")), "shell"}}, "discarded"},
		"an edit between runs that touch the file": {
			[]judged{{nil, conf("a"), "shell"}, {nil, conf("a"), "shell"}, {nil, conf("b"), "shell"}}, "repeated"},
		"settings that a wrapper writes for each cell": {
			[]judged{{conf("a"), conf("a"), "shell"}, {conf("a"), conf("b"), "shell"}}, "output"},
		"a watched file that Python changes": {[]judged{{conf("a"), conf("b"), "python"}}, "output"},
		"copies under a new name in each run": {
			[]judged{copied("1/job.py"), copied("2/job.py"), copied("3/job.py")}, "left out"},
	} {
		var e edits
		var got string
		for _, run := range c.runs {
			got = describeFate(run.by(&e))
		}
		if got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func describeFate(verdict editVerdict, manifest *proto.Manifest) string {
	switch {
	case len(manifest.Outputs) > 0:
		return "output"
	case verdict.repeat:
		return "repeated"
	case len(verdict.changed) > 0:
		return "discarded"
	case len(manifest.Parts) > 0:
		return "watched"
	}
	return "left out"
}

// configuredJob has every file but gone.json, and is to watch width.txt.
type configuredJob struct{}

func (configuredJob) ReadParts(proto.Workload, []proto.Part) (proto.Parts, bool) {
	return proto.Parts{"file gone.json": proto.PartMissing}, true
}

func (configuredJob) ConfiguredParts(proto.Workload) []proto.Part {
	return []proto.Part{"files width.txt"}
}

func TestDoubtfulOutputsOf080AndConfiguredFilesNeedARun(t *testing.T) {
	watch := proto.JobWatch{
		Copies:  []proto.JobCopy{{ID: "old", Parts: proto.Parts{"file run.sh": "a"}, HasRun: true}},
		Outputs: []proto.Part{"file src/job.py", "file config.json", "file gone.json", "file out/state.json"},
	}
	want := []proto.Part{"files width.txt", "file src/job.py", "file config.json"}
	if got := findRequiredParts(configuredJob{}, watch); !slices.Equal(got, want) {
		t.Errorf("with a copy of 0.8.0, %q are required", got)
	}
	watch.Copies[0].Parts[proto.PartRules] = "2"
	if got := findRequiredParts(configuredJob{}, watch); !slices.Equal(got, want[:1]) {
		t.Errorf("after a run by the present rules, %q are required", got)
	}
}
