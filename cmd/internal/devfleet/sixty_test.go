//go:build nightly && long

package devfleet

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

// The sixty cells of both strategies, and how long a sweep of them may take on a
// machine that is busy with other things.
const (
	sixtyMatrix   = "../../../deploy/examples/sixty.yaml"
	sixtyCells    = 60
	sixtyDocument = "../../../docs/measured/sixty-simulated.txt"
	sixtyPatience = 8 * time.Minute
)

const rewriteCommand = "go test -tags long,nightly ./cmd/internal/devfleet -run TestSixtyCells -rewrite"

// The deviations of the document: one cell in five, as few as a search may be
// judged by. Of the seeds from 1 on, 4 is the first that plants exactly twelve.
const (
	deviationShare       = 0.2
	defaultDeviationSeed = 4
)

var (
	deviationSeed = flag.Uint64("deviation-seed", defaultDeviationSeed, "seed of the deviations planted in the sixty cells")
	rewriteSixty  = flag.Bool("rewrite", false, "write "+sixtyDocument+" from this run")
)

// judged is one cell of a sweep, held to what its runs really come to.
type judged struct {
	proto.CellReport
	truth sim.Truth
	// wrong: not the edge that it claims to be. It does not pass, or the step
	// below it passes; where runs differ, it is no run's boundary.
	wrong bool
	// missed: an edge, but larger quotas fail. bands: fail bands that are there
	// are not told, or others are.
	missed, bands bool
}

// TestSixtyCells runs the same matrix with both strategies on agents of which
// one cell in five and more deviates from what the predictor knows.
func TestSixtyCells(t *testing.T) {
	t.Parallel()
	card := sim.Config{Deviations: sim.Deviations{Seed: *deviationSeed, Share: deviationShare}}
	t.Logf("-deviation-seed=%d", *deviationSeed)
	truths := map[proto.CellID]sim.Truth{}
	bisect := sixty(t, card, proto.StrategyBisect, truths)
	predict := sixty(t, card, proto.StrategyPredict, truths)

	planted := map[sim.DeviationKind]int{}
	for _, c := range predict {
		planted[c.truth.Deviation.Kind]++
	}
	if n := sixtyCells - planted[""]; n < sixtyCells/5 || len(planted) != 4 {
		t.Errorf("seed %d plants %v: too few to judge by, take another", *deviationSeed, planted)
	}
	text := sixtyText(bisect, predict)
	t.Logf("\n%s", text)
	for _, c := range predict {
		kind := c.truth.Deviation.Kind
		switch {
		case c.State == proto.CellFailed || c.wrong:
			t.Errorf("predict, wrong: %s", c.sentence())
		case (c.missed || c.bands) && (kind == "" || c.BandsKnown):
			// What a cell does that deviates, only probes tell, and they see one
			// edge; then it must not say that it knows the bands.
			t.Errorf("predict, %s", c.sentence()+c.faults())
		case kind == sim.DeviateAdaptive && c.State != proto.CellAdaptive:
			t.Errorf("predict: an adaptive cell is not told as such: %s", c.sentence())
		}
	}
	b, p := seconds(bisect), seconds(predict)
	t.Logf("predict took %.3f of the GPU-seconds of bisect", p/b)
	// Over all cells, those that deviate included. Other seeds plant more of what
	// costs most; what they come to is below otherSeeds in the document.
	most := 0.26 // a quarter, and a little for recording the longest sizes, which the fit needs
	if *deviationSeed != defaultDeviationSeed {
		most = 0.33
	}
	if p > most*b {
		t.Errorf("predict took %.0f simulated GPU-seconds, bisect %.0f: more than %.2f of them", p, b, most)
	}
	if *deviationSeed == defaultDeviationSeed {
		holdDocument(t, text)
	}
}

// sixty runs the matrix with a strategy in a fleet of its own and judges each
// cell. Truths are the same for both; they are found out once.
func sixty(t *testing.T, card sim.Config, strategy proto.Strategy, truths map[proto.CellID]sim.Truth) []judged {
	t.Helper()
	args := []string{"--sim-driver", RecordedDriver}
	for _, a := range card.Flags() {
		if !strings.HasPrefix(a, "--card=") { // each agent's own
			args = append(args, "--sim-arg", a)
		}
	}
	var cells []judged
	// A fleet of its own that ends before the next one starts.
	t.Run(string(strategy), func(t *testing.T) {
		// A lease that no busy machine outlasts: a task that is delivered
		// again may go another way, and would cost other seconds.
		w := start(t, Config{Agents: 3, AgentArgs: args, Lease: time.Minute})
		began := time.Now()
		reply := ask[coordinator.SubmitReply](w, "matrix", "submit", sixtyMatrix, "--origin", "simulated",
			"--set", "axes.driver="+RecordedDriver, "--set", "search.strategy="+string(strategy))
		report := w.settledWithin(reply.Matrix.ID, sixtyPatience)
		t.Logf("%s took %s", strategy, time.Since(began).Round(time.Second))
		if report.Counts.Total != sixtyCells {
			t.Fatalf("the matrix has %d cells", report.Counts.Total)
		}
		for _, c := range report.Cells {
			truth, known := truths[c.ID]
			if !known {
				var err error
				if truth, err = sim.TruthOf(card, identity(c)); err != nil {
					t.Fatal(err)
				}
				truths[c.ID] = truth
			}
			cells = append(cells, judgeCell(c, truth))
		}
	})
	if len(cells) != sixtyCells {
		t.Fatalf("%s judged %d cells", strategy, len(cells))
	}
	return cells
}

// settledWithin waits until a sweep has settled.
func (w *world) settledWithin(id proto.MatrixID, patience time.Duration) proto.Report {
	w.t.Helper()
	client := w.client()
	limit := time.NewTimer(patience)
	defer limit.Stop()
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	for {
		select {
		case <-limit.C:
			w.t.Fatalf("the sweep has not settled after %s", patience)
		case <-tick.C:
			if r, err := client.Sweep(w.t.Context(), id); err == nil && r.State == "settled" {
				return r
			}
		}
	}
}

func judgeCell(c proto.CellReport, truth sim.Truth) judged {
	j := judged{CellReport: c, truth: truth}
	b := c.Boundary.Boundary
	if truth.Deviation.Kind == sim.DeviateOrder {
		lowest, highest := truth.Range()
		j.wrong = b < lowest || b > highest
		return j
	}
	at, _ := truth.Passes(b)
	below, _ := truth.Passes(b - proto.DefaultStep)
	j.wrong = !at || below
	j.missed = !j.wrong && b != truth.Boundary()
	j.bands = !slices.Equal(c.FailBands, truth.FailBands())
	return j
}

// sentence is what there is to say against a cell.
func (j judged) sentence() string {
	lowest, highest := j.truth.Range()
	want := highest.String()
	if lowest != highest {
		want = fmt.Sprintf("%s to %s", lowest, highest)
	}
	kind := "plain"
	if d := j.truth.Deviation; d.Kind != "" {
		kind = fmt.Sprintf("%s by %s", d.Kind, d.Bytes)
	}
	return fmt.Sprintf("%s (%s): %s, boundary %s, is %s", identity(j.CellReport), kind, j.State, j.Boundary.Boundary, want)
}

func seconds(cells []judged) (sum float64) {
	for _, c := range cells {
		sum += c.GPUSeconds
	}
	return sum
}

func number(cells []judged, is func(judged) bool) (n int) {
	for _, c := range cells {
		if is(c) {
			n++
		}
	}
	return n
}
