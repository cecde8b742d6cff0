package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/cmd/internal/cli/tablefit"
	fitcmd "github.com/oomfleet/oomfleet/cmd/internal/tools/cli/fit"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

const articleFile = "testdata/article_rtx5090.csv"

// writeFile writes a test's own file.
func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// fitRuns runs fit runs --json and keeps its document in a file.
func fitRuns(t *testing.T, args ...string) (all []proto.Coefficients, file, stderr string) {
	t.Helper()
	stdout, stderr, code := fleetctl(t, append([]string{"fit", "runs", "--json"}, args...)...)
	if code != 0 {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	var d tablefit.Document
	if err := json.Unmarshal([]byte(stdout), &d); err != nil {
		t.Fatal(err)
	}
	return d.Coefficients, writeFile(t, "coefficients.json", stdout), stderr
}

// forecastOf runs fit predict --json.
func forecastOf(t *testing.T, file string, args ...string) fitcmd.ForecastDocument {
	t.Helper()
	stdout, stderr, code := fleetctl(t, append([]string{"fit", "predict", file, "--json"}, args...)...)
	if code != 0 {
		t.Fatalf("exit %d: %s", code, stderr)
	}
	var d fitcmd.ForecastDocument
	if err := json.Unmarshal([]byte(stdout), &d); err != nil {
		t.Fatal(err)
	}
	return d
}

// realLines are the uncapped runs of one group of the real file, as lines.
func realLines(t *testing.T, keep func(realRun) bool) string {
	t.Helper()
	text, err := os.ReadFile(runsFile)
	if err != nil {
		t.Fatal(err)
	}
	var out strings.Builder
	for line := range strings.Lines(string(text)) {
		var r realRun
		if err := json.Unmarshal([]byte(line), &r); err != nil {
			t.Fatal(err)
		}
		if keep(r) {
			out.WriteString(line)
		}
	}
	return out.String()
}

func defaultRun(r realRun) bool {
	return r.Model == "esmfold_v1" && r.Stem == "bfloat16" && r.Trunk == "float32" && len(r.Env) == 0 && r.CapKind == "none" && r.Outcome == "ok"
}

// TestFitLeavesOut fits a part of the real runs and predicts each of the others:
// allocated within 0.1 %, reserved and process within 2.5 %, inside the intervals.
func TestFitLeavesOut(t *testing.T) {
	type place struct{ seqLen, batch int }
	for _, c := range []struct {
		name  string
		chunk int
		out   []place
		in    bool
	}{
		{"inside", 0, []place{{320, 1}, {300, 1}, {448, 1}, {256, 3}, {128, 4}, {301, 2}}, true},
		{"beyond", 0, []place{{640, 1}, {256, 8}, {128, 8}}, false},
		{"inside, chunked", 64, []place{{384, 1}, {300, 1}}, true},
		{"beyond, chunked", 64, []place{{768, 1}}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			group := func(r realRun) bool { return defaultRun(r) && r.ChunkSize == c.chunk }
			held := func(r realRun) bool { return slices.Contains(c.out, place{r.SeqLen, r.Batch}) }
			_, file, _ := fitRuns(t, writeFile(t, "runs.jsonl", realLines(t, func(r realRun) bool { return group(r) && !held(r) })))
			seen := 0
			for line := range strings.Lines(realLines(t, func(r realRun) bool { return group(r) && held(r) })) {
				var r struct {
					realRun
					Process int64 `json:"process_peak_bytes"`
				}
				if err := json.Unmarshal([]byte(line), &r); err != nil {
					t.Fatal(err)
				}
				seen++
				d := forecastOf(t, file, "--seq-len", fmt.Sprint(r.SeqLen), "--batch", fmt.Sprint(r.Batch), "--extrapolate")
				for _, check := range []struct {
					name     string
					f        *fitcmd.Forecast
					measured int64
					within   float64
				}{{"allocated", d.Allocated, r.Allocated, 0.001}, {"reserved", d.Reserved, r.Reserved, 0.025}, {"process", d.Process, r.Process, 0.025}} {
					if rel := float64(check.f.Value)/float64(check.measured) - 1; math.Abs(rel) > check.within || check.f.Lo > check.measured || check.f.Hi < check.measured {
						t.Errorf("L%d B%d %s: %+v, measured %d, off by %.3f %%", r.SeqLen, r.Batch, check.name, *check.f, check.measured, 100*rel)
					}
				}
				if d.InDomain != c.in {
					t.Errorf("L%d B%d: in domain is %v", r.SeqLen, r.Batch, d.InDomain)
				}
			}
			if seen < len(c.out) {
				t.Errorf("only %d runs were held out", seen)
			}
		})
	}
}

// TestFitRunsOfTheWholeFile: groups never mix, capped and failed runs are
// counted, groups with too few runs are named.
func TestFitRunsOfTheWholeFile(t *testing.T) {
	all, _, stderr := fitRuns(t, runsFile)
	groups := map[string][]string{}
	for _, c := range all {
		groups[tablefit.GroupLabel(c.Group)] = append(groups[tablefit.GroupLabel(c.Group)], c.Target)
		if c.Origin != proto.OriginImported || c.QuotaKind != proto.QuotaAllocator || len(c.Model) == 0 || c.Domain.SeqLen[0] < 64 {
			t.Errorf("%+v", c)
		}
	}
	want := map[string][]string{}
	const v1 = "esmfold model=esmfold_v1 recycles=1 stem=bfloat16 trunk=float32 "
	for _, name := range []string{v1 + "chunk 0", v1 + "chunk 64", v1 + "chunk 0 CUDA_MODULE_LOADING=EAGER",
		"esmfold model=esmfold_8b recycles=1 stem=bfloat16 trunk=bfloat16 chunk 0"} {
		want[name] = []string{"allocated", "reserved", "process"}
	}
	if !reflect.DeepEqual(groups, want) {
		t.Errorf("groups %v", groups)
	}
	for _, part := range []string{"45 of 105 runs fitted", "2 that the formula does not follow", "14 in groups that are too small", "3 that did not pass", "39 under a quota", "1 with allocator retries",
		"1 with a cap in the environment", v1 + "chunk 0 CUBLAS_WORKSPACE_CONFIG=:16:8 (1 run)", "expandable_segments:True (2 runs)", "trunk=bfloat16 chunk 0 (1 run)"} {
		if !strings.Contains(stderr, part) {
			t.Errorf("no %q in\n%s", part, stderr)
		}
	}
}

// TestFitOrderOfLinesMeansNothing: a table turned around gives the same document.
func TestFitOrderOfLinesMeansNothing(t *testing.T) {
	text := realLines(t, func(r realRun) bool { return defaultRun(r) && r.ChunkSize == 0 })
	lines := strings.Split(strings.TrimSpace(text), "\n")
	slices.Reverse(lines)
	a, _, _ := fitRuns(t, writeFile(t, "a.jsonl", text))
	b, _, _ := fitRuns(t, writeFile(t, "b.jsonl", "\ufeff"+strings.Join(lines, "\r\n\r\n")))
	if !reflect.DeepEqual(a, b) {
		t.Error("the order of lines changed the fit")
	}
}

// TestFitArticle: the table of the article, and what does not add up in it.
func TestFitArticle(t *testing.T) {
	all, file, stderr := fitRuns(t, articleFile, "--gpu", "NVIDIA GeForce RTX 5090")
	if len(all) != 3 || !strings.Contains(stderr, "8 of 9 runs fitted") || !strings.Contains(stderr, "expandable_segments:True,max_split_size_mb:128 (1 run)") {
		t.Fatalf("%d coefficients\n%s", len(all), stderr)
	}
	for _, c := range all {
		notes := strings.Join(c.Notes, "\n")
		for _, part := range []string{"weights conflict: 16.00 GiB are stated, but L128 B1 peaked at 15.80 GiB allocated;", "36.0 GiB at L384 where 24.2 GiB were reserved (+49 %)", "gb was read as 1073741824 bytes"} {
			if !strings.Contains(notes, part) {
				t.Errorf("%s: no %q in %s", c.Target, part, notes)
			}
		}
		if c.Group.GPU != "NVIDIA GeForce RTX 5090" || c.Group.Workload.Name != "article_rtx5090" || c.Domain.SeqLen != (proto.Range{128, 512}) {
			t.Errorf("%+v", c.Group)
		}
	}
	// The constant is 13.4 GiB, well below the 16 that are claimed.
	if w := all[0].Terms[0]; w.Name != "weights" || math.Abs(w.Value/float64(proto.GiB)-13.4) > 0.1 || w.Hi > 16*float64(proto.GiB) {
		t.Errorf("%+v", w)
	}
	// What is printed with one decimal is good to half of it: the intervals know.
	d := forecastOf(t, file, "--seq-len", "384")
	for _, f := range []*fitcmd.Forecast{d.Allocated, d.Reserved, d.Process} {
		if half := (f.Hi - f.Lo) / 2; half < int64(proto.GiB)/20 {
			t.Errorf("%+v claims more than the table holds", *f)
		}
	}
	// The people's form shows the same findings.
	people, _, _ := fleetctl(t, "fit", "runs", articleFile)
	if !strings.Contains(people, "weights conflict") || !strings.Contains(people, "(imported)") {
		t.Error(people)
	}
}

// TestFitCSVUnits: the same table in other units gives the same fit.
func TestFitCSVUnits(t *testing.T) {
	table := func(unit string, factor float64) string {
		text := "seq_len,batch,peak_reserved_" + unit + "\n"
		for _, l := range []int{128, 256, 384, 512, 640} {
			text += fmt.Sprintf("%d,1,%s\n", l, strings.TrimSuffix(fmt.Sprintf("%.4f", factor*(8+float64(l*l)/65536)), ".0000"))
		}
		return text
	}
	want, _, _ := fitRuns(t, writeFile(t, "runs.csv", table("gib", 1)))
	for unit, factor := range map[string]float64{"gb": 1, "mib": 1024, "mb": 1024, "bytes": 1 << 30} {
		got, _, _ := fitRuns(t, writeFile(t, "runs.csv", table(unit, factor)))
		if len(got) != 1 || len(want) != 1 || math.Abs(got[0].Terms[0].Value/want[0].Terms[0].Value-1) > 1e-4 {
			t.Errorf("%s: %+v, want %+v", unit, got, want)
		}
	}
}

func TestFitRunsRefuses(t *testing.T) {
	const header = "seq_len,batch,peak_reserved_gb\n"
	for name, c := range map[string]struct {
		text string
		says []string
	}{
		"empty":          {"", []string{"is empty"}},
		"no peak at all": {`[{"seq_len":1}]`, []string{"a column of peaks is missing"}},
		"header alone":   {header, []string{"has no runs"}},
		"no unit":        {"seq_len,batch,peak_reserved\n1,1,2\n", []string{"does not name its unit", "--unit"}},
		"column twice":   {"seq_len,batch,batch,peak_reserved_gb\n1,1,1,2\n", []string{`column "batch" appears twice`}},
		"no peaks":       {"seq_len,batch,weights_gb\n1,1,2\n", []string{"a column of peaks is missing"}},
		"every bad line of a table": {header + "0,1,1\n128,x,-3\n128,1,18.7 parsec\n128,1,18700\n1,2\n", []string{
			"line 2: seq_len is 0", `line 3: batch is "x", and must be a whole number; peak_reserved_gb is -3, and must not be negative`,
			`line 4: peak_reserved_gb is "18.7 parsec"`, "line 5: peak_reserved_gb is 18700, more than any card has: is it in another unit?", "line 6: 2 cells where the header has 3"}},
		"env":        {"seq_len,batch,peak_reserved_gb,env\n1,1,2,A=1  B=2\n1,1,2,A\n1,1,2,A=1 A=2\n", []string{"line 2: env must be", `line 3: env holds "A"`, "line 4: env sets A twice"}},
		"impossible": {"seq_len,batch,peak_allocated_gb,peak_reserved_gb\n1,1,20.0,18.0\n", []string{"line 2: 20480 MiB allocated is more than 18432 MiB reserved"}},
		"every bad line of objects": {`{"seq_len":1.5,"batch":"2","peak_reserved_bytes":-3}` + "\n\n" + `{"seq_len":1,"batch":1,"peak_reserved_gb":3}` + "\n" + `{"seq_len":1,` + "\nhello\n" +
			`{"seq_len":2,"batch":1,"seq_len":3}` + "\n" + `{"batch":1,"cap_kind":"foo","env":{"A":1}} x` + "\n" + `{"batch":1,"cap_kind":"foo","env":{"A":2},"peak_reserved_bytes":18}` + "\n", []string{
			`line 1: seq_len is "1.5", and must be a whole number; peak_reserved_bytes is -3`,
			"line 4: not valid JSON", "line 5: expected a JSON object", "line 6: seq_len is given twice", "line 7: there is more on this line",
			"line 8: seq_len is missing", `env is "{\"A\":2}"`, "peak_reserved_bytes is 18, too little for a GPU run", `cap_kind is "foo"`}},
		"too few":     {header + "128,1,8\n256,1,9\n", []string{"too few usable runs", "(2 runs)", "3 combinations of length and batch"}},
		"only capped": {`{"seq_len":1,"batch":1,"cap_kind":"allocator","cap_bytes":5,"peak_reserved_bytes":null}`, []string{"too few usable runs", "1 under a quota"}},
		"garbage":     {"\x00\x01\"\xff\n\"", []string{"not a text file"}},
	} {
		t.Run(name, func(t *testing.T) {
			stdout, stderr, code := fleetctl(t, "fit", "runs", writeFile(t, "runs", c.text), "--json")
			if code != exitcode.Usage || stdout != "" {
				t.Errorf("exit %d, stdout %q", code, stdout)
			}
			for _, part := range c.says {
				if !strings.Contains(stderr, part) {
					t.Errorf("no %q in\n%s", part, stderr)
				}
			}
		})
	}
	if _, stderr, code := fleetctl(t, "fit", "runs", "nowhere.csv"); code != exitcode.Usage || !strings.Contains(stderr, "nowhere.csv") {
		t.Errorf("exit %d, %s", code, stderr)
	}
}

func TestFitRunsFromStdin(t *testing.T) {
	text, err := os.ReadFile(articleFile)
	if err != nil {
		t.Fatal(err)
	}
	var out, errs bytes.Buffer
	code := program().Run(t.Context(), []string{"fit", "runs", "-", "--json", "--workload", "fold"}, cli.Streams{In: bytes.NewReader(text), Out: &out, Err: &errs})
	if code != 0 || !strings.Contains(out.String(), `"name": "fold"`) {
		t.Errorf("exit %d, %s", code, errs.String())
	}
}

func TestFitPredictRefusesAHugeFileUnread(t *testing.T) {
	file := writeFile(t, "huge.json", "")
	if err := os.Truncate(file, fitcmd.MaxCoefficients+1); err != nil {
		t.Fatal(err)
	}
	if _, stderr, code := fleetctl(t, "fit", "predict", file, "--seq-len", "1"); code != 2 || !strings.Contains(stderr, "more than 256 MiB") {
		t.Errorf("exit %d: %s", code, stderr)
	}
}

func TestFitPredictRecallsWhatDidNotFit(t *testing.T) {
	document, _, _ := fleetctl(t, "fit", "runs", "--json", "--column", "seq_len=size", writeFile(t, "runs.csv", "size,vram_gb\n100,9\n200,12\n300,15\n800,OOM\n"))
	if _, stderr, _ := fleetctl(t, "fit", "predict", writeFile(t, "c.json", document), "--seq-len", "900", "--extrapolate"); !strings.Contains(stderr, "did not fit the card: L800") {
		t.Error(stderr)
	}
}

func TestFitCountsRunsThatTheFormulaLeavesOut(t *testing.T) {
	text := "seq_len,batch,peak_mib\n"
	for _, batch := range []int{1, 2, 4} {
		for length := 128; length <= 2048; length *= 2 { // below 1024 tokens, another operation causes the peak
			text += fmt.Sprintf("%d,%d,%d\n", length, batch, max(1750+36*length*batch/100, 940+144*length*batch/100))
		}
	}
	all, _, stderr := fitRuns(t, writeFile(t, "runs.csv", text))
	if n := all[0].Points; n == 15 || !strings.Contains(stderr, fmt.Sprintf("%d of 15 runs fitted; left out: %d that", n, 15-n)) {
		t.Errorf("%d points, but: %s", n, stderr)
	}
}
