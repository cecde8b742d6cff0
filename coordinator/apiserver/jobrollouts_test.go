package apiserver_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// deploy gives the fleet's one GPU the next version of a job, and sweeps that. Its two cells need these many GiB.
func (f movingFleet) deploy(short, long proto.Bytes) {
	f.Helper()
	view := f.machine.View()
	version := fmt.Sprint("v", len(view.Sweeps)+1)
	w := proto.Workload{Name: "mine:run"}
	job := registry.Job{ID: w.JobID(proto.OriginMeasured), Origin: proto.OriginMeasured, Workload: w}
	add := registry.AddSweep{ID: proto.MatrixID(version), Name: "nightly", Origin: job.Origin, Source: "matrix"}
	versions := []string{version}
	if known := view.Jobs.Known[job.ID]; known != nil {
		job = *known
		versions = append(versions, job.Copies[len(job.Copies)-1].Version)
		add.Rollout = &proto.Rollout{Job: &proto.JobChange{From: w.WithJobVersion(versions[1]), Changed: "job.py"}}
	}
	deployed := proto.JobCopy{ID: proto.CopyID(version), Version: version}
	job.Copies = append(slices.Clip(job.Copies), registry.Copy{JobCopy: deployed})
	agent := registry.AgentJobs{
		ID:       "node-0",
		States:   map[proto.JobID]proto.JobState{job.ID: {Copy: deployed.ID}},
		Versions: map[proto.JobID][]string{job.ID: versions},
	}
	update := registry.UpdateJobs{Put: []registry.Job{job}, Agents: []registry.AgentJobs{agent}}
	f.apply(registry.Command{UpdateJobs: &update})
	for _, length := range []int{64, 128} {
		add.Cells = append(add.Cells, cell(length, func(c *proto.Cell) {
			c.Driver = "580.1"
			c.Workload = w.WithJobVersion(version)
		}))
	}
	f.apply(registry.Command{AddSweep: &add})
	for i, gib := range []proto.Bytes{short, long} {
		f.record(job.Origin, add.Cells[i], proto.Digest(strings.Repeat("a", 64)))
		boundary := proto.Boundary{Boundary: gib * proto.GiB, LowestPass: gib * proto.GiB, BandsKnown: true}
		f.settle(job.Origin, add.Cells[i], registry.Settlement{State: proto.CellCertified, Boundary: boundary})
	}
	f.lead()
}

func TestANewerRolloutClosesTheOneBeforeUnlessARaiseWouldGoUntold(t *testing.T) {
	for name, c := range map[string]struct {
		versions [][2]proto.Bytes
		open     []proto.MatrixID
	}{
		"raised again":              {[][2]proto.Bytes{{8, 8}, {9, 9}, {10, 10}}, []proto.MatrixID{"v4"}},
		"one cell raised again":     {[][2]proto.Bytes{{9, 9}, {9, 10}}, []proto.MatrixID{"v3", "v2"}},
		"the other raised later":    {[][2]proto.Bytes{{9, 9}, {9, 10}, {10, 11}}, []proto.MatrixID{"v4"}},
		"lowered, but not all back": {[][2]proto.Bytes{{9, 9}, {8, 8}}, []proto.MatrixID{"v2"}},
		"back at the start":         {[][2]proto.Bytes{{9, 9}, {7, 7}}, nil},
	} {
		f := newMovingFleet(t, "580.1")
		f.deploy(7, 7)
		for _, needs := range c.versions {
			f.deploy(needs[0], needs[1])
		}
		list, err := f.client.Rollouts(t.Context())
		var open []proto.MatrixID
		for _, r := range list.Rollouts {
			if r.Open {
				open = append(open, r.Sweep.ID)
			}
		}
		if err != nil || !slices.Equal(open, c.open) {
			t.Errorf("%s: open are %v, want %v: %v", name, open, c.open, err)
		}
	}
}
