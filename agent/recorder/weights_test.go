package recorder_test

import (
	"os/exec"
	"strings"
	"testing"
)

// Of a long run, PyTorch keeps only the newest events. Here 100 allocations came before them.
const weightsOfALongRun = `
from oomfleet_lifetimes import Sightings, count_weights

def count(seen, *steps):
    sightings = Sightings()
    for position, address, size in seen:
        sightings.add(position, address, size, True)
    events = [{"action": "alloc" if step > 0 else "free_requested", "addr": abs(step)} for step in steps]
    print(count_weights(sightings, events, 100 + sum(step > 0 for step in steps)))

count([(100, 1, 30), (100, 2, 20)])                # no events are left, and both were there at the end
count([(101, 1, 30), (103, 1, 20)], 9, -1, 1, 8)   # the second takes the place of the first
count([(103, 1, 30), (103, 2, 20)], 9, 2, 8)       # the second joins the first
count([(99, 1, 30), (101, 2, 20)], 9)              # the first left before the events begin
big = 1 << 20
count([(102, 2, big), (104, 3, big)], 9, 2, 8, 3, -2, -3)     # the second came after the last work, and both were freed
count([(102, 2, big), (104, 3, big)], 9, 2, 8, 3, 7, -2, -3)  # the job worked with both
`

func TestWeightsOfARunThatIsTooLongToRecord(t *testing.T) {
	output, err := exec.CommandContext(t.Context(), "python3", "-B", "-c", weightsOfALongRun).CombinedOutput()
	if got := strings.Join(strings.Fields(string(output)), " "); err != nil || got != "50 30 50 None None 2097152" {
		t.Errorf("got %s: %v", got, err)
	}
}
