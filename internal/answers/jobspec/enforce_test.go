package jobspec

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

func TestPodIsToldHowToAskForAnotherLoading(t *testing.T) {
	var r answer.Recommendation
	r.Workload = "esmfold"
	r.Params = map[string]string{"stem": "float32"}
	job := Reporting{ParamsSetting: "the annotation:"}.Variable(r).Value
	for _, want := range []string{"the annotation: stem=bfloat16 for a 16-bit", "or stem=float16,convert=gpu for"} {
		if !strings.Contains(job, want) {
			t.Errorf("got %s, want %q in it", job, want)
		}
	}
}

func TestEnforceStartsUnderEveryTorch(t *testing.T) {
	const older, newer, settings = allocator.EnvConf, allocator.EnvConfNew, "expandable_segments:True"
	const fraction, bytes = "per_process_memory_fraction:0.25", "OOMFLEET_CAP_BYTES=1073741824"
	for _, c := range []struct {
		torch, settingsIn string
		hook              bool
		want              string // empty for ErrNeedsHook
	}{
		{"", "", false, newer + "=" + fraction},
		{"", "", true, bytes + " " + newer + "=" + fraction},
		{"", newer, false, newer + "=" + settings + "," + fraction},
		{"", newer, true, bytes + " " + newer + "=" + settings + " " + older + "=" + settings},
		{"", older, true, bytes + " " + older + "=" + settings},
		{"", older, false, older + "=" + settings + "," + fraction},
		{"1.12.1", "", true, bytes},
		{"2.9", "", false, ""},
		{"2.10", older, false, older + "=" + settings + "," + fraction},
	} {
		var r answer.Recommendation
		r.QuotaKind, r.Quota, r.CardTotal, r.Torch, r.GPU = proto.QuotaAllocator, proto.GiB, 4*proto.GiB, "2.11.0", "card"
		if c.settingsIn != "" {
			r.Env = map[string]string{c.settingsIn: settings}
		}
		s, err := Enforce(r, Options{Format: Kubernetes, Torch: c.torch}, c.hook)
		var got []string
		env := map[string]string{}
		for _, v := range s.Vars {
			got, env[v.Name] = append(got, v.Name+"="+v.Value), v.Value
		}
		if strings.Join(got, " ") != c.want || errors.Is(err, ErrNeedsHook) != (c.want == "") {
			t.Errorf("%+v: %q, %v", c, got, err)
		}
		oldest := "2.6"
		if c.settingsIn == older && !c.hook { // there is no other way to cap it, so the measured torch counts
			oldest = r.Torch
		}
		if _, err := allocator.ReadEnv(proto.Cell{Env: env}.AllocatorEnv(), cmp.Or(c.torch, oldest)); err != nil {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func TestNoFractionIsSetThatTheMeasuredTorchWouldIgnore(t *testing.T) {
	for _, test := range []struct {
		measured, named string
		isCapped        bool
	}{
		{"2.11.0", "", true},
		{"2.6.0", "", false},
		{"", "", false},
		{"2.6.0", "2.6", false},
		{"2.6.0", "2.10", true},
		{"2.11.0", "2.6", false},
	} {
		var r answer.Recommendation
		r.QuotaKind = proto.QuotaAllocator
		r.Quota = proto.GiB
		r.CardTotal = 4 * proto.GiB
		r.Torch = test.measured
		options := Options{Format: Kubernetes, Torch: test.named}
		s, err := Enforce(r, options, false)
		if (len(s.Vars) > 0) != test.isCapped || errors.Is(err, ErrNeedsHook) == test.isCapped {
			t.Errorf("%+v: %v, %v", test, s.Vars, err)
		}
		s, err = Enforce(r, options, true)
		if !slices.Contains(s.Vars, Pair{"OOMFLEET_CAP_BYTES", "1073741824"}) {
			t.Errorf("%+v, with the hook: %v, %v", test, s.Vars, err)
		}
	}
}

func TestEnforceTakesSettingsOfALaterTorch(t *testing.T) {
	r := recommendation(func(r *result) {
		r.Torch, r.Env = "2.12.0", map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "throw_on_cudamalloc_oom:True"}
	})
	for _, torch := range []string{"", "2.12"} {
		if _, err := Enforce(r, Options{Format: Slurm, Torch: torch}, true); err != nil {
			t.Errorf("torch %q: %v", torch, err)
		}
	}
}

// The quota counts on the setting, and torch before 2.10 does not read the new name.
func TestOldTorchGetsItsSettingsInEveryFormat(t *testing.T) {
	const settings = "expandable_segments:True"
	for format, kind := range map[string]proto.QuotaKind{HAMi: proto.QuotaProcess, MPS: proto.QuotaProcess, Dmem: proto.QuotaProcess,
		ECS: proto.QuotaProcess, Slurm: proto.QuotaDevice, Env: proto.QuotaProcess} {
		var r answer.Recommendation
		r.QuotaKind, r.Quota, r.CardTotal, r.Torch, r.GPU = kind, proto.GiB, 4*proto.GiB, "2.11.0", "card"
		r.Env = map[string]string{allocator.EnvConfNew: settings}
		for torch, name := range map[string]string{"2.6": allocator.EnvConf, "2.10": allocator.EnvConfNew} {
			printed, errPrinted := New(r, Options{Format: format, Torch: torch})
			enforced, errEnforced := Enforce(r, Options{Format: format, Torch: torch}, false)
			if err := errors.Join(errPrinted, errEnforced); err != nil || !slices.Contains(printed.Vars, Pair{name, settings}) || !slices.Equal(printed.Vars, enforced.Vars) {
				t.Errorf("%s for torch %s: %v and %v, %v", format, torch, printed.Vars, enforced.Vars, err)
			}
		}
	}
}
