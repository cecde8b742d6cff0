package jobspec

import (
	"errors"
	"maps"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const fractionKey = "per_process_memory_fraction:"

func answerForCommand(use proto.SettingsUse, env map[string]string) answer.Recommendation {
	r := answerOn("NVIDIA H200", 1000, 1700, 140000)
	r.Workload = "fold"
	r.Params = map[string]string{proto.ParamCommand: "python fold.py"}
	r.Torch = "2.11.0"
	r.SettingsUse = use
	r.Env = env
	return r
}

func TestNoFormatPutsACapWhereTheJobMayTouchIt(t *testing.T) {
	uses := []proto.SettingsUse{"", proto.SettingsUntouched, proto.SettingsTouched, proto.SettingsUnknown}
	for _, format := range []string{Env, Slurm, Kubernetes, DRA} {
		for _, use := range uses {
			s, err := New(answerForCommand(use, nil), Options{Format: format})
			var said string
			if err != nil {
				said = err.Error()
			} else if said, err = s.Text(); err != nil {
				t.Fatal(err)
			}

			wantsFraction := use == "" || use == proto.SettingsUntouched
			if strings.Contains(said, fractionKey) != wantsFraction || !strings.Contains(said, "fleetctl run --cap") {
				t.Errorf("%s, %q: %s", format, use, said)
			}
			if strings.Contains(said, "assumes "+leavesSettingsAlone) != (use == "") {
				t.Errorf("%s, %q: wrong assumptions in %s", format, use, said)
			}
		}
	}
}

func TestAJobWithTheHookGetsTheVariablesOfItsSweep(t *testing.T) {
	const settings = "max_split_size_mb:64"
	for _, swept := range []map[string]string{{}, {allocator.EnvConf: settings}, {allocator.EnvConfNew: settings}} {
		for use, formats := range map[proto.SettingsUse][]string{
			"":                      {Slurm, Kubernetes},
			proto.SettingsUnknown:   {Slurm, Kubernetes},
			proto.SettingsTouched:   {Slurm, Kubernetes},
			proto.SettingsUntouched: {Kubernetes},
		} {
			r := answerForCommand(use, swept)
			if got := EnvForJob(r, ""); !maps.Equal(got, swept) {
				t.Errorf("%q: fleetctl run sets %v, want %v", use, got, swept)
			}
			for _, format := range formats {
				s, err := Enforce(r, Options{Format: format, Torch: "2.11"}, true)
				got := s.mapVars()
				limit := got["OOMFLEET_CAP_BYTES"]
				delete(got, "OOMFLEET_CAP_BYTES")
				if err != nil || limit != "1048576000" || !maps.Equal(got, swept) {
					t.Errorf("%s, %q: got %v and the cap %s, want %v: %v", format, use, got, limit, swept, err)
				}
			}
		}
	}
}

func TestOnlySomeRowsOfASlurmTableHaveAFallback(t *testing.T) {
	builtIn := answerForCommand("", nil)
	builtIn.Params = nil
	for name, c := range map[string]struct {
		r                      answer.Recommendation
		hasFallback, isAssumed bool
	}{
		"built in":    {builtIn, true, true},
		"untouched":   {answerForCommand(proto.SettingsUntouched, nil), true, false},
		"not watched": {answerForCommand("", nil), false, false},
		"touched":     {answerForCommand(proto.SettingsTouched, nil), false, false},
	} {
		table := NewSlurmTable(SlurmHeader{})
		hasQuota := table.AddAnswer("1", c.r, Options{Format: Slurm, Shards: 140})
		text := table.String()
		if !hasQuota || strings.Contains(text, fractionKey) != c.hasFallback {
			t.Errorf("%s: %s", name, text)
		}
		if strings.Contains(text, leavesSettingsAlone) != c.isAssumed {
			t.Errorf("%s: wrong assumptions in %s", name, text)
		}
	}
}

func TestAPodWithoutTheHookIsRefusedWithoutItsCommand(t *testing.T) {
	for _, use := range []proto.SettingsUse{proto.SettingsTouched, proto.SettingsUnknown} {
		_, err := Enforce(answerForCommand(use, nil), Options{Format: Kubernetes}, false)
		if !errors.Is(err, ErrNoVariable) || strings.Contains(err.Error(), "fold.py") { // it may hold a secret
			t.Errorf("%q: %v", use, err)
		}
	}
}
