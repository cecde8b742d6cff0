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

func (r *Rig) connect(connect Connect) Operator {
	prepared := &reasonCase{Rig: r}
	return connect(ReasonFleet{Replica: r.Replica, CardMemory: r.Memory, Coordinator: r.Leader, prepared: prepared})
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
	40: func(o *oracle) { o.Upgrade(NextDriver) },
	95: func(o *oracle) { o.ChangeAll(withFirmware) },
	150: func(o *oracle) {
		o.addLike().Model = SecondModel
		o.Settle()
	},
	205: func(o *oracle) { o.ChangeAll(WithNewTorch) },
	260: func(o *oracle) { o.Upgrade(LaterDriver, o.GPUs[0]) },
	315: func(o *oracle) {
		o.Install(SmallScript + "#edited")
		o.Upgrade(LaterDriver)
	},
}

// PlayAYear has twenty teams sweep once, and an operator run matrix submit --remeasure every night.
func PlayAYear(t *testing.T, connect Connect) {
	o := newOracle(t, 1)
	o.AfterCommand = nil
	for range 6 {
		o.addLike()
	}
	o.Install(SmallScript)
	for team := 1; team <= teamsOfAYear; team++ {
		o.submitFile(matrixOfTeam(team), false, false)
		o.RestLong()
	}
	o.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.Env["TEAM"] == fmt.Sprint(crashingTeam) {
			Crash(task, result)
		}
	}
	t.Logf("after the first sweeps: %s", o.describeSize())
	for day := 1; day <= 365; day++ {
		o.Wait(24 * time.Hour)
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
		o.Elect()
	}
	away := o.GPUs[day%len(o.GPUs)]
	if day%17 == 0 {
		o.SignOff(away)
	}
	runs := o.CountCellRuns()
	o.Step()
	o.WantQuietNight()
	away.Offline = false
	o.Departed = nil
	o.Step()
	if more := o.CountCellRuns() - runs; more > 0 {
		o.T.Fatalf("day %d has %d runs, although nothing has changed", day, more)
	}
}

// followRollout gives the operator's two commands, after which all must be well but for the job that crashes.
func (o *oracle) followRollout(day int, connect Connect) {
	o.RestLong()
	if len(o.ListBehind()) < teamsOfAYear/2 {
		o.T.Fatalf("after the rollout of day %d, the finding has only %q", day, o.DescribeBehind())
	}
	runs := o.CountCellRuns()
	announced := 0
	for _, reply := range o.StartRemeasure(SubmitRequest{}) {
		announced += reply.Runs
	}
	o.RestLong()
	o.connect(connect).AcknowledgeAll()

	made := o.CountCellRuns() - runs
	o.T.Logf("day %d: %d runs were announced, and %d were made", day, announced, made)
	if max(made-announced, announced-made) > made/5 {
		o.T.Errorf("day %d: the announcement is off by more than a fifth", day)
	}
	o.WantBehind("its runs failed there", matrixOfTeam(crashingTeam).name)
	for _, m := range lists.Keep(o.matrices, func(m *oracleMatrix) bool { return m != o.matrices[crashingTeam-1] }) {
		for _, q := range o.listQuestions(m) {
			if doubts := o.findDoubts(q); len(doubts) > 0 {
				o.T.Fatalf("day %d: %v is not trusted: %q", day, q, doubts.Messages())
			}
			o.checkQuota(q)
		}
	}
	o.RestLong()
	if open := o.connect(connect).ListOpen(); len(open) > 0 {
		o.T.Fatalf("day %d: these rollouts are open: %q", day, open)
	}
}

func (o *oracle) describeSize() string {
	view := o.Replica.View()
	isRecording := func(run *Run) bool { return run.Kind == proto.TaskRecord && run.Tensors > 0 }
	recordings := lists.Keep(o.Toy.Runs, isRecording)
	return fmt.Sprintf("%d sweeps, %d cells, %d runs, %d recordings, and a registry of %.1f MiB", len(view.Sweeps),
		view.CountCells(), o.CountCellRuns(), len(recordings), float64(o.SnapshotSize())/float64(proto.MiB))
}

// RolloutStories say which sweeps open a rollout, and what its report says of other teams.
var RolloutStories = map[string]func(*testing.T, Connect){
	"a job's first sweep opens none": func(t *testing.T, connect Connect) {
		r := NewToyRig(t, SameDriver(2)...)
		r.Upgrade(NextDriver, r.GPUs[0])
		id := r.SweepToy(Proteins)
		r.SweepToy(Matrix{Name: "proteins", Axes: "seq_len: [64, 80, 96]"})
		r.wantOpen(connect)
		if report := r.connect(connect).Diff(id); !strings.Contains(report, "Raise all 2 reserves") {
			t.Errorf("its drivers are no longer compared: %s", report)
		}
	},
	"a later sweep of both drivers opens one": func(t *testing.T, connect Connect) {
		r := NewToyRig(t, SameDriver(2)...)
		r.SweepToy(Proteins)
		r.Upgrade(NextDriver, r.GPUs[0])
		r.wantOpen(connect, r.SweepToy(Proteins))
	},
	"an unchanged stack opens one only for other amounts": func(t *testing.T, connect Connect) {
		r := NewToyRig(t, sim.Driver)
		again := Proteins
		again.Remeasure = true
		r.SweepToy(Proteins)
		r.Toy.Spoil = Crash
		r.SweepToy(again)
		r.wantOpen(connect)
		r.Toy.Spoil = nil
		r.SweepToy(again)
		r.Toy.Weights += proto.GiB
		r.wantOpen(connect, r.SweepToy(again))
	},
	"a noisy job opens none": func(t *testing.T, connect Connect) {
		r := NewRig(t, NewCardMemory(), sim.Driver)
		r.Noise = 8 * proto.MiB
		r.Sweep("")
		for range 4 {
			r.Submit(true, "")
			r.Settle()
		}
		r.wantOpen(connect)
	},
	"stored sweeps keep their state": func(t *testing.T, connect Connect) {
		r := NewToyRig(t, SameDriver(2)...)
		r.Must(r.SetMember("old", LastReleaseFormat))
		r.Upgrade(NextDriver, r.GPUs[0])
		id := r.SweepToy(Proteins)
		r.Must(r.SetMember("old", registry.NewestCommandVersion()))
		r.Settle()
		r.wantOpen(connect, id)
	},
	"a report names the jobs that it has not covered": func(t *testing.T, connect Connect) {
		r := NewToyRig(t, sim.Driver)
		r.SweepToy(Matrix{Name: "nightly", Axes: Proteins.Axes, More: WithPolicy})
		r.SweepToy(Vision)
		r.ChangeAll(func(g *GPU) { g.Driver = NextDriver })
		var rollout proto.MatrixID
		for id, s := range r.Replica.View().Sweeps {
			if s.Rollout != nil && s.Rollout.Verdict != nil {
				rollout = id
			}
		}
		report := r.connect(connect).Diff(rollout)
		if !strings.Contains(report, "Not covered yet: vision.") || strings.Contains(report, "every cap") {
			t.Errorf("before --remeasure, the report is %s", report)
		}
		r.Night()
		report = r.connect(connect).Diff(rollout)
		if strings.Contains(report, "vision") || !strings.Contains(report, "every cap and reserve can stay") {
			t.Errorf("after --remeasure, the report is %s", report)
		}
	},
}

func (r *Rig) wantOpen(connect Connect, want ...proto.MatrixID) {
	r.T.Helper()
	open := r.connect(connect).ListOpen()
	isClosed := func(id proto.MatrixID) bool { return open[id] == "" }
	if len(open) != len(want) || slices.ContainsFunc(want, isClosed) {
		r.T.Fatalf("open are %q, want %q", open, want)
	}
}
