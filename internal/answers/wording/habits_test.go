package wording

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestTheAdviceForAJobThatMovesItsInputsLosesNoData(t *testing.T) {
	job := proto.Workload{Name: "job"}.WithCommand("python job.py")
	files := proto.Habits{Leftovers: []string{"done/a"}, Removed: []string{"in/a"}}
	message := ChangedByOutput(job, files).Message
	for _, want := range []string{"removed or emptied in/a,", "left done/a for", "copy its inputs"} {
		if !strings.Contains(message, want) {
			t.Errorf("%q lacks %q", message, want)
		}
	}
	if strings.Contains(message, "{scratch} as") {
		t.Errorf("%q offers {scratch} as a folder for output", message)
	}
}
