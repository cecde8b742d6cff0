//go:build long

package coordinator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Operator has the commands that need the API, which this package cannot import. yearapi_long_test.go supplies them.
type Operator interface {
	// ListOpen returns the sweep and the conclusion of each open rollout.
	ListOpen() map[proto.MatrixID]string
	AcknowledgeAll()
	// Diff returns the conclusion and the sections of a sweep's report.
	Diff(proto.MatrixID) string
}

// Connect returns an operator at the present leader of a fleet.
type Connect func(ReasonFleet) Operator

func (r *rig) connect(connect Connect) Operator {
	prepared := &reasonCase{rig: r}
	return connect(ReasonFleet{Replica: r.replica, cardMemory: r.memory, Coordinator: r.c, prepared: prepared})
}

const (
	teamsOfAYear = 20
	// crashingTeam has a job that crashes in every run, from the second day on.
	crashingTeam = 13
)

// matrixOfTeam gives the first teams one job with overlapping sizes and two settings, and each other team its own.
func matrixOfTeam(team int) *oracleMatrix {
	const sharingTeams = 6
	m := &oracleMatrix{
		name:      fmt.Sprint("team-", team),
		lengths:   []int{40 + 4*team, 64 + 4*team},
		batches:   []int{1},
		kind:      proto.QuotaAllocator,
		checks:    proto.DefaultChecks,
		certify:   "edges",
		hasPolicy: team == 1,
	}
	switch {
	case team > sharingTeams:
		m.env = map[string]string{"TEAM": fmt.Sprint(team)}
	case team%3 == 0:
		m.env = expandable
	}
	if team%5 == 0 {
		m.batches = []int{1, 2}
	}
	return m
}

// rolloutsOfAYear are by their day.
var rolloutsOfAYear = map[int]func(*oracle){
	40: func(o *oracle) { o.upgrade(nextDriver) },
	95: func(o *oracle) { o.changeAll(withFirmware) },
	150: func(o *oracle) {
		o.addLike().model = secondModel
		o.settle()
	},
	205: func(o *oracle) { o.changeAll(withNewTorch) },
	260: func(o *oracle) { o.upgrade(laterDriver, o.gpus[0]) },
	315: func(o *oracle) {
		o.install(smallScript + "#edited")
		o.upgrade(laterDriver)
	},
}

// PlayAYear has twenty teams sweep once, and an operator run matrix submit --remeasure every night.
func PlayAYear(t *testing.T, connect Connect) {
	o := newOracle(t, 1)
	o.afterCommand = nil
	for range 6 {
		o.addLike()
	}
	o.install(smallScript)
	for team := 1; team <= teamsOfAYear; team++ {
		o.submitFile(matrixOfTeam(team), false, false)
		o.restLong()
	}
	o.toy.spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.Env["TEAM"] == fmt.Sprint(crashingTeam) {
			crash(task, result)
		}
	}
	t.Logf("after the first sweeps: %s", o.describeSize())
	for day := 1; day <= 365; day++ {
		o.wait(24 * time.Hour)
		if rollout := rolloutsOfAYear[day]; rollout != nil {
			rollout(o)
			o.followRollout(day, connect)
			continue
		}
		o.spendQuietDay(day)
	}
	t.Logf("after a year: %s", o.describeSize())
}

// spendQuietDay may have a new leader, or an agent that is offline for the night.
func (o *oracle) spendQuietDay(day int) {
	if day%30 == 0 {
		o.elect()
	}
	away := o.gpus[day%len(o.gpus)]
	if day%17 == 0 {
		o.signOff(away)
	}
	runs := o.countCellRuns()
	o.step()
	o.wantQuietNight()
	away.offline = false
	o.signedOff = nil
	o.step()
	if more := o.countCellRuns() - runs; more > 0 {
		o.t.Fatalf("day %d has %d runs, although nothing has changed", day, more)
	}
}

// followRollout gives the operator's two commands, after which all must be well but for the job that crashes.
func (o *oracle) followRollout(day int, connect Connect) {
	o.restLong()
	if len(o.listBehind()) < teamsOfAYear/2 {
		o.t.Fatalf("after the rollout of day %d, the finding has only %q", day, o.describeBehind())
	}
	runs := o.countCellRuns()
	announced := 0
	for _, reply := range o.startRemeasure(SubmitRequest{}) {
		announced += reply.Runs
	}
	o.restLong()
	o.connect(connect).AcknowledgeAll()

	made := o.countCellRuns() - runs
	o.t.Logf("day %d: %d runs were announced, and %d were made", day, announced, made)
	if max(made-announced, announced-made) > made/5 {
		o.t.Errorf("day %d: the announcement is off by more than a fifth", day)
	}
	o.wantBehind("its runs failed there", matrixOfTeam(crashingTeam).name)
	for _, m := range lists.Keep(o.matrices, func(m *oracleMatrix) bool { return m != o.matrices[crashingTeam-1] }) {
		for _, q := range o.listQuestions(m) {
			if doubts := o.findDoubts(q); len(doubts) > 0 {
				o.t.Fatalf("day %d: %v is not trusted: %q", day, q, doubts.Messages())
			}
			o.checkQuota(q)
		}
	}
	o.restLong()
	if open := o.connect(connect).ListOpen(); len(open) > 0 {
		o.t.Fatalf("day %d: these rollouts are open: %q", day, open)
	}
}

func (o *oracle) describeSize() string {
	view := o.replica.View()
	isRecording := func(run *toyRun) bool { return run.Kind == proto.TaskRecord && run.tensors > 0 }
	recordings := lists.Keep(o.toy.runs, isRecording)
	return fmt.Sprintf("%d sweeps, %d cells, %d runs, %d recordings, and a registry of %.1f MiB", len(view.Sweeps),
		view.CountCells(), o.countCellRuns(), len(recordings), float64(o.snapshotSize())/float64(proto.MiB))
}

// RolloutStories say which sweeps open a rollout, and what its report says of other teams.
var RolloutStories = map[string]func(*testing.T, Connect){
	"a job's first sweep opens none": func(t *testing.T, connect Connect) {
		r := newToyRig(t, sameDriver(2)...)
		r.upgrade(nextDriver, r.gpus[0])
		id := r.sweepToy(proteins)
		r.sweepToy(toyMatrix{name: "proteins", axes: "seq_len: [64, 80, 96]"})
		r.wantOpen(connect)
		if report := r.connect(connect).Diff(id); !strings.Contains(report, "Raise all 2 reserves") {
			t.Errorf("its drivers are no longer compared: %s", report)
		}
	},
	"a later sweep of both drivers opens one": func(t *testing.T, connect Connect) {
		r := newToyRig(t, sameDriver(2)...)
		r.sweepToy(proteins)
		r.upgrade(nextDriver, r.gpus[0])
		r.wantOpen(connect, r.sweepToy(proteins))
	},
	"an unchanged stack opens one only for other amounts": func(t *testing.T, connect Connect) {
		r := newToyRig(t, sim.Driver)
		again := proteins
		again.remeasure = true
		r.sweepToy(proteins)
		r.toy.spoil = crash
		r.sweepToy(again)
		r.wantOpen(connect)
		r.toy.spoil = nil
		r.sweepToy(again)
		r.toy.weights += proto.GiB
		r.wantOpen(connect, r.sweepToy(again))
	},
	"a noisy job opens none": func(t *testing.T, connect Connect) {
		r := newRig(t, newCardMemory(), sim.Driver)
		r.noise = 8 * proto.MiB
		r.sweep("")
		for range 4 {
			r.submit(true, "")
			r.settle()
		}
		r.wantOpen(connect)
	},
	"stored sweeps keep their state": func(t *testing.T, connect Connect) {
		r := newToyRig(t, sameDriver(2)...)
		r.must(r.setMember("old", lastReleaseFormat))
		r.upgrade(nextDriver, r.gpus[0])
		id := r.sweepToy(proteins)
		r.must(r.setMember("old", registry.NewestCommandVersion()))
		r.settle()
		r.wantOpen(connect, id)
	},
	"a report names the jobs that it has not covered": func(t *testing.T, connect Connect) {
		r := newToyRig(t, sim.Driver)
		r.sweepToy(toyMatrix{name: "nightly", axes: proteins.axes, more: withPolicy})
		r.sweepToy(vision)
		r.changeAll(func(g *rigGPU) { g.Driver = nextDriver })
		var rollout proto.MatrixID
		for id, s := range r.replica.View().Sweeps {
			if s.Rollout != nil && s.Rollout.Verdict != nil {
				rollout = id
			}
		}
		report := r.connect(connect).Diff(rollout)
		if !strings.Contains(report, "Not covered yet: vision.") || strings.Contains(report, "every cap") {
			t.Errorf("before --remeasure, the report is %s", report)
		}
		r.night()
		report = r.connect(connect).Diff(rollout)
		if strings.Contains(report, "vision") || !strings.Contains(report, "every cap and reserve can stay") {
			t.Errorf("after --remeasure, the report is %s", report)
		}
	},
}

func (r *rig) wantOpen(connect Connect, want ...proto.MatrixID) {
	r.t.Helper()
	open := r.connect(connect).ListOpen()
	isClosed := func(id proto.MatrixID) bool { return open[id] == "" }
	if len(open) != len(want) || slices.ContainsFunc(want, isClosed) {
		r.t.Fatalf("open are %q, want %q", open, want)
	}
}
