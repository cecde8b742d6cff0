package recorder_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// runAs runs a script under a cap that was made for a job.
func runAs(t *testing.T, told jobreport.Job, script string, env ...string) ending {
	told.Cap = jobCap
	told.Description = "fold"
	env = append(env, jobreport.EnvJob+"="+told.Encode())
	return job{python: "python3", script: script, env: env}.underCap(t, jobreport.Fleet{}).run(t)
}

func TestJobSaysOnArrivalWhatDiffers(t *testing.T) {
	const (
		name    = "PYTORCH_CUDA_ALLOC_CONF"
		split   = "max_split_size_mb:128"
		setsOwn = "os.environ['" + name + "'] = '" + split + "'\n"
	)
	none := map[string]string{name: ""}
	some := map[string]string{name: split + ",a:[1:2,3:4]"}
	h200 := jobreport.Card{Name: "NVIDIA H200", Model: "H200"}
	standIn := jobreport.Card{Name: "any", Model: "GPU"}
	for title, c := range map[string]struct {
		told              jobreport.Job
		script, env, want string
	}{
		"an older table":   {env: name + "=" + split},
		"one of its cards": {told: jobreport.Job{Cards: []jobreport.Card{h200, standIn}}},
		"the same settings": {
			told: jobreport.Job{Settings: some},
			env:  "PYTORCH_ALLOC_CONF=a:[1:2,3:4],per_process_memory_fraction:0.5," + split,
		},
		"a swept program's own": {told: jobreport.Job{Settings: none, IsSweptProgram: true}, script: setsOwn},
		"another card": {
			told: jobreport.Job{Cards: []jobreport.Card{h200}},
			want: "made for NVIDIA H200, but it has Stand-in GPU, so",
		},
		"settings from Python": {
			told: jobreport.Job{Settings: none}, script: setsOwn,
			want: "made for no " + name + ", but it has " + name + "=" + split,
		},
		"both": {
			told: jobreport.Job{Cards: []jobreport.Card{h200}, Settings: some},
			want: "but it has Stand-in GPU and no " + name,
		},
	} {
		got := runAs(t, c.told, c.script+use, strings.Fields(c.env)...)
		lines := strings.Count(got.stderr, "\n")
		if got.status != "exit status 0" || lines != min(1, len(c.want)) || !strings.Contains(got.stderr, c.want) {
			t.Errorf("%s: %+v", title, got)
		}
	}
}

func TestLastLineSaysWhatTheCapAssumes(t *testing.T) {
	got := runAs(t, jobreport.Job{Assumes: "a 16-bit model: model.half()"}, "torch.hold(600)")
	if !strings.HasSuffix(got.stderr, ". The cap assumes a 16-bit model: model.half()\n") {
		t.Error(got.stderr)
	}
}
