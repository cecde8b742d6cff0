package main

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

func TestMarginInTheLastLineLetsTheJobPass(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	run := func(mib int, flags ...string) (code int, stderr string) {
		args := append(strings.Fields("run --server none --gpu T4 --seq-len 200"), flags...)
		script := fmt.Sprintf("import torch\ntorch.hold(%d)", mib)
		code, _, stderr = runWithScript(t, script, append(args, "python3", "train.py")...)
		return code, stderr
	}
	for _, mib := range []int{10000, 14000} { // the second leaves less room than would be proposed
		_, said := run(mib)
		proposed := regexp.MustCompile(`fleetctl run --margin (\w+), .*\n$`).FindStringSubmatch(said)
		if proposed == nil {
			t.Fatalf("the job said: %s", said)
		}
		if code, said := run(mib, "--margin", proposed[1]); code != 0 {
			t.Errorf("with --margin %s: exit %d\n%s", proposed[1], code, said)
		}
	}
	if _, said := run(16000); !strings.Contains(said, "it needs a larger card. The cap assumes a 16-bit") {
		t.Errorf("the job said: %s", said)
	}
}

func TestRunSuggestsOnlyWhatWorks(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PYTORCH_CUDA_ALLOC_CONF", "expandable_segments:True")
	_, said, _ := fleetctl(t, strings.Fields("run --server none --strict --gpu T4 --seq-len 600 true")...)
	_, command, _ := strings.Cut(said, "run: fleetctl ")
	need := regexp.MustCompile(`needs (\d+ MiB)`).FindStringSubmatch(said)
	answer, errs, _ := fleetctl(t, strings.Fields(command)...)
	if need == nil || !strings.Contains(answer, need[1]) {
		t.Errorf("run said: %s\nand that command: %s%s", said, answer, errs)
	}
	_, said, code := fleetctl(t, strings.Fields("run --server none --gpu T4 --seq-len 200 --extrapolate true")...)
	if code != 0 {
		t.Errorf("--extrapolate: exit %d\n%s", code, said)
	}
}

func TestStrictRunRefusesInheritedSettings(t *testing.T) {
	t.Setenv("PYTORCH_CUDA_ALLOC_CONF", "max_split_size_mb:64")
	out, said, code := fleetctl(t, strings.Fields("run --strict --cap 1GiB echo started")...)
	if code != 2 || out != "" {
		t.Errorf("exit %d\n%s%s", code, out, said)
	}
}
