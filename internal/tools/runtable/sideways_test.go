package runtable

import (
	"slices"
	"strings"
	"testing"
)

func TestASidewaysTableIsReadLikeAnUprightOne(t *testing.T) {
	want, err := Read([]byte("tokens,result,peak MiB\n100,ok,4100\n200,ok,4400\n300,ok,4900\n400,OOM,-\n"), Options{})
	if err != nil {
		t.Fatal(err)
	}
	isSameRun := func(a, b Row) bool { return a.Point == b.Point && a.LeftOut == b.LeftOut }
	for name, text := range map[string]string{
		"Markdown": "# Runs\n\n| tokens | 100 | 200 | 300 | 400 |\n|-|-|-|-|-|\n| result | ok | ok | ok | OOM |\n" +
			"| peak MiB | 4100 | 4400 | 4900 | - |\n",
		"CSV":                "tokens,100,200,300,400\nresult,ok,ok,ok,OOM\npeak MiB,4100,4400,4900,\n",
		"lengths come later": "run;a;b;c;d\nresult;ok;ok;ok;OOM\ntokens;100;200;300;400\npeak MiB;4100;4400;4900;\n",
		"a title and a note": "My runs\ntokens\t100\t200\t300\t400\npeak MiB\t4100\t4400\t4900\tOOM\nall on one card\n",
	} {
		got, err := Read([]byte(text), Options{})
		if err != nil || !slices.EqualFunc(got.Rows, want.Rows, isSameRun) || got.Taken[0] != sidewaysNote {
			t.Errorf("%s: got %+v, %v; want the runs %+v", name, got, err, want.Rows)
		}
	}
}

func TestASidewaysTableThatCannotBeReadAsksForARowForEachRun(t *testing.T) {
	for name, text := range map[string]string{
		"no names":     "Method,512,1024,2048\nstatus,ok,ok,ok\nfull,5 GB,6 GB,8 GB\n",
		"labels":       "|  | L=512 | L=1k | L=2k |\n|-|-|-|-|\n| ok | ok | ok | OOM |\n| VRAM | 5 GB | 6 GB | - |\n",
		"semicolons":   "Model;1k;2k;4k\nPeak (MiB);4100;4400;4900\n",
		"units":        "| GPU | 64 | 128 | 256 |\n|-|-|-|-|\n| Peak VRAM (GB) | 2.5 | 3.5 | 5.5 |\n",
		"two tables":   "length,1,2,3\npeak GiB,4,5,6\nlength,1,2,3\npeak GiB,7,8,9\n",
		"a stray cell": "length,1,2,3\nresult,ok,ok,ok\npeak GiB,4,5,6,5\n",
	} {
		_, err := Read([]byte(text), Options{})
		if err == nil || !strings.Contains(err.Error(), rowPerRun) || strings.Contains(err.Error(), "twice") {
			t.Errorf("%s: got %v, want %q", name, err, rowPerRun)
		}
	}
}

func TestAWholeRowIsNotTakenForTheNameOfAPeak(t *testing.T) {
	for _, text := range []string{
		"| Length | 100 | 200 | 300 |\n|-|-|-|-|\n| Peak VRAM (MiB) | 4100 | 4400 | 4900 |\n",
		"Tokens;100;200;300\nok;yes;yes;yes\nPeak (MiB);4100;4400;4900\n",
	} {
		got, err := Read([]byte(text), Options{})
		if err != nil || len(got.Rows) != 3 {
			t.Fatalf("%q: got %+v, %v; want three runs", text, got, err)
		}
		if last := got.Rows[2].Point; last.SeqLen != 300 || max(last.Process, last.Reserved) != 4900<<20 {
			t.Errorf("%q: got %+v, want 4900 MiB at length 300", text, last)
		}
	}
}
