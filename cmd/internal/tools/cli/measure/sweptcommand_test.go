package measure

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

func TestRunRefusesACommandThatItsCapIsNotFor(t *testing.T) {
	var steady answer.Recommendation
	steady.Params = map[string]string{
		proto.ParamCommand: "python tiny.py '{seq_len}' '{batch}' --steps 4 '--dtype={dtype}' '{--fast}'",
		"dtype":            "half",
		"fast":             "false",
	}
	steady.Workload = "tiny"
	steady.SeqLen = 256
	steady.Batch = 16
	rising := steady.WithWarnings(warning.List{wording.RisesWithSteps(proto.Workload{})})
	for command, want := range map[string]struct{ ofSteady, ofRising string }{
		"/venv/bin/python tiny.py 256 16 --dtype half --steps 4": {},
		"python tiny.py 128 8 --steps 4 --dtype=half":            {},
		"python tiny.py 512 16 --steps 4 --dtype=half":           {"--seq-len 512", "--seq-len 512"},
		"python tiny.py 256 64 --steps 4 --dtype=half":           {"--batch 64", "--batch 64"},
		"python tiny.py 256 16 --steps 128 --dtype=half":         {"", "--steps 128 in place of --steps 4"},
		"sh wrapper.sh 512 64":                                   {"", "does not run tiny.py"},
	} {
		for _, c := range []struct {
			r    answer.Recommendation
			want string
		}{{steady, want.ofSteady}, {rising, want.ofRising}} {
			err := checkCommand(c.r, strings.Fields(command), true)
			if (err == nil) != (c.want == "") || !strings.Contains(fmt.Sprint(err), c.want) {
				t.Errorf("%s: got %v, want %q", command, err, c.want)
			}
		}
	}
}

func TestAJobThatWritesSamplesMayTrainForLongerButNotWriteMore(t *testing.T) {
	var r answer.Recommendation
	r.Workload = "gpt"
	r.Params = map[string]string{proto.ParamCommand: "python gpt.py '{seq_len}' --max_iters 5 --tokens 20"}
	r.SeqLen = 256
	r = r.WithWarnings(warning.List{wording.WritesSamples()})
	for arguments, want := range map[string]string{
		"--max_iters=5000 --tokens 20":              "",
		"--tokens 20 --num_train_epochs 3":          "",
		"trainer.max_steps=900 --tokens 20":         "",
		"--max_iters 5000 --tokens 500":             "--tokens 500 in place of --tokens 20",
		"--max_iters 5000":                          "it lacks --tokens 20",
		"--max_iters 5 --tokens 20 --steps 500":     "it adds --steps 500",
		"--tokens 20 --sample_max_steps 500":        "it adds --sample-max-steps 500",
		"--tokens 20 --gradient_accumulation_steps": "it adds",
	} {
		err := checkCommand(r, strings.Fields("python gpt.py 256 "+arguments), true)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", arguments, err, want)
		}
	}
}

func TestRunChecksACommandInTwoPartsAgainstTheRealJob(t *testing.T) {
	var r answer.Recommendation
	r.Workload = "gen"
	r.Params = map[string]string{
		proto.ParamCommand: "python gen.py {seq_len} --tokens 48 sweep: --limit 2 --output {scratch}/out",
	}
	r.SeqLen = 256
	r = r.WithWarnings(warning.List{wording.RisesWithSteps(proto.Workload{})})
	for arguments, want := range map[string]string{
		"256 --tokens 48":  "",
		"512 --tokens 48":  "--seq-len 512",
		"256 --tokens 500": "--tokens 500 in place of --tokens 48",
	} {
		err := checkCommand(r, strings.Fields("python gen.py "+arguments), true)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", arguments, err, want)
		}
	}
}
