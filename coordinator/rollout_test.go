package coordinator

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/coordinator/outage"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The drivers of these tests.
const newDriver, thirdDriver = "590.10", "591.1"

// matrixWithPolicy returns a matrix with a standing order.
func matrixWithPolicy(lengths, rollout string) string {
	return fmt.Sprintf(`apiVersion: oomfleet/v1
name: nightly
workload: {name: "mine:run"}
target: {gpu: "%s"}
axes: {seq_len: %s}
rollout: %s
`, gpu, lengths, rollout)
}

// town is a fleet with agents of several drivers.
type town struct {
	*fleet
	c *Coordinator
}

func newTown(t *testing.T) *town {
	w := &town{fleet: newFleet(t)}
	w.c, _ = w.start()
	return w
}

// settleIn announces an agent and lets it work; extra is what its context holds
// more than the first driver's.
func (w *town) settleIn(driver string, extra proto.Bytes) (stop func()) {
	w.t.Helper()
	return w.settleWith(proto.Stack{GPU: gpu, Driver: driver, CUDA: "13.0", Torch: "2.11.0"}, extra)
}

// settleWith is settleIn for a whole stack.
func (w *town) settleWith(stack proto.Stack, extra proto.Bytes) (stop func()) {
	w.t.Helper()
	driver := stack.Driver
	w.announce(proto.AgentInfo{ID: proto.AgentID("on-" + strings.ReplaceAll(driver+strings.TrimPrefix(stack.Torch, "2.11.0"), ".", "-")), Origin: proto.OriginMeasured, Stack: stack})
	return w.background(func(ctx context.Context) error {
		for ctx.Err() == nil {
			d, err := w.queue.Next(ctx, stack.Pool(proto.OriginMeasured))
			if err != nil {
				continue
			}
			task, err := d.Task()
			if err != nil {
				return err
			}
			r := runOf(task, "agent")
			r.Stack = stack
			if m := &r.Evidence.Meters; m.Context != nil {
				context, process := *m.Context+extra, *m.ProcessPeak+extra
				m.Context, m.ProcessPeak = &context, &process
			}
			if err := w.queue.Report(ctx, r); err != nil && ctx.Err() == nil {
				return err
			}
			if err := d.Ack(ctx); err != nil && ctx.Err() == nil {
				return err
			}
		}
		return nil
	})
}

func (w *town) announce(a proto.AgentInfo) {
	w.t.Helper()
	if err := w.queue.Announce(w.ctx, a, time.Hour); err != nil {
		w.t.Fatal(err)
	}
}

func (w *town) order(source string) proto.MatrixID {
	w.t.Helper()
	reply, err := w.c.Submit(w.ctx, SubmitRequest{Source: source, Origin: proto.OriginMeasured})
	if err != nil {
		w.t.Fatal(err)
	}
	return reply.Matrix.ID
}

// started waits for the sweep that a driver's agent has triggered.
func (w *town) started(driver string) proto.MatrixID {
	w.t.Helper()
	var id proto.MatrixID
	w.wait("the sweep of driver "+driver, func(v registry.View) bool {
		for _, s := range v.Sweeps {
			if t := rollout.Trigger(s); t != nil && t.Stack != nil && t.Stack.Driver == driver {
				id = s.ID
			}
		}
		return id != ""
	})
	return id
}

// judged waits for the verdict of a sweep that says one thing.
func (w *town) judged(id proto.MatrixID, word proto.VerdictWord) proto.SweepVerdict {
	w.t.Helper()
	v := w.wait(fmt.Sprintf("the verdict %q on %s", word, id), func(v registry.View) bool {
		s := v.Sweeps[id]
		return s != nil && s.Rollout != nil && s.Rollout.Verdict != nil && s.Rollout.Verdict.Verdict == word
	})
	return *v.Sweeps[id].Rollout.Verdict
}

// audits waits until the leader has looked at the queue and the agents again.
func (w *town) audits(q *counting) {
	w.t.Helper()
	for seen := q.asked.Load(); q.asked.Load() < seen+3; {
		select {
		case <-w.ctx.Done():
			w.t.Fatal("the leader does not look any more")
		case <-q.looked:
		}
	}
}

// counting is a queue that tells how often it was audited; each audit is
// followed by a look at the agents.
type counting struct {
	queue.Queue
	asked  atomic.Int64
	looked chan struct{}
}

func (q *counting) Waiting(ctx context.Context) (map[proto.TaskID]bool, error) {
	q.asked.Add(1)
	select {
	case q.looked <- struct{}{}:
	default:
	}
	return q.Queue.Waiting(ctx)
}

// count puts a counting queue into a fleet that has not begun.
func count(f *fleet) *counting {
	q := &counting{Queue: f.queue, looked: make(chan struct{}, 1)}
	f.queue = q
	return q
}

func TestNewStackIsSweptAndJudged(t *testing.T) {
	for name, c := range map[string]struct {
		extra   proto.Bytes
		word    proto.VerdictWord
		summary string
	}{
		"more context": {40 * proto.MiB, proto.VerdictChanged, "changed: context +40 MiB"},
		"less context": {-40 * proto.MiB, proto.VerdictChanged, "changed: context -40 MiB"},
		"another name": {0, proto.VerdictSame, "same"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newTown(t)
			w.settleIn(driver, 0)
			first := w.order(matrixWithPolicy("[64, 66, 68, 72]", "{on: new-stack}"))
			w.settled(first)
			w.settleIn(newDriver, c.extra)
			id := w.started(newDriver)
			verdict := w.judged(id, c.word)
			if verdict.Base != first || verdict.Summary != c.summary || verdict.From.Driver != driver || verdict.To.Driver != newDriver ||
				verdict.To.Torch != "2.11.0" || verdict.Same+verdict.Changed != 4 {
				t.Errorf("%+v", verdict)
			}
			s := w.registry.View().Sweeps[id]
			if tr := s.Rollout.Trigger; tr.Kind != proto.TriggerNewStack || tr.Of != first || tr.Agent != "on-590-10" || s.Standing() {
				t.Errorf("%+v", s.Rollout)
			}
			// By hand it is the same sweep.
			byHand, err := w.c.Submit(w.ctx, SubmitRequest{
				Source: matrixWithPolicy("[64, 66, 68, 72]", "{on: new-stack}"),
				Set:    []string{"axes.driver=" + newDriver},
				Origin: proto.OriginMeasured,
			})
			if err != nil || byHand.Matrix.ID != id || byHand.New != 0 || byHand.Settled != 4 {
				t.Errorf("by hand: %+v, %v", byHand, err)
			}
			w.counted(map[string]float64{
				`oomfleet_rollouts_total{result="queued"}`: 1,
				`oomfleet_sweeps_compared{origin="measured",verdict="` + strings.ReplaceAll(string(c.word), " ", "_") + `"}`: 1,
				`oomfleet_sweeps_compared{origin="measured",verdict="need_more"}`:                                            0,
			})
		})
	}
}

// TestNewTorchIsSweptAndJudged: the cells run again, boundaries included, and the results
// of the old version stay.
func TestNewTorchIsSweptAndJudged(t *testing.T) {
	w := newTown(t)
	leave := w.settleIn(driver, 0)
	first := w.order(matrixWithPolicy("[64, 66, 68, 72]", "{on: new-stack}"))
	before := w.settled(first)
	leave()
	w.settleWith(proto.Stack{GPU: gpu, Driver: driver, CUDA: "13.1", Torch: "2.12.0"}, 40*proto.MiB)
	id := w.started(driver)
	verdict := w.judged(id, proto.VerdictChanged)
	if verdict.Summary != "changed: context +40 MiB" || verdict.Base != first || verdict.From.Torch != "2.11.0" || verdict.To.Torch != "2.12.0" || verdict.Changed != 4 {
		t.Errorf("%+v", verdict)
	}
	after := w.settled(id)
	for _, c := range after.Cells {
		if c.State != proto.CellCertified || c.Probes < 2 || c.Torch != "2.12.0" || c.Stack.Torch != "2.12.0" {
			t.Errorf("%s by %d test runs on %+v", c.State, c.Probes, c.Stack)
		}
	}
	if !reflect.DeepEqual(w.settled(first).Cells, before.Cells) {
		t.Error("the results of the old torch have changed")
	}
	if n := len(w.registry.View().Sweeps); n != 2 || !after.Rollout.Trigger.NewTorch {
		t.Errorf("%d sweeps, the last started by %+v", n, after.Rollout.Trigger)
	}
}

func TestAMatrixRunsAgainWhenSubmittedAfterATorchUpgrade(t *testing.T) {
	w := newTown(t)
	source := strings.TrimSuffix(matrixWithPolicy("64", ""), "rollout: \n")
	leave := w.settleIn(driver, 0)
	first := w.order(source)
	w.settled(first)
	leave()
	old := proto.AgentInfo{ID: "on-" + proto.AgentID(strings.ReplaceAll(driver, ".", "-")), Origin: proto.OriginMeasured,
		Stack: proto.Stack{GPU: gpu, Driver: driver, CUDA: "13.0", Torch: "2.11.0"}}
	upgraded := old
	upgraded.Stack.Torch = "2.15.0"
	w.announce(upgraded)
	second := w.order(source)
	if second == first || w.order(source) != second {
		t.Fatalf("the sweep before the upgrade is %s, and the one after it %s", first, second)
	}
	var report proto.Report
	w.wait("a task", func(v registry.View) bool {
		report, _ = v.Report(second)
		return len(report.Open) > 0
	})
	if waits := outage.WaitsForAgents(report, []proto.AgentInfo{old}); len(waits) != 1 ||
		!strings.Contains(waits[0].Message, "has torch 2.15.0") {
		t.Errorf("with an agent of the old torch: %+v", waits)
	}
	if waits := outage.WaitsForAgents(report, []proto.AgentInfo{old, upgraded}); len(waits) != 0 {
		t.Errorf("with agents of both: %+v", waits)
	}
	w.announce(old)
	if back := w.order(source); back != first {
		t.Errorf("back on the old torch the sweep is %s, want %s", back, first)
	}
}

// slightlyMore is a larger context that is within the margin, so that one recording cannot tell it from noise.
const slightlyMore = 6 * proto.MiB

// TestUndecidedCellsAreRepeated: one cell with one recording on each side tells
// nothing about the noise, so the order's repeats are made, and then it does.
func TestUndecidedCellsAreRepeated(t *testing.T) {
	w := newTown(t)
	w.settleIn(driver, 0)
	w.settled(w.order(matrixWithPolicy("64", "{on: new-stack, repeat: 4}")))
	w.settleIn(newDriver, slightlyMore)
	id := w.started(newDriver)
	verdict := w.judged(id, proto.VerdictSame)
	again := w.settled(id + "-repeat")
	if len(again.Cells) != 2 || again.Rollout.Trigger.Of != id || again.Rollout.Trigger.Repeats < 1 || verdict.Same != 1 {
		t.Fatalf("%+v, %+v", again, verdict)
	}
	for _, c := range again.Cells {
		if c.State != proto.CellCertified || len(c.Recordings) != 1+again.Rollout.Trigger.Repeats {
			t.Errorf("%s of driver %s has %d recordings after %d repeats", c.State, c.Driver, len(c.Recordings), again.Rollout.Trigger.Repeats)
		}
	}
}

// losing is a registry that loses its leader once, at the first proposal of repeats.
type losing struct {
	*coordinatortest.Replica
	lost atomic.Bool
}

func (l *losing) Propose(ctx context.Context, cmd registry.Command) (registry.Reply, error) {
	if add := cmd.AddSweep; add != nil && strings.HasSuffix(string(add.ID), "-repeat") && !l.lost.Swap(true) {
		return registry.Reply{}, &registry.NotLeaderError{}
	}
	return l.Replica.Propose(ctx, cmd)
}

// TestRepeatsOutliveTheLeader: a leader that is lost between a verdict and its
// repeats leaves them to the next one.
func TestRepeatsOutliveTheLeader(t *testing.T) {
	w := &town{fleet: newFleet(t)}
	var err error
	if w.c, err = New(w.cfg, Deps{Registry: &losing{Replica: w.registry}, Queue: w.queue, Traces: w.traces}); err != nil {
		t.Fatal(err)
	}
	w.background(w.c.Run)
	w.settleIn(driver, 0)
	w.settled(w.order(matrixWithPolicy("64", "{on: new-stack, repeat: 4}")))
	w.settleIn(newDriver, slightlyMore)
	w.judged(w.started(newDriver), proto.VerdictSame)
}

// crowdless is a queue that cannot list its agents once it is told so.
type crowdless struct {
	queue.Queue
	broken atomic.Bool
}

func (q *crowdless) Agents(ctx context.Context) ([]proto.AgentInfo, error) {
	if q.broken.Load() {
		return nil, errors.New("bucket oomfleet_agents has history 5")
	}
	return q.Queue.Agents(ctx)
}

// TestStandingOrdersHoldUpNothing: where agents cannot be listed, standing orders
// wait, and what else is to be done is done.
func TestStandingOrdersHoldUpNothing(t *testing.T) {
	w := &town{fleet: newFleet(t)}
	q := &crowdless{Queue: w.queue}
	w.queue = q
	w.c, _ = w.start()
	w.settleIn(driver, 0)
	w.settled(w.order(matrixWithPolicy("64", "{on: new-stack}")))
	q.broken.Store(true)
	w.settled(w.submit(w.c, "[66]"))
	w.settleIn(newDriver, 0)
	q.broken.Store(false)
	w.started(newDriver)
}

func TestRepeatByHand(t *testing.T) {
	w := newTown(t)
	w.settleIn(driver, 0)
	id := w.order(matrixWithPolicy("64", "{on: new-stack}"))
	report := w.settled(id)
	reply, err := w.c.Repeat(w.ctx, RepeatRequest{Of: id, Cells: []proto.CellID{report.Cells[0].ID}, Repeats: 2})
	if err != nil {
		t.Fatal(err)
	}
	if got := w.settled(reply.Matrix.ID); len(got.Cells[0].Recordings) != 3 {
		t.Errorf("%d recordings", len(got.Cells[0].Recordings))
	}
	var refused *RefusedError
	for name, r := range map[string]RepeatRequest{
		"no cell": {Of: id, Repeats: 1}, "unknown cell": {Of: id, Cells: []proto.CellID{"00"}, Repeats: 1},
		"no repeats": {Of: id, Cells: []proto.CellID{report.Cells[0].ID}}, "too many": {Of: id, Cells: []proto.CellID{report.Cells[0].ID}, Repeats: 21},
	} {
		if _, err := w.c.Repeat(w.ctx, r); !errors.As(err, &refused) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := w.c.Repeat(w.ctx, RepeatRequest{Of: "x", Repeats: 1}); !errors.Is(err, ErrUnknownSweep) {
		t.Errorf("unknown sweep: %v", err)
	}
}

// TestNewLeaderStartsNothingTwice: leaders come and go, the new stack's sweep
// stays the one.
func TestNewLeaderStartsNothingTwice(t *testing.T) {
	f := newFleet(t)
	q := count(f)
	c, stop := f.start()
	w := &town{fleet: f, c: c}
	w.settleIn(driver, 0)
	w.settled(w.order(matrixWithPolicy("[64, 66]", "{on: new-stack}")))
	w.settleIn(newDriver, 0)
	w.settled(w.started(newDriver))
	for range 3 {
		stop()
		w.c, stop = f.start()
		w.audits(q)
	}
	if n := len(f.registry.View().Sweeps); n != 2 {
		t.Errorf("there are %d sweeps", n)
	}
}

func TestCancelEndsIt(t *testing.T) {
	f := newFleet(t)
	q := count(f)
	c, _ := f.start()
	w := &town{fleet: f, c: c}
	w.settleIn(driver, 0)
	order := matrixWithPolicy("[64, 66]", "{on: new-stack}")
	first := w.order(order)
	w.settled(first)
	// Announced only, so that its sweep waits.
	w.announce(proto.AgentInfo{ID: "idle", Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: gpu, Driver: newDriver}})
	id := w.started(newDriver)
	if _, err := w.c.Cancel(w.ctx, id); err != nil {
		t.Fatal(err)
	}
	w.audits(q)
	if n := len(f.registry.View().Sweeps); n != 2 {
		t.Fatalf("a cancelled sweep came again: %d sweeps", n)
	}
	if _, err := w.c.Cancel(w.ctx, first); err != nil {
		t.Fatal(err)
	}
	w.announce(proto.AgentInfo{ID: "idle-too", Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: gpu, Driver: thirdDriver}})
	w.audits(q)
	if n := len(f.registry.View().Sweeps); n != 2 {
		t.Fatalf("an order that has ended started a sweep: %d sweeps", n)
	}
	// Submitted again it stands again, as a sweep of its own.
	anew := w.order(order)
	if anew == first || !f.registry.View().Sweeps[anew].Standing() {
		t.Errorf("the order that has ended was revived as %s", anew)
	}
}

func TestBoundOfADay(t *testing.T) {
	f := newFleet(t)
	q := count(f)
	c, _ := f.start()
	w := &town{fleet: f, c: c}
	w.settleIn(driver, 0)
	w.settled(w.order(matrixWithPolicy("64", "{on: new-stack, max_per_day: 1}")))
	f.registry.From(time.Now()) // the bound goes by the time of the entries
	w.settleIn(newDriver, 0)
	w.started(newDriver)
	w.settleIn(thirdDriver, 0)
	w.audits(q)
	v := f.registry.View()
	if len(v.Sweeps) != 2 {
		t.Fatalf("%d sweeps", len(v.Sweeps))
	}
	w.counted(map[string]float64{`oomfleet_rollouts_total{result="held_back"}`: 1, `oomfleet_rollouts_total{result="queued"}`: 1})
}
