package fit

import (
	"encoding/csv"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// The promise: allocated within 0.1 %, reserved and process within 2.5 %.
var promise = map[Target]float64{Allocated: 0.001, Reserved: 0.025, Process: 0.025}

// Each length and batch in turn is held out and predicted from all the others,
// the ends of the domain and the largest batches too.
func TestESMFoldLeaveOneOut(t *testing.T) {
	points := realRuns(t, 0)
	cells := gather(sorted(points), direct(Allocated, "").read)
	hits, tries := map[Target]int{}, 0
	for _, cell := range cells {
		held := func(p Point) bool { return p.SeqLen == cell.seqLen && p.Batch == cell.batch }
		out := filter(points, held)[0]
		tries++
		for _, m := range mustFit(t, filter(points, func(p Point) bool { return !held(p) })) {
			if rel := math.Abs(m.against(out).Rel); rel > promise[m.Target] {
				t.Errorf("%s at L%d B%d is off by %.3f %%", m.Target, out.SeqLen, out.Batch, 100*rel)
			}
			if m.Predict(out.SeqLen, out.Batch).holds(float64(out.peak(m.Target))) {
				hits[m.Target]++
			}
		}
	}
	for target := range promise {
		t.Logf("%s: %d of %d inside the 95 %% interval", target, hits[target], tries)
		if float64(hits[target]) < 0.88*float64(tries) { // 95 % of 18, less one
			t.Errorf("%s: only %d of %d", target, hits[target], tries)
		}
	}
}

// From lengths up to 448, mostly of batch 1, the long sequence and the large
// batches follow, marked as extrapolated.
func TestESMFoldExtrapolates(t *testing.T) {
	known := func(p Point) bool { return p.SeqLen <= 448 && p.Batch <= 2 || p.SeqLen == 128 && p.Batch == 4 }
	points := realRuns(t, 0)
	models := mustFit(t, filter(points, known))
	for _, out := range filter(points, func(p Point) bool { return !known(p) }) {
		for _, m := range models {
			p := m.Predict(out.SeqLen, out.Batch)
			if rel := math.Abs(m.against(out).Rel); rel > promise[m.Target] || !p.holds(float64(out.peak(m.Target))) {
				t.Errorf("%s at L%d B%d: off by %.3f %%, %+v", m.Target, out.SeqLen, out.Batch, 100*rel, p)
			}
			if want := out.SeqLen == 256 && out.Batch <= 4; p.InDomain != want {
				t.Errorf("L%d B%d in domain: %v", out.SeqLen, out.Batch, p.InDomain)
			}
		}
	}
}

func TestESMFoldTermsMeanWhatTheySay(t *testing.T) {
	models := mustFit(t, realRuns(t, 0))
	allocated, process := model(t, models, Allocated), model(t, models, Process)
	// cuBLAS holds 33 MiB: the peak at L256 drops by that with CUBLAS_WORKSPACE_CONFIG=:0:0.
	if ws, _ := term(allocated, "workspaces"); math.Abs(ws.Value-33<<20) > 5e6 {
		t.Errorf("workspaces %+v", ws)
	}
	// Triangle attention holds two float32 tensors of 4 heads: 32 bytes x B x L^3.
	if cube, _ := term(allocated, "BL3"); cube.Lo > 32 || cube.Hi < 32 || cube.Hi-cube.Lo > 0.5 {
		t.Errorf("BL3 %+v", cube)
	}
	if w, _ := term(allocated, "weights"); w.Value != esmfold || w.Lo != w.Hi {
		t.Errorf("weights %+v", w)
	}
	if mod, _ := term(process, "modules"); math.Abs(mod.Value-73400320) > 1e6 {
		t.Errorf("modules %+v", mod)
	}
	if want := (Domain{SeqLen: [2]int{64, 640}, Batch: [2]int{1, 8}}); process.Domain != want || process.Points != 18 {
		t.Errorf("domain %+v from %d points", process.Domain, process.Points)
	}
}

// With three lengths the powers cannot all be told apart. The fit then claims
// fewer terms, and its intervals still hold everything else that was measured.
func TestESMFoldThreeLengths(t *testing.T) {
	points := realRuns(t, 0)
	three := filter(points, func(p Point) bool { return p.Batch == 1 && slices.Contains([]int{128, 256, 384}, p.SeqLen) })
	few, all := mustFit(t, three), mustFit(t, points)
	for i, m := range few {
		for _, p := range points {
			if !m.Predict(p.SeqLen, p.Batch).holds(float64(p.peak(m.Target))) {
				t.Errorf("%s at L%d B%d is outside %+v", m.Target, p.SeqLen, p.Batch, m.Predict(p.SeqLen, p.Batch))
			}
		}
		a, b := m.Predict(640, 1), all[i].Predict(640, 1)
		if a.Hi-a.Lo < 3*(b.Hi-b.Lo) || a.InDomain {
			t.Errorf("%s: three points claim %+v, all claim %+v", m.Target, a, b)
		}
	}
}

// What was reserved after loading is the slack at length 0: known, it takes the
// place of a shorter run.
func TestLoadedReservedAnchorsTheSlack(t *testing.T) {
	points := realRuns(t, 0)
	with := filter(points, func(p Point) bool { return p.Batch == 1 && slices.Contains([]int{256, 300, 320, 384}, p.SeqLen) })
	var without []Point
	for _, p := range with {
		p.LoadedReserved = 0
		without = append(without, p)
	}
	a, b := mustFit(t, with)[1], mustFit(t, without)[1]
	slackA, _ := term(a, "slack")
	slackB, _ := term(b, "slack")
	const loaded = 8669626368 - esmfold
	if math.Abs(slackA.Value-loaded) > 5e7 || math.Abs(slackB.Value-loaded) < 1e8 || slackA.Hi-slackA.Lo > slackB.Hi-slackB.Lo {
		t.Errorf("slack with the loaded state %+v, without %+v", slackA, slackB)
	}
}

// Chunked, no cubic is left, and from batch 2 on another place binds (a copied
// bias of B*L^3): no one sum holds, so the fit keeps to batch 1 and says so.
func TestESMFoldChunked(t *testing.T) {
	points := realRuns(t, 64)
	models := mustFit(t, points)
	for _, m := range models {
		if m.Domain.Batch != [2]int{1, 1} || m.Points != 7 || !strings.Contains(strings.Join(m.Notes, "\n"), "left out") {
			t.Errorf("%s: domain %+v, %d points, notes %q", m.Target, m.Domain, m.Points, m.Notes)
		}
		if m.ResidualMaxRel > promise[m.Target] {
			t.Errorf("%s misses %+v", m.Target, m.Worst)
		}
		two := filter(points, func(p Point) bool { return p.Batch == 2 && p.SeqLen == 256 })[0]
		if p := m.Predict(256, 2); p.InDomain || !p.holds(float64(two.peak(m.Target))) {
			t.Errorf("%s at batch 2: %+v, measured %d", m.Target, p, two.peak(m.Target))
		}
	}
	if cube, ok := term(models[0], "BL3"); ok && cube.Value != 0 {
		t.Errorf("a cubic term with chunks: %+v", cube)
	}
}

// articlePoints reads the user's table. It says gb; 1e9 is taken here.
func articlePoints(t *testing.T) []Point {
	t.Helper()
	f, err := os.Open("testdata/article_rtx5090.csv")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	rows, err := csv.NewReader(f).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	number := func(text string) int64 {
		if text == "" {
			return 0
		}
		v, err := strconv.ParseFloat(text, 64)
		if err != nil {
			t.Fatal(err)
		}
		return int64(math.Round(v * 1e9))
	}
	var out []Point
	for _, r := range rows[1:] {
		if r[2] != "" { // another environment, another group
			continue
		}
		out = append(out, Point{SeqLen: int(number(r[0]) / 1e9), Batch: int(number(r[1]) / 1e9), Weights: number(r[3]),
			Allocated: number(r[4]), Reserved: number(r[5]), Process: number(r[6]), Rounding: 5e7})
	}
	return out
}

// The article claims 16 GB of weights, but its peaks start below that and their
// constant is 13.4 GB.
func TestArticleWeightsConflict(t *testing.T) {
	models := mustFit(t, articlePoints(t))
	if len(models) != 3 {
		t.Fatalf("%d models", len(models))
	}
	for _, m := range models {
		if !strings.Contains(strings.Join(m.Notes, "\n"), "weights conflict: 14.90 GiB are stated, but L128 B1 peaked at ") {
			t.Errorf("%s: notes %q", m.Target, m.Notes)
		}
	}
	w, _ := term(models[0], "weights")
	if math.Abs(w.Value-13.4e9) > 1e8 || w.Lo < 12e9 || w.Hi > 16e9 {
		t.Errorf("constant %+v", w)
	}
	// Process was written down twice, 0.1 to 0.2 GB apart.
	if process := models[2]; process.RunToRun == 0 {
		t.Error("repeats of process differ, and run-to-run spread is 0")
	}
}

// The same claim is caught where every peak is above it.
func TestWeightsConflictInTheConstant(t *testing.T) {
	tr := truth{weights: 8e9, bl: 1e6, bl2: 8000}
	var points []Point
	for _, l := range []int{256, 320, 384, 448, 512, 640, 768} {
		points = append(points, Point{SeqLen: l, Batch: 1, Allocated: int64(tr.allocated(l, 1)), Weights: 8.5e9})
	}
	m := mustFit(t, points)[0]
	if w, _ := term(m, "weights"); !strings.Contains(strings.Join(m.Notes, "\n"), "weights conflict") || math.Abs(w.Value-8e9) > 1e7 {
		t.Errorf("weights %+v, notes %q", w, m.Notes)
	}
}
