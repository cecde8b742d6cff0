//go:build nightly && long

package oracle

import (
	"fmt"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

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
	40: func(o *oracle) { o.Upgrade(toyfleet.NextDriver) },
	95: func(o *oracle) { o.ChangeAll(withFirmware) },
	150: func(o *oracle) {
		o.addLike().Model = toyfleet.SecondModel
		o.Settle()
	},
	205: func(o *oracle) { o.ChangeAll(toyfleet.WithNewTorch) },
	260: func(o *oracle) { o.Upgrade(toyfleet.LaterDriver, o.GPUs[0]) },
	315: func(o *oracle) {
		o.Install(toyfleet.SmallScript + "#edited")
		o.Upgrade(toyfleet.LaterDriver)
	},
}

// TestAYearOfTwentyTeams has twenty teams sweep once, and an operator run matrix submit --remeasure every night.
func TestAYearOfTwentyTeams(t *testing.T) {
	t.Parallel()
	o := newOracle(t, 1)
	o.AfterCommand = nil
	for range 6 {
		o.addLike()
	}
	o.Install(toyfleet.SmallScript)
	for team := 1; team <= teamsOfAYear; team++ {
		o.submitFile(matrixOfTeam(team), false, false)
		o.RestLong()
	}
	o.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.Env["TEAM"] == fmt.Sprint(crashingTeam) {
			toyfleet.Crash(task, result)
		}
	}
	t.Logf("after the first sweeps: %s", o.describeSize())
	for day := 1; day <= 365; day++ {
		o.Wait(24 * time.Hour)
		if rollout := rolloutsOfAYear[day]; rollout != nil {
			rollout(o)
			o.followRollout(day)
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
func (o *oracle) followRollout(day int) {
	o.RestLong()
	if len(o.ListBehind()) < teamsOfAYear/2 {
		o.T.Fatalf("after the rollout of day %d, the finding has only %q", day, o.DescribeBehind())
	}
	runs := o.CountCellRuns()
	announced := 0
	for _, reply := range o.StartRemeasure(coordinator.SubmitRequest{}) {
		announced += reply.Runs
	}
	o.RestLong()
	connect(o.Rig).AcknowledgeAll()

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
	if open := connect(o.Rig).ListOpen(); len(open) > 0 {
		o.T.Fatalf("day %d: these rollouts are open: %q", day, open)
	}
}

func (o *oracle) describeSize() string {
	view := o.Replica.View()
	isRecording := func(run *toyfleet.Run) bool { return run.Kind == proto.TaskRecord && run.Tensors > 0 }
	recordings := lists.Keep(o.Toy.Runs, isRecording)
	return fmt.Sprintf("%d sweeps, %d cells, %d runs, %d recordings, and a registry of %.1f MiB", len(view.Sweeps),
		view.CountCells(), o.CountCellRuns(), len(recordings), float64(o.SnapshotSize())/float64(proto.MiB))
}
