package main

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/tools/foldplan"
)

func TestPlan(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("OOMFLEET_SERVER", "none")
	fasta := writeFile(t, "in.fasta", ">a\nMKV\n>giant\x1b\n"+strings.Repeat("M", 2000))
	out, errs, code := fleetctl(t, "plan", fasta, "--gpu", "RTX 5090", "-o", "my plan")
	for _, want := range []string{"1 of 2 proteins", "(length 2000) needs a card of 40 GB", "H200", "float16", "sh 'my plan/run.sh'"} {
		if code != 3 || !strings.Contains(out, want) || strings.Contains(out, "\x1b") {
			t.Errorf("no %q, exit code %d:\n%s%s", want, code, out, errs)
		}
	}
	if _, err := os.Stat("my plan/run.sh"); err != nil {
		t.Error(err)
	}
	lengths := writeFile(t, "lengths.txt", "100\n")
	var p foldplan.Plan
	out, errs, code = fleetctl(t, "plan", lengths, "--card-memory=24GB", "--param=stem=float32", "--json")
	if err := json.Unmarshal([]byte(out), &p); err != nil || code != 0 || p.Unfit == nil || p.Reserve() < 14<<30 || p.Params["recycles"] != "3" {
		t.Errorf("%d %v\n%s%s", code, err, out, errs)
	}
	if out, _, _ := fleetctl(t, "plan", lengths, "--gpu=5090", "--cards=2", "--card-memory=64GB"); !strings.Contains(out, "more than one RTX 5090") || !strings.Contains(out, "give the sequences") {
		t.Errorf("bare lengths on the sum of two cards:\n%s", out)
	}
	for flags, want := range map[string]string{"": "--gpu", "--gpu=Voodoo": "RTX 5090", "--gpu=T4 --cards=0": "between 1", "--gpu=T4 -o .": "not empty",
		"--gpu=T4 --gpu=5090": "least memory", "--gpu=T4,5090": "least memory",
		"--gpu=T4 -o new": "need sequences", "--gpu=T4 --param=trunk=float16": "stem and recycles", "--gpu=T4 --param=recycles=1;id": "recycles", "--gpu=T4 --param=stem=$x": "stem"} {
		if out, errs, code := fleetctl(t, append([]string{"plan", lengths}, strings.Fields(flags)...)...); code != 2 || out != "" || !strings.Contains(errs, want) {
			t.Errorf("%s: %d %s%s", flags, code, out, errs)
		}
	}
}

func TestPlanReadsFilesAndFolders(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir("seqs", 0o700); err != nil {
		t.Fatal(err)
	}
	for name, text := range map[string]string{"seqs/a.fa": ">x\nMKV\n", "seqs/b.FASTA": ">x\nMKW\n", "seqs/c.fa": ">gone\nSequence unavailable\n",
		"seqs/._a.fa": "\x00", "seqs/notes.txt": "not proteins", "pairs.csv": "name,heavy,light\nab,EVQL,DIQM\n"} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	out, errs, code := fleetctl(t, "plan", "seqs", "pairs.csv", "./seqs/a.fa", "--gpu=T4", "--server=none", "-o", "plan")
	if code != 0 || !strings.Contains(out, "3 of 3") || !strings.Contains(out, "gone (seqs/c.fa line 1)") || !strings.Contains(out, "notes.txt") {
		t.Errorf("exit code %d:\n%s%s", code, out, errs)
	}
	for name, want := range map[string]string{"proteins.csv": "x,1,3,pdb/x_2.pdb,,seqs/b.FASTA\nab,2,33,pdb/ab.pdb,,pairs.csv\n", "skipped.csv": "\ngone,1,"} {
		if got, err := os.ReadFile("plan/" + name); !strings.Contains(string(got), want) {
			t.Errorf("%s: %s (%v)", name, got, err)
		}
	}
}

func TestSmallCardIsToldWhatElseToDo(t *testing.T) {
	for line, want := range map[string]string{"max-seq-len --gpu=3060": "fleetctl plan FILE", "max-seq-len --gpu=4060": "cards of 10 GB",
		"max-batch --gpu=3060 --seq-len=800": "cards of 16 GB (T4) and more with --chunk-size 64"} {
		if out, errs, _ := fleetctl(t, strings.Fields("quota --server=none "+line)...); !strings.Contains(out+errs, want) {
			t.Errorf("%s: no %q in\n%s%s", line, want, out, errs)
		}
	}
}
