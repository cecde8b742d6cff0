package measure

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/vary"
	"github.com/oomfleet/oomfleet/proto"
)

func TestVaryLeadsWithTheValueThatWasAskedAbout(t *testing.T) {
	command := []string{"python", "embed.py", "{batch}"}
	variable, err := vary.Parse("batch=16,32,64", command)
	if err != nil {
		t.Fatal(err)
	}
	a := &vary.Answer{Runs: []vary.Run{{Value: 64, Outcome: measure.Passed}}}
	a.Largest = 7017
	a.AllocatorCap = 31000 * proto.MiB
	a.Predicted = []vary.Predicted{{Value: 96}, {Value: 9000}}
	a.Predicted[0].AllocatorCap = 600 * proto.MiB

	var out strings.Builder
	varyScreen{Answer: a, variable: variable, job: measure.Job{Command: command}}.write(&out, "RTX 5090")
	got := strings.Join(strings.Fields(out.String()), " ")

	asked := strings.Index(got, "batch 96 needs")
	if asked < 0 || asked > strings.Index(got, "largest batch 7017") {
		t.Errorf("the screen does not begin with batch 96:\n%s", &out)
	}
	for _, want := range []string{"109 times the largest batch that has run", "--cap 600MiB -- python embed.py 96"} {
		if !strings.Contains(got, want) {
			t.Errorf("the screen lacks %q:\n%s", want, &out)
		}
	}
}

func TestACommandThatSetsItsCapGetsNoSecondOne(t *testing.T) {
	for outcome, want := range map[measure.Outcome]string{
		measure.Passed:      "passed under the cap",
		measure.OutOfMemory: "ran out of memory under the cap",
	} {
		var out strings.Builder
		job := measure.Job{Command: strings.Fields("/bin/fleetctl run --cap 600MiB -- python embed.py")}
		screen{Measurement: &measure.Measurement{Outcome: outcome}, w: &out, job: job}.writeNextStep()
		if got := out.String(); !strings.Contains(got, want) || strings.Contains(got, "--cap") {
			t.Errorf("after a run that has %s, the screen ends with %q", outcome, got)
		}
	}
}
