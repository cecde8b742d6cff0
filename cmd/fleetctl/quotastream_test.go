package main

import (
	"os"
	"strings"
	"testing"
)

func TestQuotaOfAStream(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("OOMFLEET_SERVER", "none")
	if err := os.WriteFile("night.fasta", []byte(">a\n"+strings.Repeat("A", 256)+"\n>b\n"+strings.Repeat("G", 100)), 0o600); err != nil {
		t.Fatal(err)
	}
	byFile, errs, code := fleetctl(t, "quota", "recommend", "--lengths=night.fasta", "--order=longest-first")
	byList, _, _ := fleetctl(t, "quota", "recommend", "--seq-len=100,256", "--order=longest-first")
	if code != 0 || byFile != byList || !strings.Contains(byFile, "lengths 100 to 256 in one process, longest first") || !strings.Contains(byFile, "only the last result") {
		t.Errorf("%d %s\n%s\n%s", code, errs, byFile, byList)
	}
	for args, want := range map[string]string{"--seq-len=night.fasta": "--lengths", "--seq-len=384..60": "write 60..384", "--lengths=none.fasta": "none.fasta",
		"--seq-len=64 --order=any": "many inputs", "--seq-len=1..9 --order=up": "longest-first", "--seq-len=9 --lengths=-": "exclude", "--seq-len=100..5000": "more memory than any GPU",
		"--seq-len=1,024": "1024"} {
		if out, errs, code := fleetctl(t, strings.Fields("quota recommend "+args)...); code != 2 || out != "" || !strings.Contains(errs, want) {
			t.Errorf("%s: %d %s%s", args, code, out, errs)
		}
	}
}
