//go:build long

package devfleet

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/proto"
)

// earlierAllClear ends the conclusion of a rollout that changed nothing, once a later one has come.
const earlierAllClear = "today's amounts may differ. No cap or reserve had to change."

// atMostTheStanding matches what matrix diff prints if it has no report.
var atMostTheStanding = regexp.MustCompile(`^(The simulated answers of nightly (are|hold) .*\n(  .*\n)*\n?)?$`)

// comparison is the document that matrix diff prints.
type comparison struct {
	diff.Document
	Standing *api.Standing `json:"standing"`
}

// The rollout of these tests: the recorded driver, the same under another name,
// and one whose context holds 40 MiB more.
const (
	nightlyMatrix = "../../../deploy/examples/nightly.yaml"
	nightlyCells  = 5
	renamedDriver = "585.10-synthetic"
	heavierDriver = "590.10-synthetic"
)

func rolloutDrivers() []config.SimulatedDriver {
	return []config.SimulatedDriver{{Driver: RecordedDriver}, {Driver: renamedDriver}, {Driver: heavierDriver, ContextOffset: "40MiB"}}
}

// onlyFirst takes the agents of the drivers to come down, and waits until the
// fleet has forgotten them.
func (w *world) onlyFirst() {
	w.t.Helper()
	w.down("agent-1", "agent-2")
	await(w.t, "only the first agent is announced", func() bool {
		list, err := w.client().Agents(w.t.Context())
		return err == nil && len(list.Agents) == 1
	})
}

// verdictOf waits until the sweep that a driver has triggered is judged.
func (w *world) verdictOf(driver string) (s proto.SweepVerdict, id proto.MatrixID) {
	w.t.Helper()
	await(w.t, "the sweep of driver "+driver+" is judged", func() bool {
		list, err := w.client().Sweeps(w.t.Context())
		if err != nil {
			return false
		}
		for _, sweep := range list.Sweeps {
			r := sweep.Rollout
			if r != nil && r.Trigger != nil && r.Trigger.Stack != nil && r.Trigger.Stack.Driver == driver && r.Verdict != nil {
				s, id = *r.Verdict, sweep.Matrix.ID
			}
		}
		return id != ""
	})
	return s, id
}

// TestRollout is a driver's rollout, from the standing order to the verdict: an
// agent with another driver joins a fleet, and nobody does anything.
func TestRollout(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Agents: 3, Drivers: rolloutDrivers()})
	w.onlyFirst()
	first := ask[coordinator.SubmitReply](w, "matrix", "submit", nightlyMatrix, "--origin", "simulated").Matrix.ID
	if r := w.finish(first); r.Counts.Certified != nightlyCells || r.Counts.Total != nightlyCells || r.Rollout == nil || r.Rollout.Policy == nil {
		t.Fatalf("the standing order came to %+v", r.Counts)
	}
	w.up("agent-1")
	same, renamed := w.verdictOf(renamedDriver)
	if same.Verdict != proto.VerdictSame || same.Summary != "same" || same.Base != first || same.Same != nightlyCells {
		t.Errorf("an identical driver under another name: %+v", same)
	}
	w.up("agent-2")
	changed, heavier := w.verdictOf(heavierDriver)
	if changed.Verdict != proto.VerdictChanged || changed.Summary != "changed: context +40 MiB" || changed.Base != renamed || changed.From.Driver != renamedDriver {
		t.Errorf("a driver with 40 MiB more context: %+v", changed)
	}
	sub := func(name string, test func(t *testing.T, w *world)) {
		t.Run(name, func(t *testing.T) {
			mine := *w
			mine.t = t
			test(t, &mine)
		})
	}
	sub("cells as by hand", func(t *testing.T, w *world) {
		for driver, id := range map[string]proto.MatrixID{renamedDriver: renamed, heavierDriver: heavier} {
			byHand := ask[coordinator.SubmitReply](w, "matrix", "submit", nightlyMatrix, "--origin", "simulated", "--set", "axes.driver="+driver)
			if byHand.Matrix.ID != id || byHand.Settled != nightlyCells || byHand.New != 0 {
				t.Errorf("driver %s by hand is %+v, by itself it was %s", driver, byHand, id)
			}
		}
	})
	sub("list and status", func(t *testing.T, w *world) {
		list := w.cli("matrix", "list")
		hasSweeps := strings.Count(list.out, "rollout policy") == 1 && strings.Count(list.out, "new driver 5") == 2
		hasRaise := strings.Contains(list.out, "Raise all 5 reserves by 40 MiB")
		hasAdvice := hasRaise && strings.Contains(strings.Join(strings.Fields(list.out), " "), earlierAllClear)
		if list.code != 0 || !hasSweeps || !hasAdvice {
			t.Errorf("exit code %d\n%s%s", list.code, list.out, list.errors)
		}
		s := w.cli("matrix", "status", string(heavier), "--explain")
		s.out = strings.Join(strings.Fields(s.out), " ")
		for _, want := range []string{"started automatically: agent ", "reported driver " + heavierDriver, "statistics: changed: context +40 MiB (0 cells same, 4 changed", "fleetctl matrix diff " + string(heavier)} {
			if s.code != 0 || !strings.Contains(s.out, want) {
				t.Errorf("exit code %d, no %q in\n%s", s.code, want, s.out)
			}
		}
	})
	sub("diff", func(t *testing.T, w *world) { rolloutDiff(t, w, first, renamed, heavier) })
	sub("metrics and log", func(t *testing.T, w *world) {
		if have := families(t, w.API()); !have["oomfleet_sweeps_compared"] || !have["oomfleet_rollouts_total"] || !have["oomfleet_comparisons_total"] {
			t.Error("the coordinator does not serve the metrics of rollouts")
		}
		log := w.logs()["coordinator-a"]
		for _, want := range []string{"starting a sweep automatically", "sweep compared with the one before", `summary="changed: context +40 MiB"`} {
			if !strings.Contains(log, want) {
				t.Errorf("the log does not say %q", want)
			}
		}
	})
	sub("leaders come and go", func(t *testing.T, w *world) {
		before := len(ask[sweepList](w, "matrix", "list").Sweeps)
		w.kill("coordinator-a")
		await(t, "the coordinator leads again", func() bool {
			return strings.Count(w.logs()["coordinator-a"], "msg=leading") >= 2
		})
		w.down("agent-1")
		w.up("agent-1")
		await(t, "the coordinator answers", func() bool { _, err := w.client().Sweeps(t.Context()); return err == nil })
		if after := ask[sweepList](w, "matrix", "list"); len(after.Sweeps) != before {
			t.Errorf("there were %d sweeps, and now there are %d", before, len(after.Sweeps))
		}
	})
	sub("acknowledge", func(t *testing.T, w *world) { rolloutAcknowledge(t, w, heavier) })
	sub("measure again", func(t *testing.T, w *world) { rolloutRemeasure(t, w, first) })
}

// awaitOpen waits until the metric counts so many rollouts that need a change.
func (w *world) awaitOpen(n int) {
	w.t.Helper()
	want := fmt.Sprintf("\noomfleet_rollouts_open{action=\"change\"} %d\n", n)
	await(w.t, "the metrics have "+want, func() bool {
		response, err := http.Get(w.API() + "/metrics")
		if err != nil {
			return false
		}
		defer response.Body.Close()
		text, err := io.ReadAll(response.Body)
		return err == nil && strings.Contains(string(text), want)
	})
}

func rolloutAcknowledge(t *testing.T, w *world, heavier proto.MatrixID) {
	w.awaitOpen(1)
	if list := ask[sweepList](w, "matrix", "list", "--open"); len(list.Sweeps) != 1 || list.Sweeps[0].Matrix.ID != heavier || len(list.Policies) != 1 {
		t.Errorf("%+v", list)
	}
	if s := w.cli("matrix", "acknowledge", "nightly"); s.code != 0 || !strings.HasPrefix(s.out, string(heavier)+" acknowledged") {
		t.Errorf("exit code %d: %s%s", s.code, s.out, s.errors)
	}
	w.awaitOpen(0)
	if s := w.cli("matrix", "list", "--open"); s.out != "no rollout is open\n" {
		t.Errorf("%s%s", s.out, s.errors)
	}
}

func rolloutRemeasure(t *testing.T, w *world, first proto.MatrixID) {
	submit := []string{"matrix", "submit", nightlyMatrix, "--origin", "simulated", "--set", "axes.driver=" + RecordedDriver, "--set", "axes.seq_len=128"}
	s := w.cli(append(submit, "--json")...)
	if !strings.Contains(strings.Join(strings.Fields(s.errors), " "), "--remeasure runs the cells again") {
		t.Errorf("a submission that runs nothing says %q", s.errors)
	}
	same := decode[coordinator.SubmitReply](t, s.out).Matrix.ID
	if s := w.cli("matrix", "diff", string(first), string(same)); !strings.Contains(s.out, "Nothing was compared") {
		t.Errorf("%s%s", s.out, s.errors)
	}
	again := ask[coordinator.SubmitReply](w, append(submit, "--remeasure")...).Matrix.ID
	w.finish(again)
	doc := ask[comparison](w, "matrix", "diff", "nightly").Document
	if doc.Before.Sweep.ID != same || doc.After.Sweep.ID != again || len(doc.Report.Limits) != 1 {
		t.Errorf("%s against %s: %+v", doc.After.Sweep.ID, doc.Before.Sweep.ID, doc.Report)
	}
}

func rolloutDiff(t *testing.T, w *world, first, renamed, heavier proto.MatrixID) {
	// A comparison counts the GPUs that were checked, so it changes once more after the verdict.
	await(t, "the upgraded GPU is checked", func() bool {
		answer, err := w.client().CompareSweeps(t.Context(), map[string][]string{"after": {string(heavier)}})
		return err == nil && answer.Report.Nodes != nil && answer.Report.Nodes.GPUs.Checked == 1
	})
	s := w.cli("matrix", "diff", string(renamed), string(heavier), "--json")
	doc := decode[comparison](t, s.out).Document
	if s.code != 3 || doc.Verdict != proto.VerdictChanged || doc.Summary != "changed: context +40 MiB" || doc.Counts != (diff.Counts{Changed: 4, NotCompared: 1}) ||
		doc.Basis.Origin != proto.OriginSimulated || doc.After.Driver != heavierDriver || doc.After.Torch == "" {
		t.Errorf("exit code %d, %s %+v %+v", s.code, doc.Summary, doc.Counts, doc.Basis)
	}
	// Four lengths are recorded and predict the fifth, of which only the boundary is known.
	for _, c := range doc.Cells {
		i := slices.IndexFunc(c.Measures, func(m diff.Measure) bool { return m.Name == "boundary" })
		if i < 0 || c.Measures[i].Diff != 0 || c.Job == nil || !c.Job.FitsOldQuota || c.Job.NeedAfter-c.Job.NeedBefore != 40*proto.MiB {
			t.Errorf("%s: an allocator quota does not see the context, the card does: %+v %+v", c.Name(), c.Measures, c.Job)
		}
	}
	isSame := func(s said) bool { return s.code == 0 && strings.Contains(s.out, " same; 5 cells same, 0 changed") }
	if s := w.cli("matrix", "diff", string(first), string(renamed), "--explain"); !isSame(s) {
		t.Errorf("exit code %d: %s%s", s.code, s.out, s.errors)
	}
	if s := w.cli("matrix", "diff", string(renamed), string(heavier), "--margin", "64MiB", "--explain"); !isSame(s) {
		t.Errorf("40 MiB where 64 do not matter: exit code %d: %s%s", s.code, s.out, s.errors)
	}
	// The API comes to the same.
	answer, err := w.client().CompareSweeps(t.Context(), map[string][]string{"after": {string(heavier)}})
	if err != nil {
		t.Fatal(err)
	}
	a, errA := json.Marshal(answer.Document)
	b, errB := json.Marshal(doc)
	if errA != nil || errB != nil || string(a) != string(b) {
		t.Errorf("the API says\n%s\nand the command\n%s", a, b)
	}
	for _, args := range [][]string{
		{"no-such-sweep", string(heavier)},
		{string(renamed), string(renamed)},
		{string(renamed), string(heavier), "--margin", "-1MiB"},
		{string(renamed), string(heavier), "--driver", "1.2"},
		{string(first)},
	} {
		s := w.cli(append([]string{"matrix", "diff"}, args...)...)
		if s.code != 2 || !atMostTheStanding.MatchString(s.out) {
			t.Errorf("%v: exit code %d, %s", args, s.code, s.out)
		} else {
			sentence(t, s.errors, "")
		}
	}
	again := w.cli("matrix", "diff", string(renamed), string(heavier), "--repeat")
	if again.code != 3 || !strings.Contains(again.errors, "no cell needs more recordings") {
		t.Errorf("exit code %d: %s", again.code, again.errors)
	}
}
