package runtable

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestOnlyESMFoldsRunsGetItsName(t *testing.T) {
	const large, small = `"peak_reserved_bytes": 9000000000`, `"peak_reserved_bytes": 3000000000`
	for fields, want := range map[string]string{
		`"seq_len": 96, "batch": 1, ` + large:                    "esmfold",
		`"seq_len": 96, "batch": 1, ` + small:                    "mine", // less than ESMFold's weights
		`"tokens": 96, "peak_vram_mib": 9000`:                    "mine",
		`"seq_len": 96, "tool": "boltz", ` + large:               "mine",
		`"seq_len": 96, "model": "llama", ` + large:              "mine",
		`"seq_len": 96, "model": "ESMFold2", ` + large:           "mine",
		`"seq_len": 96, "model": "esmfold_v1", ` + small:         "esmfold",
		`"len": 96, "model_id": "facebook/esmfold_v1", ` + large: "esmfold",
		`"len": 96, "engine": "ESMFold", ` + large:               "esmfold",
		`"len": 96, "workload": "train", ` + large:               "train",
	} {
		if got := mustRead(t, "{"+fields+"}", Options{File: "mine"}).Groups[0].Workload.Name; got != want {
			t.Errorf("%s: %s, want %s", fields, got, want)
		}
	}
	mixed := mustRead(t, `[{"engine":"esmfold","len":9,"vram_gb":9},{"engine":"chai","len":9,"vram_gb":4}]`, Options{File: "mine"})
	if len(mixed.Groups) != 2 || mixed.Groups[0].Workload.Name != "esmfold" || mixed.Groups[1].Workload.Name != "mine" {
		t.Errorf("two models in one file: %+v", mixed.Groups)
	}
}

func TestUnknownOutcomesAreNamed(t *testing.T) {
	for _, c := range []struct {
		column, statuses string
		want             []Reason
		says             string
	}{
		{"status", "predicted;predicted;OOM", []Reason{"", "", OutOfCard}, `"predicted" in status as a run that passed`},
		{"status", "0;0;crashed", []Reason{"", "", NotPassed}, `"0" in status as a run that passed`},
		{"status", "no errors;Timed out", []Reason{"", NotPassed}, `"no errors" in status as a run that passed`},
		{"status", "ok;diverged", []Reason{"", UnknownOutcome}, `whose status is "diverged" are left out`},
		{"status", ";diverged", []Reason{"", UnknownOutcome}, `whose status is "diverged" are left out`},
		{"result", "gut;kaputt", []Reason{UnknownOutcome, UnknownOutcome}, `"gut", "kaputt"`},
		{"success", "1;0", []Reason{"", NotPassed}, ""},
		{"status", "CANCELLED;not finished;host_memory", []Reason{NotPassed, NotPassed, NotPassed}, ""},
	} {
		text := "seq_len,batch,process_gib," + c.column + "\n"
		for status := range strings.SplitSeq(c.statuses, ";") {
			text += "64,1,2," + status + "\n"
		}
		table := mustRead(t, text, Options{})
		var got []Reason
		for _, r := range table.Rows {
			got = append(got, r.LeftOut)
		}
		if said := strings.Join(table.Taken, "\n"); !slices.Equal(got, c.want) || !strings.Contains(said, c.says) || c.says == "" && strings.Contains(said, "passed") {
			t.Errorf("%s: %q, %s", c.statuses, got, said)
		}
	}
}

func TestColumnOfNamesIsASetting(t *testing.T) {
	for _, c := range [][3]string{{"weights", "base.pt", "tuned.pt"}, {"Weights", "7B", "13B"}, {"weight", "fp16", "4bit"}, {"env", "prod", "conda-dev"}} {
		table := mustRead(t, fmt.Sprintf("%s,len,vram_gb\n%s,1,2\n%s,1,3\n", c[0], c[1], c[2]), Options{})
		if len(table.Groups) != 2 || table.Groups[1].Workload.Params[strings.ToLower(c[0])] != c[2] || table.Rows[0].Point.Weights != 0 {
			t.Errorf("%v: %+v", c, table)
		}
	}
	if _, err := Read([]byte("weights,len,vram_gb\n2 GB,1,3\nlora,2,4\n"), Options{}); err == nil || !strings.Contains(err.Error(), "--column ignore=weights") {
		t.Errorf("amounts and names in one column: %v", err)
	}
}

func TestOtherTablesOfADocumentAreNamed(t *testing.T) {
	const (
		runs    = "| Length | VRAM (GB) |\n|--|--|\n| 100 | 2 |\n| 200 | 3 |\n\n"
		advice  = "| Length | VRAM | Queue |\n|--|--|--|\n| up to 500 | 16 GB | short |\n\n"
		options = "| Option | Default |\n|--|--|\n| 3 | 4 |\n\n"
		more    = "| Tokens | Allocated (GB) |\n|--|--|\n| 900 | 7 |\n\n"
	)
	for _, c := range []struct {
		text  string
		rows  int
		lines string
	}{
		{runs + advice, 2, "line 6;"}, {advice + runs, 2, "line 1;"}, {runs + options + more, 2, "line 6, 10;"}, {runs + options + runs, 4, "line 6;"},
		{"len,vram_gb\n100,2\n200,3\n\nlen,queue\n500,short\n", 2, "line 5;"},
	} {
		table := mustRead(t, c.text, Options{})
		if said := strings.Join(table.Taken, "\n"); len(table.Rows) != c.rows || !strings.Contains(said, "another table, from "+c.lines) {
			t.Errorf("%s: %d runs, %s", c.text, len(table.Rows), said)
		}
	}
}

// lastFormula fits a table of one group, and returns the formula of its largest peak.
func lastFormula(t *testing.T, text string, o Options) proto.Coefficients {
	t.Helper()
	all, err := mustRead(t, text, o).SplitGroups()[0].Fit()
	if err != nil {
		t.Fatal(err)
	}
	return all[len(all)-1]
}

func TestPeakAtTheCardsSizeIsNotFitted(t *testing.T) {
	// The need is 3,000 MiB + L²/100, which is 19,000 MiB at length 1,265, on a card of 16 GB.
	runs := func(header, cell string, lastLength, lastPeak int) string {
		return strings.ReplaceAll(fmt.Sprintf("len,reserved_mib,%s\n200,3400,@\n400,4600,@\n800,9400,@\n%d,%d,@\n", header, lastLength, lastPeak), "@", cell)
	}
	for _, c := range []struct {
		name, text, gpu string
		longest         int
	}{
		{"known card", runs("gpu", "Tesla T4", 1265, 14400), "", 800},
		{"no-break space", strings.Replace(runs("gpu", "Tesla T4", 1265, 14400), " ", "\u00a0", 1), "", 800},
		{"card by flag", runs("host", "a", 1265, 14400), "T4", 800},
		{"size in the name", runs("gpu", `"Future GPU, 15360 MiB"`, 1265, 14400), "", 800},
		{"size in a column", runs("memory.total [MiB]", "15360", 1265, 14400), "", 800},
		{"large card", runs("gpu", "H100", 1265, 14400), "", 1265},
		{"the run needs that much", runs("gpu", "Tesla T4", 1070, 14450), "", 1070},
		{"no retries", runs("num_alloc_retries", "0", 1265, 14400), "T4", 1265},
	} {
		got := lastFormula(t, c.text, Options{GPU: c.gpu})
		if said := strings.Join(got.Notes, "\n"); got.Domain.SeqLen[1] != c.longest || strings.Contains(said, "filled the card") != (c.longest == 800) {
			t.Errorf("%s: lengths %v, %s", c.name, got.Domain.SeqLen, said)
		}
	}
	few := lastFormula(t, "len,reserved_mib\n200,3400\n800,9400\n1265,14400\n", Options{GPU: "T4"})
	if !strings.Contains(strings.Join(few.Notes, "\n"), "line 4 nearly filled the card") {
		t.Errorf("too few other runs to tell: %q", few.Notes)
	}
}

func TestMissedProcessPeakDoesNotChangeTheContext(t *testing.T) {
	for _, outside := range [][]int{{600, -900, 600, 600, 600}, {600, 600, 600, 600, 50}, {-20, 600, -300, 600, 600}} {
		text := "["
		for i, context := range outside {
			reserved := 2000 + 500*(i+1)*(i+1)
			text += fmt.Sprintf(`{"len":%d,"reserved_mib":%d,"process_mib":%d},`, 100*(i+1), reserved, reserved+context)
		}
		got := lastFormula(t, strings.TrimSuffix(text, ",")+"]", Options{})
		i := slices.IndexFunc(got.Terms, func(term proto.Term) bool { return term.Name == "context" })
		if i < 0 || math.Abs(got.Terms[i].Value/float64(proto.MiB)-600) > 1 || !strings.Contains(strings.Join(got.Notes, "\n"), "can miss peaks") {
			t.Errorf("%v: %+v, %q", outside, got.Terms, got.Notes)
		}
	}
}
