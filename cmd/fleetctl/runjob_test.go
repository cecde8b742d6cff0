package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestRunUnderACap(t *testing.T) {
	const caps = "\nprint(*[c.cap / 2**20 for c in torch.cuda.cards])"
	for name, c := range map[string]struct {
		script, gpus string
		code         int
		want         string
	}{
		"fits":          {steps + "sys.exit(7)", "1", 7, "['--json'] typed"},
		"does not fit":  {"torch.hold(566)", "1", 1, "CUDA out of memory"},
		"cannot raise":  {"torch.cuda.set_per_process_memory_fraction(0.9)" + caps, "1", 0, "564.0\n"},
		"may lower":     {"torch.cuda.set_per_process_memory_fraction(1 / 64)" + caps, "1", 0, "384.0\n"},
		"no recording":  {"torch.hold(20); print(torch.cuda.cards[0].trace)", "1", 0, "[]"},
		"default GPU":   {"torch.hold(20)" + caps, "2", 0, "564.0 24576.0"},
		"chosen GPU":    {"torch.cuda.set_device(1)" + caps, "2", 0, "24576.0 564.0"},
		"GPU used late": {"torch.hold(20, 2)\nfor _ in range(3000): torch.cuda.cards[2].cap > 1e9 and time.sleep(.01)" + caps, "3", 0, "564.0 24576.0 564.0"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv("STAND_IN_CARDS", c.gpus)
			t.Setenv("XDG_CACHE_HOME", t.TempDir())
			code, out, errs := runWithScript(t, "import time, torch\n"+c.script, "run", "--cap", "564MiB", "python3", "train.py", "--json")
			if code != c.code || !strings.Contains(out+errs, c.want) || strings.Contains(errs, "fleetctl:") {
				t.Errorf("exit %d, want %d and %q\n%s%s", code, c.code, c.want, out, errs)
			}
		})
	}
}

// TestRunAsksForItsCap: the cap is quota recommend's, under the settings that the job inherits.
func TestRunAsksForItsCap(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const question = "--server none --gpu 5090 --seq-len 384 "
	_, answer, _ := runWithScript(t, "", strings.Fields("quota recommend "+question+"--json --env PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True")...)
	t.Setenv("PYTORCH_CUDA_ALLOC_CONF", "expandable_segments:True")
	code, out, errs := runWithScript(t, "", strings.Fields("run "+question+"printenv OOMFLEET_CAP_BYTES")...)
	if code != 0 || !strings.Contains(answer, `"allocator_cap_bytes": `+strings.TrimSpace(out)+",") || !strings.Contains(errs, "assumes") {
		t.Errorf("exit %d, cap %s%s\n%s", code, out, errs, answer)
	}
}

func TestRunRefuses(t *testing.T) {
	for args, want := range map[string]string{
		"-- true": "give --cap", "--cap 11126 true": "MiB or GiB", "--cap 1GiB nosuch": "no program nosuch",
		"--cap 1GiB -- SEED=1 true":     "write env before it",
		"--cap 1GiB --seq-len 384 true": "not both", "--cap 1GiB --batch 2 true": "--batch has no effect",
		"--server none --gpu T4 --seq-len 768 true": "was not started",
		"--server none --gpu T4 --seq-len 600 true": "MiB with chunks of 128",
		"--quota 1GiB python3 -X dev -uI train.py":  "remove Python's option -I",
	} {
		t.Run(args, func(t *testing.T) {
			if code, _, errs := runWithScript(t, "", strings.Fields("run "+args)...); code != 2 || !strings.Contains(errs, want) {
				t.Errorf("exit %d: %s", code, errs)
			}
		})
	}
}

func TestRunWarnsWhenTheCapIsLost(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	script := filepath.Join(t.TempDir(), "job")
	const job = `-c 'import sys; print(any(type(f).__name__ == "Lookout" for f in sys.meta_path))'`
	for start, lost := range map[string]bool{
		"python3 -u": false, "PYTHONPATH=.:$PYTHONPATH python3": false, "export PYTHONPATH=${PYTHONPATH}:.\npython3": false,
		"python3 -I": true, "export PYTHONPATH=$PWD\npython3": true, "env -u PYTHONPATH python3": true,
	} {
		if err := os.WriteFile(script, []byte("#!/bin/sh\n# PYTHONPATH=old\n"+start+" "+job), 0o700); err != nil {
			t.Fatal(err)
		}
		for _, command := range [][]string{{script}, {"sh", "-e", script}, {"sh", "-c", start + " " + job}} {
			out, errs, code := fleetctl(t, append([]string{"run", "--cap", "1GiB"}, command...)...)
			if code != 0 || (out == "False\n") != lost || strings.Contains(errs, "without its cap") != lost {
				t.Errorf("%q in %q: exit %d\n%s%s", start, command, code, out, errs)
			}
		}
	}
	t.Setenv("OOMFLEET_CAP_BYTES", "536870912")
	if _, errs, _ := fleetctl(t, "run", "--cap", "1GiB", "true"); !strings.Contains(errs, "raises the cap of 512 MiB") {
		t.Error(errs)
	}
}

func TestRunWarnsOfInheritedAllocatorSettings(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	const rounding = "roundup_power2_divisions:4"
	for _, c := range []struct {
		name, value, flags string
		warns              bool
	}{
		{"PYTORCH_CUDA_ALLOC_CONF", rounding, "", true},
		{"PYTORCH_ALLOC_CONF", rounding, "", true},
		{"PYTORCH_ALLOC_CONF", rounding, "--env PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True", true},
		{"PYTORCH_CUDA_ALLOC_CONF", "backend:cudaMallocAsync", "", true},
		{"PYTORCH_CUDA_ALLOC_CONF", rounding, "--env PYTORCH_CUDA_ALLOC_CONF=" + rounding, false},
		{"PYTORCH_ALLOC_CONF", rounding, "--env PYTORCH_CUDA_ALLOC_CONF=" + rounding, false},
		{"PYTORCH_ALLOC_CONF", "per_process_memory_fraction:0.5", "", false},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Setenv(c.name, c.value)
			out, errs, code := fleetctl(t, strings.Fields("run --cap 1GiB "+c.flags+" -- printenv "+c.name)...)
			if code != 0 || out != c.value+"\n" || strings.Contains(errs, "inherits "+c.name) != c.warns {
				t.Errorf("%+v: exit %d\n%s%s", c, code, out, errs)
			}
		})
	}
}

// The cap counts on the setting, and torch before 2.10 ignores PYTORCH_ALLOC_CONF.
func TestRunPassesItsSettingsToEveryTorch(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("PYTORCH_ALLOC_CONF", "expandable_segments:True")
	if out, errs, _ := fleetctl(t, strings.Fields("run --server none --gpu 4090 --seq-len 200 -- printenv PYTORCH_CUDA_ALLOC_CONF")...); out != "expandable_segments:True\n" {
		t.Errorf("%s%s", out, errs)
	}
}
