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

func TestRunTakesASmallerValueOnlyOfAnUpperLimit(t *testing.T) {
	var r answer.Recommendation
	r.Workload = "gen"
	r.SeqLen = 256
	r.Params = map[string]string{
		proto.ParamCommand: "python gen.py '{seq_len}' --max-new-tokens '{tokens}' --beams '{beams}'",
		"tokens":           "30",
		"beams":            "4",
	}
	r.UpperLimits = map[string]int{"tokens": 48}
	r = r.WithWarnings(warning.List{wording.RisesWithSteps(proto.Workload{})})

	for arguments, want := range map[string]string{
		"--max-new-tokens 30 --beams 4": "",
		"--beams 4 --max_new_tokens=10": "",
		"--max-new-tokens 31 --beams 4": "ask with --param tokens=31",
		"--max-new-tokens 0 --beams 4":  "the cap is for 1 to 30",
		"--max-new-tokens -1 --beams 4": "in place of --max-new-tokens 30",
		"--beams 4":                     "it lacks --max-new-tokens 30",
		"--max-new-tokens 10 --beams 2": "in place of --beams 4",
	} {
		err := checkCommand(r, strings.Fields("python gen.py 256 "+arguments), true)
		if (err == nil) != (want == "") || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", arguments, err, want)
		}
	}
}
