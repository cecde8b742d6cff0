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
