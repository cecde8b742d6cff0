package recommend_test

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/tools/runtable"
	"github.com/oomfleet/oomfleet/proto"
)

// importTable returns a fleet that knows only the runs of a table.
func importTable(t *testing.T, text string) quota.Adviser {
	t.Helper()
	table, err := runtable.Read([]byte(text), runtable.Options{Workload: "toy", GPU: "NVIDIA A100-SXM4-80GB"})
	if err != nil {
		t.Fatal(err)
	}
	formulas, err := table.SplitGroups()[0].Fit()
	if err != nil {
		t.Fatal(err)
	}
	return withFormulas(fleetOf(), 1, formulas...)
}

type tableRun struct{ seqLen, batch, peakMiB, retries int }

// randomRuns returns runs whose peaks may fall or jump at some length. Those with retries are not fitted.
func randomRuns(rng *rand.Rand) (runs []tableRun) {
	lengths := 5 + rng.IntN(15)
	changeAt := rng.IntN(lengths)
	change := []float64{0.4, 0.7, 0.9, 1, 1.3}[rng.IntN(5)]
	for batch := range 1 + rng.IntN(3) {
		for i := range lengths {
			run := tableRun{seqLen: 100 * (i + 1), batch: batch + 1}
			peak := (2000 + 0.005*float64(run.batch*run.seqLen*run.seqLen)) * (1 + 0.04*rng.Float64())
			if i >= changeAt {
				peak *= change
			}
			if i > 3 && rng.IntN(8) == 0 {
				run.retries = 1
				peak *= 1.2
			}
			run.peakMiB = int(peak)
			runs = append(runs, run)
		}
	}
	return runs
}

func TestNoQuotaIsBelowAnImportedRun(t *testing.T) {
	for seed := range uint64(40) {
		runs := randomRuns(rand.New(rand.NewPCG(seed, 83)))
		text := "seq_len,batch,peak_reserved_mib,process_mib,num_alloc_retries\n"
		for _, r := range runs {
			text += fmt.Sprintf("%d,%d,%d,%d,%d\n", r.seqLen, r.batch, r.peakMiB, r.peakMiB+700, r.retries)
		}
		fleet := importTable(t, text)
		for _, run := range runs {
			for kind, peak := range map[proto.QuotaKind]int{"allocator": run.peakMiB, "process": run.peakMiB + 700} {
				j := job(run.seqLen, run.batch)
				j.Kind = kind
				j.Extrapolate = true
				if r, err := fleet.Answer(j); err != nil || r.Quota < bytesOf(peak) {
					t.Fatalf("seed %d: the %s quota of %+v is %s (%v)", seed, kind, run, r.Quota, err)
				}
			}
		}
	}
}

const fallingPeaks = "tokens,peak_reserved_gib\n400,5.2\n800,14.1\n1600,49.7\n2400,45.4\n3200,61.5\n"

func TestQuotaWarnsOfAPoorFit(t *testing.T) {
	fleet := importTable(t, fallingPeaks)
	for length, want := range map[int]string{1200: "misses a measured reserved peak by 44.4 %", 2000: "to fall"} {
		r, err := fleet.Answer(job(length, 1))
		if err != nil || !strings.Contains(strings.Join(r.Warnings(), "\n"), want) {
			t.Errorf("length %d: warnings %q (%v), want %q", length, r.Warnings(), err, want)
		}
		if isInFall := length == 2000; r.UpperBound == isInFall {
			t.Errorf("length %d: upper bound is %t", length, r.UpperBound)
		}
	}
}

func TestLargestLengthStaysBeforeAFall(t *testing.T) {
	fleet := importTable(t, fallingPeaks)
	for limit, want := range map[proto.Bytes]proto.Range{47: {800, 1599}, 70: {1700, 1900}, 130: {3200, 3200}} {
		got, err := fleet.FindLargest(job(0, 1).Question, limit*proto.GiB)
		if err != nil || got.Value < want[0] || got.Value > want[1] {
			t.Errorf("%d GiB: length %d (%v), want %v", limit, got.Value, err, want)
		}
	}
}

func TestAFitCoversTheRunsOfAVersionThatHasTooFew(t *testing.T) {
	const runs = "100,3000,A\n200,4000,A\n300,5500,A\n400,7500,A\n300,9000,B\n"
	for column, c := range map[string]struct {
		many, few string
		isCovered bool
	}{
		"torch":  {"2.4.0", "2.5.1", true},
		"driver": {"570.1", "575.2", true},
		"dtype":  {"bf16", "fp32", false},
	} {
		rows := strings.NewReplacer("A", c.many, "B", c.few).Replace(runs)
		r, err := importTable(t, "seq_len,peak_reserved_mib,"+column+"\n"+rows).Answer(job(300, 1))
		if err != nil || (r.Quota >= bytesOf(9000)) != c.isCovered {
			t.Errorf("with 9000 MiB under another %s, the quota is %s (%v)", column, r.Quota, err)
		}
	}
}

func TestQuotaWarnsNextToAHighRunThatWasNotFitted(t *testing.T) {
	fleet := importTable(t, "length,peak_reserved_gib,num_alloc_retries\n"+
		"200,4.1,0\n400,6.3,0\n600,9.2,0\n600,19.7,3\n800,13.0,0\n1000,17.9,0\n")
	for length, want := range map[int]bool{300: false, 400: false, 401: true, 599: true, 700: true, 900: false} {
		r, err := fleet.Answer(job(length, 1))
		if err != nil || strings.Contains(strings.Join(r.Warnings(), "\n"), "at L600 B1") != want {
			t.Errorf("length %d: warnings %q (%v)", length, r.Warnings(), err)
		}
	}
}

func TestATableOfAllocatedPeaksAsksForReservedOnes(t *testing.T) {
	fleet := importTable(t, "seq_len,peak_allocated_mib\n100,3000\n200,4000\n300,5500\n400,7500\n")
	_, err := fleet.Answer(job(300, 1))
	if err == nil || !strings.Contains(err.Error(), "only the memory of tensors") {
		t.Errorf("the refusal is %v", err)
	}
}
