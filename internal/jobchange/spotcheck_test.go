package jobchange

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Each of three modes reads a settings file of its own. The check begins with the largest and the smallest.
func TestASpotCheckVouchesOnlyForFilesThatItsRunsRead(t *testing.T) {
	peaks := map[string]proto.Bytes{"ema": 100 * proto.MiB, "eval": 200 * proto.MiB, "train": 300 * proto.MiB}
	meters := func(peak proto.Bytes) proto.Meters { return proto.Meters{PeakAllocated: &peak, PeakReserved: &peak} }
	job := proto.Workload{Name: "job"}
	var view registry.View
	for mode, peak := range peaks {
		cell := proto.Cell{Workload: job, Env: map[string]string{"MODE": mode}, QuotaKind: proto.QuotaAllocator}
		run := registry.Run{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Meters: meters(peak)}
		record := &registry.Record{Key: registry.Key{Cell: cell.ID()}, Cell: cell, Runs: []registry.Run{run}}
		view.Records = view.Records.With(record)
	}
	for _, c := range []struct {
		edited string
		growth proto.Bytes
		want   Finding
		runs   int
	}{
		{"train", 0, Same, 2},
		{"eval", 0, Same, 3},
		{"eval", 2 * proto.GiB, Different, 3},
		{"one that only an unrecorded cell reads", 0, Different, 3},
	} {
		state := proto.JobState{Copy: "new", Base: "old", Changed: proto.Parts{proto.Part("file " + c.edited): "2"}}
		agent := proto.AgentInfo{QuotaKinds: []proto.QuotaKind{proto.QuotaAllocator}}
		check := NewSpotCheck(view, agent, registry.InstalledJob{Workload: job, State: state}, 0)
		finding, cell := check.Next()
		runs := 0
		for ; finding == Undecided && runs < 10; runs++ {
			mode := cell.Env["MODE"]
			peak := peaks[mode]
			if mode == c.edited {
				peak += c.growth
			}
			manifest := &proto.Manifest{Parts: proto.Parts{proto.Part("file " + mode): "2"}}
			evidence := proto.Evidence{Manifest: manifest, Copy: state.Copy, Meters: meters(peak)}
			check.Add(proto.Result{CellID: cell.ID(), Outcome: proto.OutcomePass, Evidence: evidence})
			finding, cell = check.Next()
		}
		if finding != c.want || runs != c.runs {
			t.Errorf("%s grows by %s: finding %d after %d runs", c.edited, c.growth, finding, runs)
		}
	}
}
