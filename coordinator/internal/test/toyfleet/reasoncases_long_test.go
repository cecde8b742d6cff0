//go:build long

package toyfleet

import (
	"fmt"
	"net/url"
	"strconv"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// reasonCase is a fleet, and a question whose answer has some reason.
type reasonCase struct {
	*Rig
	// query is for both routes, and quotaOnly has the parameters that formulas lack.
	query, quotaOnly url.Values
	// age is how long the coordinator has not heard from a leader.
	age time.Duration
}

// Where says which routes give a reason.
type Where int

const (
	InBoth Where = iota
	// InQuota is for a reason that formulas do not have. They agree on trust all the same, or have no piece.
	InQuota
	// InDraft is for a formula whose quota is untested meanwhile.
	InDraft
	// InPin is for the revision of a formula, which quotas do not have.
	InPin
	// OnQuota is for a question that formulas cannot be asked.
	OnQuota
)

var usualMatrix = Matrix{Name: "usual", Axes: "seq_len: [40, 60, 80]"}

func (c *reasonCase) sweepWith(search string) {
	c.SweepToy(Matrix{Name: "usual", Axes: usualMatrix.Axes, Search: search})
}
func (c *reasonCase) sweepUsual() { c.SweepToy(usualMatrix) }

func (c *reasonCase) sweepWithHabits(habits proto.Habits) {
	c.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Habits = habits }
	c.sweepUsual()
}

// sweepFalseLimit sweeps a job that needs more for fewer tokens, and asks for some number of them.
func (c *reasonCase) sweepFalseLimit(asked string) {
	c.Toy.ForParams = func(params map[string]string) proto.Bytes {
		return proto.GiB / proto.Bytes(tokensOf(params)) * 4
	}
	sweepLimit(c.Rig, "usual", usualMatrix.Axes+", params: {new_tokens: 48}")
	c.query.Set("param", "new_tokens="+asked)
}

func (c *reasonCase) remeasureWith(more proto.Bytes) {
	c.Toy.Weights += more
	matrix := usualMatrix
	matrix.Remeasure = true
	c.SweepToy(matrix)
}

func (c *reasonCase) sweepAndPin() proto.MatrixID {
	id := c.SweepToy(usualMatrix)
	c.query.Set("revision", strconv.Itoa(c.ToyAnswers().Caps(sim.Driver)[0].Revision))
	c.query.Set("driver", sim.Driver)
	return id
}

func (c *reasonCase) askComingDriver() {
	c.sweepUsual()
	c.query.Set("driver", "all,590.44")
}

// useWatchedJob replaces the toy job by one whose files the agents watch.
func (c *reasonCase) useWatchedJob(axes string) {
	c.Install(SmallScript)
	c.SubmitPolicy(axes+", driver: installed", Uncertified)
	c.Settle()
	c.query.Set("workload", "esmfold")
	c.query.Set("seq_len", "64")
}

func (c *reasonCase) importRuns(peaks ...int) {
	table := "seq_len,batch,peak_reserved_mib\n"
	for i, peak := range peaks {
		table += fmt.Sprintf("%d,1,%d\n", 10*(i+1), peak)
	}
	runs, err := runtable.Read([]byte(table), runtable.Options{Workload: Workload, GPU: sim.GPU})
	c.Must(err)
	formulas, err := runs.SplitGroups()[0].Fit()
	c.Must(err)
	_, err = c.Leader.Import(c.T.Context(), formulas)
	c.Must(err)
	c.query.Set("origin", string(proto.OriginImported))
	c.query.Del("driver")
}

var reasonCases = map[warning.Code]struct {
	where   Where
	prepare func(*reasonCase)
}{
	warning.NotCovered: {InBoth, (*reasonCase).askComingDriver},
	warning.TooLow: {InPin, func(c *reasonCase) {
		c.sweepAndPin()
		c.remeasureWith(proto.GiB)
	}},
	warning.SmallerNeedsMore: {InBoth, func(c *reasonCase) { c.sweepFalseLimit("30") }},
	warning.ExactValueOnly:   {InBoth, func(c *reasonCase) { c.sweepFalseLimit("48") }},
	warning.Stale: {InBoth, func(c *reasonCase) {
		c.sweepUsual()
		c.age = time.Minute
	}},
	warning.Draft: {InDraft, func(c *reasonCase) {
		c.SubmitToy(usualMatrix)
		for c.toyFormula(50, 1) == 0 {
			c.Step()
		}
		c.query.Set("seq_len", "78")
	}},
	warning.Missed: {InBoth, func(c *reasonCase) {
		c.SubmitToy(Matrix{Name: "usual", Axes: usualMatrix.Axes, Search: "checks: 1"})
		c.AfterCommand = func(command registry.Command, _ registry.View) {
			if command.SetCoefficients != nil {
				c.Toy.Weights = proto.GiB
			}
		}
		c.Settle()
	}},
	warning.Untested: {InBoth, func(c *reasonCase) { c.sweepWith(uncheckedSearch) }},
	warning.BeyondSweep: {InQuota, func(c *reasonCase) {
		c.sweepUsual()
		c.query.Set("seq_len", "20")
	}},
	warning.SweepFailed: {InQuota, func(c *reasonCase) {
		c.failAt(20, Crash)
		c.SweepToy(Matrix{Name: "usual", Axes: "seq_len: [20, 40, 60, 80]"})
		c.query.Set("seq_len", "20")
	}},
	warning.Extrapolated: {OnQuota, func(c *reasonCase) {
		c.importRuns(1010, 1040, 1090, 1160)
		c.quotaOnly.Set("extrapolate", "true")
	}},
	warning.Unreliable: {InQuota, func(c *reasonCase) { c.importRuns(1000, 3000, 1200, 5000, 1400, 7000, 1600) }},
	warning.OutOfDate: {InBoth, func(c *reasonCase) {
		c.sweepUsual()
		c.setFirmware(Firmware)
	}},
	warning.StandIn: {InBoth, (*reasonCase).askComingDriver},
	warning.OtherCard: {OnQuota, func(c *reasonCase) {
		c.sweepUsual()
		c.quotaOnly.Set("card_memory", "RTX 4090")
	}},
	warning.Withdrawn: {InPin, func(c *reasonCase) {
		_, err := c.Leader.Retract(c.T.Context(), coordinator.RetractRequest{Sweep: c.sweepAndPin(), Remove: true})
		c.Must(err)
	}},
	warning.HighRun: {InBoth, func(c *reasonCase) {
		id := c.SweepToy(usualMatrix)
		c.Toy.Weights += 40 * proto.MiB // in a repeat, that is too little to show that the job has grown
		middle := c.Replica.View().Sweeps[id].Cells[1:2]
		_, err := c.Leader.Repeat(c.T.Context(), coordinator.RepeatRequest{Of: id, Cells: middle, Repeats: 1})
		c.Must(err)
		c.Settle()
		c.query.Set("seq_len", "60")
	}},
	warning.AtMost: {InQuota, func(c *reasonCase) {
		c.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Trace = nil }
		c.SweepToy(Matrix{
			Name:   "usual",
			Axes:   usualMatrix.Axes,
			Search: "strategy: bisect",
			More:   "quota: {min: 2GiB}",
		})
		c.query.Set("seq_len", "60")
	}},
	warning.BandsUnknown: {InBoth, func(c *reasonCase) {
		leaveNothingToReplay(c.Rig)
		c.Toy.Noise = c.alternate(60 * proto.MiB) // so that its cap is not the one that has passed
		c.sweepWith("strategy: bisect")
		c.query.Set("seq_len", "60")
	}},
	warning.WithheldCredential: {InBoth, func(c *reasonCase) {
		token := proto.WithheldVariable{Name: "HF_TOKEN", Private: true, Credential: true}
		c.sweepWithHabits(proto.Habits{Withheld: []proto.WithheldVariable{token}})
	}},
	warning.OverCard: {InBoth, func(c *reasonCase) {
		c.Toy.Weights = c.GPUs[0].Baseline().Usable - 1500*proto.MiB
		c.SweepToy(Matrix{Name: "usual", Axes: "seq_len: [49, 50]"})
	}},
	warning.ChangedByOutput: {InBoth, func(c *reasonCase) {
		c.sweepWithHabits(proto.Habits{Leftovers: []string{"last.pt"}})
	}},
	warning.WithheldVariable: {InBoth, func(c *reasonCase) {
		c.sweepWithHabits(proto.Habits{Withheld: []proto.WithheldVariable{{Name: "DTYPE"}}})
	}},
	warning.FellShort: {InBoth, func(c *reasonCase) {
		reachUpTo(c.Rig, 10)
		c.sweepUsual()
	}},
	warning.HidesGrowth: {InBoth, func(c *reasonCase) {
		writeTokens(c.Rig)
		c.SweepCommand("python job.py {seq_len} sweep: --tokens 12", usualMatrix.Axes)
		c.query.Set("workload", Command)
	}},
	warning.RisesWithSteps: {InBoth, func(c *reasonCase) {
		c.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Steps = &proto.Steps{Rises: true} }
		c.sweepUsual()
	}},
	warning.WritesSamples: {InBoth, func(c *reasonCase) {
		steps := proto.Steps{Kinds: []proto.StepKind{{Trains: true, Count: 5}, {Module: "Net", Count: 1, Tokens: 20}}}
		c.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Steps = &steps }
		c.sweepUsual()
	}},
	warning.SameAtAllSizes: {InBoth, func(c *reasonCase) {
		padWithDigests(c.Rig, toOneSize)
		c.sweepUsual()
	}},
	warning.VariesWidely: {InBoth, func(c *reasonCase) {
		c.Toy.Noise = c.alternate(proto.GiB)
		c.sweepUsual()
	}},
	warning.Noisy: {InBoth, func(c *reasonCase) {
		c.Toy.Noise = c.alternate(60 * proto.MiB)
		c.sweepUsual()
	}},
	warning.UnusedSize: {InBoth, func(c *reasonCase) {
		padWithDigests(c.Rig, toOneBatch)
		c.SweepToy(Matrix{Name: "usual", Axes: usualMatrix.Axes + ", batch: [1, 2]"})
	}},
	warning.Simulated: {InBoth, (*reasonCase).sweepUsual},
	warning.SeveralVersions: {InQuota, func(c *reasonCase) {
		c.useWatchedJob("seq_len: [64, 65]")
		c.Install(LargeScript, c.GPUs[0])
		c.RestLong()
	}},
	warning.AgentStopped: {InQuota, func(c *reasonCase) {
		c.useWatchedJob("seq_len: [64, 65]")
		c.Leave(c.GPUs[0])
		c.RestLong()
	}},
	warning.JobReported: {InQuota, func(c *reasonCase) {
		c.useWatchedJob("seq_len: [64, 65]")
		c.Send(c.ReportAt(64, jobreport.OutOfMemory))
	}},
	warning.BelowNewest: {InPin, func(c *reasonCase) {
		c.sweepAndPin()
		c.remeasureWith(4 * proto.MiB)
	}},
	warning.NoRevision: {InPin, (*reasonCase).askComingDriver},
	warning.Restored: {InBoth, func(c *reasonCase) {
		c.Now = time.Now().Add(-2 * time.Hour) // the API reads the real clock
		c.Wait(0)
		c.sweepUsual()
		c.restoreWithout(c.GPUs[1])
	}},
	warning.Remark: {InQuota, func(c *reasonCase) {
		c.sweepUsual()
		c.GPUs[1].Odd.Context = 300 * proto.MiB
		c.check()
	}},
}

// ReasonFleet is a fleet, and a question whose answer has some reason.
type ReasonFleet struct {
	Served
	Where            Where
	Query, QuotaOnly url.Values
}

// NewReasonFleet returns a fleet whose answer to its query has a reason.
func NewReasonFleet(t *testing.T, code warning.Code) ReasonFleet {
	row, hasRow := reasonCases[code]
	if !hasRow {
		t.Fatalf("reasonCases has no row for %s", code)
	}
	return newReasonFleet(t, row.where, row.prepare)
}

// NewFleetWithOversizedPin returns a fleet whose query is for a pin, of which one size no longer fits the card.
func NewFleetWithOversizedPin(t *testing.T) ReasonFleet {
	return newReasonFleet(t, InPin, func(c *reasonCase) {
		c.sweepAndPin()
		c.Toy.Weights = 200 * proto.GiB
		c.SweepToy(Matrix{Name: "usual", Axes: "seq_len: [60]", Remeasure: true})
	})
}

func newReasonFleet(t *testing.T, where Where, prepare func(*reasonCase)) ReasonFleet {
	c := &reasonCase{Rig: NewToyRig(t, SameDriver(2)...), quotaOnly: url.Values{}}
	c.query = url.Values{
		"workload": {Workload},
		"gpu":      {sim.GPU},
		"driver":   {sim.Driver},
		"origin":   {string(proto.OriginSimulated)},
		"seq_len":  {"50"},
	}
	prepare(c)
	fleet := c.Serve()
	fleet.age = c.age
	return ReasonFleet{fleet, where, c.query, c.quotaOnly}
}
