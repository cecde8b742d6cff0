//go:build nightly && !race

// Nothing here runs beside anything else: the race detector would add ten minutes
// and find nothing.

package predict

import (
	"flag"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/coordinatortest"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var (
	sixtyFrom  = flag.Uint64("sixty-from", 8, "first seed of TestSixtySeeds; 8 plants an odd cell among the recorded ones")
	sixtySeeds = flag.Uint64("sixty-seeds", 1, "how many seeds TestSixtySeeds plays: the first takes a minute of processor time, each other some seconds")
	sixtyRuns  = flag.Bool("sixty-runs", false, "print the runs of every cell that deviates")
)

// sixtyShare is the share of cells that deviate.
const sixtyShare = 0.2

// sweep runs the matrix to its end and returns its records by name.
func (m *memory) sweep(t *testing.T, seed uint64, strategy proto.Strategy) map[string]*registry.Record {
	t.Helper()
	f := m.submitSixty(t, seed, strategy)
	for !f.settled() {
		f.round()
	}
	return f.recordsByName()
}

// submitSixty returns a fleet that has been given the matrix and has run nothing yet.
func (m *memory) submitSixty(t *testing.T, seed uint64, strategy proto.Strategy) *simFleet {
	t.Helper()
	f := &simFleet{t: t, memory: m, try: sim.Try, replica: coordinatortest.NewReplica(), card: sim.Config{Deviations: sim.Deviations{Seed: seed, Share: sixtyShare}}}
	f.predict = newBench(t).with(f.replica, m)
	source, err := os.ReadFile("../../deploy/examples/sixty.yaml")
	if err != nil {
		t.Fatal(err)
	}
	e, err := matrix.Expand(source, matrix.Options{Set: []string{"axes.driver=" + sim.Driver, "search.strategy=" + string(strategy)},
		Installed: []proto.Stack{{GPU: sim.GPU, Driver: sim.Driver, CUDA: sim.CUDA, Torch: sim.Torch}}})
	if err != nil {
		t.Fatal(err)
	}
	f.apply(registry.Command{AddSweep: &registry.AddSweep{ID: "sixty", Name: "sixty", Origin: proto.OriginSimulated, Search: e.Search, Cells: e.Cells}})
	return f
}

func (f *simFleet) recordsByName() map[string]*registry.Record {
	out := map[string]*registry.Record{}
	for _, rec := range f.replica.View().Records.All() {
		out[sixtyName(rec.Cell)] = rec
	}
	return out
}

func sixtyName(c proto.Cell) string {
	name := fmt.Sprintf("L%d", c.SeqLen)
	if c.ChunkSize > 0 {
		name += fmt.Sprintf(" c%d", c.ChunkSize)
	}
	for _, v := range c.Env {
		name += " " + v[:3]
	}
	return name
}

func spent(rec *registry.Record) (sum float64) {
	for _, r := range rec.Runs {
		sum += r.Seconds
	}
	return sum
}

// wrong says what is wrong with a settled cell; empty for nothing.
func (m *memory) wrong(t *testing.T, card sim.Config, rec *registry.Record) string {
	d := card.Deviations.Of(rec.Cell)
	key := fmt.Sprint(rec.Key.Cell, d)
	if d.Kind == sim.DeviateOrder {
		key += fmt.Sprint(card.Deviations.Seed)
	}
	truth, known := m.truths[key]
	if !known {
		var err error
		if truth, err = sim.TruthOf(card, rec.Cell); err != nil {
			t.Fatal(err)
		}
		m.truths[key] = truth
	}
	b := rec.Settled.Boundary
	if rec.Settled.State == proto.CellFailed {
		return "failed"
	}
	if d.Kind == sim.DeviateOrder {
		if lowest, highest := truth.Range(); b.Boundary < lowest || b.Boundary > highest {
			return fmt.Sprintf("wrong: %s is not from %s to %s", b.Boundary, lowest, highest)
		}
		return ""
	}
	at, _ := truth.Passes(b.Boundary)
	below, _ := truth.Passes(b.Boundary - proto.DefaultStep)
	switch {
	case !at || below:
		return fmt.Sprintf("wrong: %s, is %s", b.Boundary, truth.Boundary())
	case b.Boundary != truth.Boundary():
		return fmt.Sprintf("missed: %s, is %s", b.Boundary, truth.Boundary())
	case (d.Kind == "" || b.BandsKnown) && !slices.Equal(b.FailBands, truth.FailBands()):
		return fmt.Sprintf("bands: %v, is %v", b.FailBands, truth.FailBands())
	case d.Kind == sim.DeviateAdaptive && rec.Settled.State != proto.CellAdaptive:
		return "not told as adaptive"
	}
	return ""
}

// sixtyMost is what predict may take of the seconds of bisect, whatever deviates;
// sixtyMedian holds for half of ten seeds or more.
const (
	sixtyMost   = 0.33
	sixtyMedian = 0.26
)

// TestSixtySeeds plants many deviations in the sixty cells and holds each planting
// to no wrong or missed boundary and a share of the seconds of bisection. What
// cmd/internal/devfleet's TestSixtyCells does with one seed and whole fleets, it does
// with many and in this process.
func TestSixtySeeds(t *testing.T) {
	t.Parallel()
	m := newMemory()
	var ratios, floors []float64
	for seed := *sixtyFrom; seed < *sixtyFrom+*sixtySeeds; seed++ {
		card := sim.Config{Deviations: sim.Deviations{Seed: seed, Share: sixtyShare}}
		began := time.Now()
		bisect := m.sweep(t, seed, proto.StrategyBisect)
		predict := m.sweep(t, seed, proto.StrategyPredict)
		type sums struct {
			n    int
			b, p float64
		}
		by := map[string]*sums{}
		var all sums
		floor := 0.0
		for _, name := range slices.Sorted(maps.Keys(predict)) {
			rec := predict[name]
			kind := string(card.Deviations.Of(rec.Cell).Kind)
			if by[kind] == nil {
				by[kind] = &sums{}
			}
			for _, s := range []*sums{by[kind], &all} {
				s.n++
				s.b += spent(bisect[name])
				s.p += spent(rec)
			}
			floor += least(rec)
			if why := m.wrong(t, card, rec); why != "" {
				t.Errorf("seed %d, %s (%s): %s", seed, name, kind, why)
			}
			if *sixtyRuns && (kind != "" || len(rec.Runs) > 3) {
				t.Logf("%-12s %-8s %s", name, kind, runsOf(rec, spent(bisect[name])))
			}
		}
		var parts []string
		for _, kind := range slices.Sorted(maps.Keys(by)) {
			s := by[kind]
			parts = append(parts, fmt.Sprintf("%s %d: %.0f/%.0f", kind, s.n, s.p, s.b))
		}
		t.Logf("seed %2d: %.4f = %.0f/%.0f, floor %.4f; %s (%s)", seed, all.p/all.b, all.p, all.b, floor/all.b, strings.Join(parts, ", "), time.Since(began).Round(time.Millisecond))
		if all.p > sixtyMost*all.b {
			t.Errorf("seed %d: predict took %.0f simulated seconds, bisect %.0f: more than %.2f of them", seed, all.p, all.b, sixtyMost)
		}
		ratios = append(ratios, all.p/all.b)
		floors = append(floors, floor/all.b)
	}
	for name, of := range map[string][]float64{"predict": ratios, "floor": floors} {
		slices.Sort(of)
		t.Logf("%s of bisect: min %.3f median %.3f max %.3f", name, of[0], of[len(of)/2], of[len(of)-1])
	}
	if median := ratios[len(ratios)/2]; len(ratios) >= 10 && median > sixtyMedian {
		t.Errorf("the median is %.3f, more than %.2f", median, sixtyMedian)
	}
}

// least is what no certification does without: one pass at the boundary, the fail
// nearest below it, and a recording of the cells that a program is made from.
func least(rec *registry.Record) float64 {
	var record, pass, fail float64
	b, below := rec.Settled.Boundary.Boundary, proto.Bytes(0)
	for _, r := range rec.Runs {
		switch passed := r.Outcome == proto.OutcomePass; {
		case r.Kind == proto.TaskRecord && rec.Cell.SeqLen <= 416 && len(rec.Cell.Env) == 0:
			record = r.Seconds
		case r.Kind == proto.TaskProbe && passed && r.Quota == b:
			pass = r.Seconds
		case r.Kind == proto.TaskProbe && !passed && r.Quota < b && r.Quota >= below:
			fail, below = r.Seconds, r.Quota
		}
	}
	return record + pass + fail
}

func runsOf(rec *registry.Record, bisect float64) string {
	var s strings.Builder
	fmt.Fprintf(&s, "%.1f of %.1f:", spent(rec), bisect)
	for _, r := range rec.Runs {
		how := "fail"
		if r.Kind == proto.TaskRecord {
			how = "rec"
		} else if r.Outcome == proto.OutcomePass {
			how = "pass"
		}
		if r.Trace != nil && r.Kind == proto.TaskProbe {
			how += "!"
		}
		fmt.Fprintf(&s, " %s@%d %.1f", how, r.Quota/proto.MiB, r.Seconds)
	}
	fmt.Fprintf(&s, " => %s %s; %s", rec.Settled.State, rec.Settled.Boundary.Boundary, rec.Settled.Reason)
	return s.String()
}
