package toyfleet

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

const expandableSegments = "expandable_segments:True"

func askAboutToy(length int, conf string) answer.Question {
	env := proto.Cell{}.WithOwnSettings(conf).Env
	return answer.Question{
		Subject: answer.Subject{Workload: Workload, Driver: answer.AllDrivers, Env: env},
		SeqLen:  length,
		Batch:   1,
		Kind:    proto.QuotaAllocator,
		Origin:  proto.OriginSimulated,
	}
}

func TestAJobThatSetsUpTheAllocatorGetsWhatItsSettingsWouldInTheMatrix(t *testing.T) {
	t.Parallel()
	const axes = "seq_len: [32, 48, 64]"
	for _, conf := range []string{expandableSegments, "max_split_size_mb:32,roundup_power2_divisions:4"} {
		own := NewToyRig(t, sim.Driver)
		own.Toy.OwnSettings = func(proto.Cell) string { return conf }
		own.SweepToy(Matrix{Name: "a", Axes: axes})
		given := NewToyRig(t, sim.Driver)
		given.SweepToy(Matrix{Name: "a", Axes: axes + ", env: [{" + allocator.EnvConf + ": '" + conf + "'}]"})

		for length := 32; length <= 64; length++ {
			got, err := own.FullAdviser().Recommend(askAboutToy(length, ""))
			own.Must(err)
			want, err := given.FullAdviser().Recommend(askAboutToy(length, conf))
			given.Must(err)
			if !got.Trusted || got.Boundary != want.Boundary {
				t.Fatalf("%s, length %d: got %s, want %s: %v", conf, length, got.Boundary, want.Boundary, got.Reasons)
			}
		}
		many, err := own.FullAdviser().Answer(answer.Job{Question: askAboutToy(0, ""), Lengths: []int{32, 40, 64}})
		if err != nil || !many.Trusted {
			t.Errorf("%s, many inputs: %v, %v", conf, many.Reasons, err)
		}
		_, err = own.FullAdviser().Recommend(askAboutToy(48, "max_split_size_mb:64"))
		if err == nil || !strings.Contains(err.Error(), "sets PYTORCH_CUDA_ALLOC_CONF itself") {
			t.Errorf("%s: settings that the job would replace are not refused for that: %v", conf, err)
		}
	}
}

func TestEachCellOfAJobWithItsOwnDefaultSettingsIsRecorded(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.OwnSettings = func(c proto.Cell) string {
		if c.Env[allocator.EnvConf] != "" {
			return ""
		}
		return expandableSegments
	}
	const env = "env: [{}, {" + allocator.EnvConf + ": 'max_split_size_mb:32'}]"
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64], " + env, Search: "checks: 0"})
	for _, record := range r.Replica.View().Records.All() {
		if record.Recording() == nil || record.State() != proto.CellCertified {
			t.Errorf("%s is %s, and its recording is %v", record.Cell, record.State(), record.Recording())
		}
	}
}

func TestSettingsThatDependOnTheSizeAreNotReplayedAtOthers(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.OwnSettings = func(c proto.Cell) string {
		if c.SeqLen < 40 {
			return expandableSegments
		}
		return ""
	}
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]"})
	answers := r.ToyAnswers()
	for length := 32; length <= 64; length++ {
		a, err := answers.Quota(answer.AllDrivers, facts.Size{SeqLen: length, Batch: 1})
		r.Must(err)
		cell := proto.Cell{SeqLen: length, Batch: 1}
		limit := allocator.Limit{Cap: int64(a.AllocatorCap)}
		passes, err := r.Toy.Passes(cell.WithOwnSettings(r.Toy.OwnSettings(cell)), 0, limit)
		if err != nil || a.Basis == answer.BasisProgram || !passes {
			t.Errorf("length %d gets %s from a %s: %v", length, a.AllocatorCap, a.Basis, err)
		}
	}
}

func TestAnAnswerSaysWhetherTheJobTouchesItsSettings(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		// given are the matrix's settings, and own those that the job chooses.
		given, own string
		// hasSteps is false for the agents before 0.15.0.
		hasSteps       bool
		reported, want proto.SettingsUse
	}{
		"untouched":                {expandableSegments, "", true, proto.SettingsUntouched, proto.SettingsUntouched},
		"assigns what it is given": {expandableSegments, "", true, proto.SettingsTouched, proto.SettingsTouched},
		"0.15.0, with its own":     {"", expandableSegments, true, "", proto.SettingsTouched},
		"0.15.0, with given ones":  {expandableSegments, "", true, "", proto.SettingsUnknown},
		"0.15.0, with none":        {"", "", true, "", ""},
		"0.14.0":                   {"", "", false, "", proto.SettingsUnknown},
	} {
		r := NewToyRig(t, sim.Driver)
		r.Toy.OwnSettings = func(proto.Cell) string { return c.own }
		r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
			result.Evidence.Meters.SettingsUse = c.reported
			if c.hasSteps && task.Kind == proto.TaskRecord {
				result.Evidence.Steps = &proto.Steps{}
			}
		}
		axes := "seq_len: [32]"
		if c.given != "" {
			axes += ", env: [{" + allocator.EnvConf + ": '" + c.given + "'}]"
		}
		r.SweepToy(Matrix{Name: "a", Axes: axes})

		got, err := r.FullAdviser().Answer(answer.Job{Question: askAboutToy(32, c.given)})
		if err != nil || got.SettingsUse != c.want {
			t.Errorf("%s: got %q, want %q: %v", name, got.SettingsUse, c.want, err)
		}
		_, err = r.FullAdviser().Recommend(askAboutToy(32, "max_split_size_mb:64"))
		if c.want == proto.SettingsTouched && err == nil {
			t.Errorf("%s: there is an answer for settings that the job may replace", name)
		}
	}
}
