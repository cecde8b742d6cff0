//go:build long

package devfleet

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func asProblem(err error, p **api.Problem) bool { return errors.As(err, p) }

// TestCommands runs every command of an operator against one fleet.
//
// Fault: a sweep that is cancelled half-way. Then: its counts add up; agents end their runs of it,
// and what comes all the same is late.
func TestCommands(t *testing.T) {
	t.Parallel()
	w := start(t, Config{})
	w.gate.open()
	id := w.submitFile(smallMatrix)
	report := w.finish(id)
	sub := func(name string, test func(t *testing.T, w *world)) {
		t.Run(name, func(t *testing.T) {
			mine := *w
			mine.t = t
			test(t, &mine)
		})
	}
	sub("submit again", func(t *testing.T, w *world) {
		again := ask[coordinator.SubmitReply](w, "matrix", "submit", smallMatrix, "--origin", "simulated")
		if again.Matrix.ID != id || again.New != 0 || again.Known != 0 || again.Settled != smallCells {
			t.Errorf("the same matrix again gave %+v", again)
		}
		if list := ask[sweepList](w, "matrix", "list"); len(list.Sweeps) != 1 {
			t.Errorf("there are %d sweeps", len(list.Sweeps))
		}
		now := ask[sweepStatus](w, "matrix", "status", string(id)).Report
		if why := differ(now, report); why != "" || now.Counts != report.Counts {
			t.Errorf("the sweep changed: %s", why)
		}
	})
	sub("matrix list", func(t *testing.T, w *world) {
		list := ask[sweepList](w, "matrix", "list")
		s := list.Sweeps[0]
		if s.Matrix.ID != id || s.State != "settled" || s.Counts != report.Counts || s.Origin != proto.OriginSimulated {
			t.Errorf("the list says %+v", s)
		}
		if plain := w.cli("matrix", "list"); plain.code != 0 || !strings.Contains(plain.out, string(id)) {
			t.Errorf("exit code %d: %s%s", plain.code, plain.out, plain.errors)
		}
	})
	sub("unknown sweep", func(t *testing.T, w *world) {
		for _, verb := range []string{"status", "cancel"} {
			s := w.cli("matrix", verb, "no-such-sweep")
			if s.code != 2 {
				t.Errorf("%s: exit code %d", verb, s.code)
			}
			sentence(t, s.errors, "matrix list shows them")
		}
	})
	sub("agents list", func(t *testing.T, w *world) {
		drivers := map[string]bool{}
		for _, a := range ask[api.AgentList](w, "agents", "list").Agents {
			drivers[a.Stack.Driver] = true
			if a.Origin != proto.OriginSimulated || a.Stack.GPU != "NVIDIA H200" || a.ID == "" || a.PID == 0 {
				t.Errorf("there is an agent %+v", a)
			}
		}
		if len(drivers) != 2 {
			t.Errorf("agents are there for the drivers %v", drivers)
		}
	})
	sub("formula for one size", formulaForOneSize)
	sub("traces", func(t *testing.T, w *world) { tracesAreWhole(t, w, report) })
	sub("quota recommend", quotaRecommend)
	sub("metrics", metricsAreServed)
	sub("cancel", func(t *testing.T, w *world) { cancelMidway(t, w) })
}

// tracesAreWhole fetches every trace, and replays one of each kind of cell: a trace's own boundary is
// what its cell came to.
func tracesAreWhole(t *testing.T, w *world, report proto.Report) {
	list := ask[api.TraceList](w, "trace", "list").Traces
	if len(list) == 0 {
		t.Fatal("there is no trace")
	}
	known := map[proto.CellID]proto.Bytes{}
	for _, c := range report.Cells {
		known[c.ID] = c.Boundary.Boundary
	}
	boundaries, err := w.client().Boundaries(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range boundaries.Boundaries {
		if c.Check != nil {
			known[c.ID] = c.Boundary.Boundary
		}
	}
	replayed := map[string]bool{}
	for _, e := range list {
		file := filepath.Join(t.TempDir(), "trace.parquet")
		if s := w.cli("trace", "get", string(e.Ref.Digest), "-o", file); s.code != 0 {
			t.Fatalf("exit code %d: %s", s.code, s.errors)
		}
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if sum := sha256.Sum256(content); hex.EncodeToString(sum[:]) != string(e.Ref.Digest) || len(content) != int(e.Ref.Size) {
			t.Error("the file is not the trace that was asked for")
		}
		kind := fmt.Sprint(e.Cell.Batch, e.Cell.ChunkSize, e.Cell.Env)
		if !replayed[kind] {
			replayed[kind] = true
			w.wantBoundary(file, e.Cell, known[e.CellID])
		}
	}
}

// wantBoundary replays a trace at a boundary, and one step below.
func (w *world) wantBoundary(file string, cell proto.Cell, boundary proto.Bytes) {
	w.t.Helper()
	for quota, outcome := range map[proto.Bytes]string{boundary: "ok", boundary - cell.Step: "oom"} {
		s := w.cli("trace", "replay", file, "--cap", fmt.Sprint(int64(quota)), "--json")
		var replay struct {
			Outcome string `json:"outcome"`
			Wrong   int    `json:"selfcheck_mismatches"`
		}
		err := json.Unmarshal([]byte(s.out), &replay)
		hasFailed := err != nil || s.code != 0
		if hasFailed || replay.Outcome != outcome || replay.Wrong != 0 {
			w.t.Errorf("replay of %s at %d: exit code %d, %s%s; want %s", cell, quota, s.code, s.out, s.errors, outcome)
		}
	}
}

func quotaRecommend(t *testing.T, w *world) {
	known := ask[api.Recommendation](w, "quota", "recommend", "--seq-len", "384", "--origin", "simulated", "--driver", RecordedDriver)
	isCertified := known.Basis == "boundary" && known.Boundary == 11_549_016_064
	hasNoRetry := known.NoRetry != nil && *known.NoRetry >= known.Boundary
	if !isCertified || !hasNoRetry || known.Origin != proto.OriginSimulated {
		t.Errorf("a cell that was certified: %+v", known)
	}
	other := ask[api.Recommendation](w, "quota", "recommend", "--seq-len", "300", "--origin", "simulated", "--driver", RecordedDriver)
	hasAmounts := other.Boundary > 0 && other.Quota >= other.Boundary && len(other.Evidence) > 0
	if !hasAmounts || other.HasReason(warning.Extrapolated) || other.Basis == "boundary" {
		t.Errorf("a length between those that were: %+v", other)
	}
	question := []string{"quota", "recommend", "--seq-len", "384", "--origin", "simulated"}
	unnamed := ask[api.Recommendation](w, question...)
	all := ask[api.Recommendation](w, append(question, "--driver", "all")...)
	if unnamed.Quota != all.Quota || unnamed.Reserve != all.Reserve || unnamed.Reserve < known.Reserve {
		t.Errorf("without a driver: %+v, and for all drivers: %+v", unnamed, all)
	}
	for _, args := range [][]string{
		{"--seq-len", "384", "--origin", "measured"},                               // there is nothing
		{"--seq-len", "3000", "--origin", "simulated", "--driver", RecordedDriver}, // beyond the domain
	} {
		s := w.cli(append([]string{"quota", "recommend"}, args...)...)
		if s.code != 2 || s.out != "" {
			t.Errorf("%v: exit code %d, %s", args, s.code, s.out)
		}
		sentence(t, s.errors, "")
	}
}

// families reads all metrics of a process.
func families(t *testing.T, address string) map[string]bool {
	t.Helper()
	response, err := http.Get(address + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	all, err := parser.TextToMetricFamilies(response.Body)
	if err != nil {
		t.Fatalf("%s/metrics cannot be parsed: %v", address, err)
	}
	names := map[string]bool{}
	for name := range all {
		names[name] = true
	}
	return names
}

func metricsAreServed(t *testing.T, w *world) {
	have := families(t, w.API())
	for _, name := range []string{"oomfleet_cells", "oomfleet_tasks_open", "oomfleet_tasks_issued_total", "oomfleet_results_total", "oomfleet_results_late_total",
		"oomfleet_applied_index", "oomfleet_leader", "oomfleet_replays_total", "oomfleet_audit_republished_total", "process_cpu_seconds_total", "go_goroutines"} {
		if !have[name] {
			t.Errorf("the coordinator does not serve %s", name)
		}
	}
	served := regexp.MustCompile(`msg=started role=agent .* metrics=(\S+)`)
	for _, name := range w.agents() {
		found := served.FindStringSubmatch(w.logs()[name])
		if found == nil {
			t.Fatalf("%s does not log where it serves its metrics", name)
		}
		have := families(t, "http://"+found[1])
		for _, family := range []string{"oomfleet_agent_runs_total", "oomfleet_agent_faults_total", "oomfleet_agent_lease_failures_total",
			"oomfleet_agent_delivery_failures_total", "oomfleet_agent_outbox_results", "process_cpu_seconds_total"} {
			if !have[family] {
				t.Errorf("%s does not serve %s", name, family)
			}
		}
	}
}

// cancelMidway cancels a sweep while runs of it are under way: its numbers add
// up, and what was not cancelled is left alone.
func cancelMidway(t *testing.T, w *world) {
	w.gate.close()
	lengths := []string{"--set", "axes.seq_len=160,320", "--set", "axes.batch=1", "--set", "include=[]", "--set", "exclude=[]"}
	reply := ask[coordinator.SubmitReply](w, append([]string{"matrix", "submit", smallMatrix, "--origin", "simulated"}, lengths...)...)
	if reply.New != 4 {
		t.Fatalf("the matrix has %d new cells", reply.New)
	}
	client := w.client()
	await(t, "the anchors have run", func() bool {
		// Only the runs that wait now pass, so no cell of the sweep can end.
		w.gate.open()
		w.gate.close()
		r, err := client.Sweep(t.Context(), reply.Matrix.ID)
		return err == nil && len(r.Open) > 0
	})
	w.running(w.cfg.Agents)
	s := ask[api.Cancelled](w, "matrix", "cancel", string(reply.Matrix.ID))
	if s.Closed == 0 {
		t.Error("no task was taken back")
	}
	// The runs that were under way are ended, though the gate is closed.
	await(t, "the runs end", func() bool { return w.simulatedRuns() == 0 })
	w.gate.open()
	report := ask[sweepStatus](w, "matrix", "status", string(reply.Matrix.ID), "--wait").Report
	if c := report.Counts; report.State != "cancelled" || c.Total != 4 || c.Cancelled != 4 || c.Settled() != c.Total {
		t.Errorf("the cancelled sweep is %s with %+v", report.State, c)
	}
	// Cancelling again changes nothing, submitting again starts anew.
	if again := ask[api.Cancelled](w, "matrix", "cancel", string(reply.Matrix.ID)); again.Closed != 0 {
		t.Errorf("cancelling twice took %d tasks back", again.Closed)
	}
	anew := ask[coordinator.SubmitReply](w, append([]string{"matrix", "submit", smallMatrix, "--origin", "simulated"}, lengths...)...)
	done := ask[sweepStatus](w, "matrix", "status", string(anew.Matrix.ID), "--wait").Report
	if done.Counts.Certified != 4 {
		t.Errorf("submitted again it came to %+v", done.Counts)
	}
}

// simulatedRuns are the processes of runs that are under way.
func (w *world) simulatedRuns() int {
	runs := 0
	for _, p := range living(w.t, w.program) {
		if strings.HasSuffix(p.args, "internal simrun") {
			runs++
		}
	}
	return runs
}

func formulaForOneSize(t *testing.T, w *world) {
	for length, want := range map[string]int{"300": 1, "3000": 0} {
		list := ask[api.CoefficientList](w, "coefficients", "get", "--target=cap", "--driver="+RecordedDriver, "--env=none", "--chunk-size=0", "--batch=1", "--seq-len="+length)
		if len(list.Coefficients) != want {
			t.Errorf("length %s has %d formulas, want %d", length, len(list.Coefficients), want)
		}
	}
}

// sweepList is what matrix list --json prints.
type sweepList struct {
	api.SweepList
	Rollouts []api.RolloutSummary `json:"rollouts"`
	Policies []rollout.Policy     `json:"policies"`
	Blocked  []rollout.Blocked    `json:"blocked"`
}
