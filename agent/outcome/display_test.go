package outcome

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/internal/desktop"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// A job that needs 31,972 MiB of an RTX 5090, beside a display of 300 MiB.
	besideDisplay = "CUDA out of memory. Tried to allocate 1000.00 MiB. GPU 0 has a total capacity of 32120.00 MiB " +
		"of which 848.00 MiB is free. Of the allocated memory 30358.00 MiB is allocated by PyTorch, " +
		"and 0 bytes is reserved by PyTorch but unallocated."
	rtx5090 = 32120 * proto.MiB
)

// onWorkstation puts a run on an RTX 5090 whose desktop holds some MiB. The run's allocator took peak.
func onWorkstation(displayMiB, peakMiB proto.Bytes) func(*Run) {
	return func(r *Run) {
		display := displayMiB * proto.MiB
		peak := peakMiB * proto.MiB
		m := &r.Evidence.Meters
		m.PeakAllocated = &peak
		m.PeakReserved = &peak
		m.ProcessPeak = new(peak + 614*proto.MiB)
		m.Context = new(614 * proto.MiB)
		m.DeviceTotal = new(rtx5090)
		m.DeviceFreeBefore = new(rtx5090 - display)
		r.Evidence.Neighbours = 1
		r.Room = desktop.Room{Display: display, Free: rtx5090 - display, LeastFree: rtx5090 - display}
	}
}

func TestRunsBesideADisplay(t *testing.T) {
	attempt := func(n int) func(*Run) { return func(r *Run) { r.Task.Attempt = n } }
	wsl := func(r *Run) { r.Room.Spills = true }
	noSize := func(r *Run) { r.Evidence.Meters.ProcessPeak = nil }
	job := func(r *Run) { r.Room.Display = 0 }
	spike := func(r *Run) {
		r.Evidence.NeighbourMoved = 2000 * proto.MiB
		r.Room.LeastFree = 90 * proto.MiB
	}
	passed := ended(true, 0)
	tooLarge := oom(strings.Replace(besideDisplay, "1000.00", "3000.00", 1))
	type edits = []func(*Run)
	for name, c := range map[string]struct {
		edits edits
		want  proto.Outcome
		why   string
	}{
		"a recording with its own size": {edits{onWorkstation(1200, 9000), recording, passed, moved}, "pass", ""},
		"one without": {
			edits{onWorkstation(1200, 9000), recording, passed, moved, noSize}, "crowded", ""},
		"the last one without": {
			edits{onWorkstation(1200, 9000), recording, passed, moved, noSize, attempt(3)}, "pass", ""},
		"refused at the cap": {edits{onWorkstation(1200, 10700), oom(atCap), moved}, "oom_at_quota", ""},
		"caught at the cap": {
			edits{onWorkstation(1200, 10700), failed(proto.ExceptionCaughtOOM, ""), moved}, "oom_at_quota", ""},
		"no room for the cap": {edits{onWorkstation(20600, 10700), oom(atCap), moved}, "crowded", "display"},
		"no room for the job": {edits{onWorkstation(300, 30358), recording, oom(besideDisplay)},
			"crowded", "display that takes 300 MiB: the job needs 31972 MiB or more, and 31820 MiB were free"},
		"no room again": {
			edits{onWorkstation(300, 30358), recording, oom(besideDisplay), moved, attempt(2)}, "unsupported",
			"matrix submit --again"},
		"no room for a moment": {edits{onWorkstation(100, 30358), recording, oom(besideDisplay), spike, attempt(2)},
			"crowded", "took or freed"},
		"full for a moment under WSL2": {
			edits{onWorkstation(1200, 28000), passed, wsl, spike, attempt(2)}, "crowded", "only 90 MiB"},
		"another job may end": {
			edits{onWorkstation(300, 30358), recording, oom(besideDisplay), job, attempt(2)}, "crowded", "share"},
		"too large for any 5090": {edits{onWorkstation(300, 30358), recording, tooLarge, moved}, "oom_device", ""},
		"nearly full":            {edits{onWorkstation(1200, 30200), passed}, "pass", ""},
		"nearly full under WSL2": {edits{onWorkstation(1200, 30200), passed, wsl}, "crowded", "1200 MiB"},
		"room under WSL2":        {edits{onWorkstation(1200, 29000), passed, wsl}, "pass", ""},
		"more than was free":     {edits{onWorkstation(1200, 31000), passed, attempt(2)}, "unsupported", "WSL2"},
		"more than the card":     {edits{onWorkstation(1200, 34000), recording, passed, wsl}, "oom_device", "host"},
	} {
		got, why := Classify(probe(proto.QuotaAllocator, c.edits...))
		if got != c.want || !strings.Contains(why, c.why) {
			t.Errorf("%s: got %s (%s), want %s (%s)", name, got, why, c.want, c.why)
		}
	}
}
