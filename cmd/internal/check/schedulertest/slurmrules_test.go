//go:build long

package schedulertest

import (
	"os"
	"strings"
	"testing"
	"time"
)

// scriptsAreRead submits each script of testdata/scripts.txt. It must get a share, or else stay unchanged with a
// sentence that has some words.
func scriptsAreRead(t *testing.T, m *machine) {
	text, err := os.ReadFile("testdata/scripts.txt")
	check(t, err)
	for _, entry := range strings.Split(string(text), "\n=== ")[1:] {
		want, scripts, _ := strings.Cut(entry, "\n")
		for script := range strings.SplitSeq(strings.TrimSpace(scripts), "\n\n") {
			if !strings.HasPrefix(script, "#!") {
				script = "#!/bin/bash\n" + script
			}
			m.write(t, "script.sh", script+"\n", 0o644)
			if told := submitHeld(t, m, "script.sh"); !strings.Contains(told, want) {
				t.Errorf("%s\ngot %s\nwant %q", script, told, want)
			}
		}
	}
}

// submitHeld returns what the user of a job is told that never runs.
func submitHeld(t *testing.T, m *machine, args ...string) string {
	_, told := sbatch(t, m, append([]string{"--hold", oneGPU, asks}, args...)...)
	return told
}

// sweptVariablesAreRead uses a table for jobs that have DTYPE=half, and no WIDTH.
func sweptVariablesAreRead(t *testing.T, m *machine) {
	const share = "--gres=shard:12"
	head, rows, _ := strings.Cut(m.read("oomfleet/gpu/esmfold.tsv"), "\n")
	m.write(t, "oomfleet/gpu/swept.tsv", head+"\tDTYPE=half\tWIDTH\n"+rows, 0o644)
	for _, test := range []struct{ variable, script, want string }{
		{"OTHER=1", "python a.py", share},
		{"DTYPE=half", "python a.py", share},
		{"DTYPE=float", "python a.py", "does not hold under your DTYPE"},
		{"WIDTH=1024", "python a.py", "does not hold under your WIDTH"},
		{"OTHER=1", "export WIDTH=1024; python a.py", "does not hold under your WIDTH"},
		{"OTHER=1", "WIDTH=1024 python a.py", "does not hold under your WIDTH"},
		{"OTHER=1", "unset DTYPE; python a.py", "do not unset it"},
	} {
		told := submitHeld(t, m, "--comment=oomfleet:swept:384", "--export=ALL,"+test.variable, "--wrap="+test.script)
		contains(t, told, test.want)
	}
}

func variablesAreRead(t *testing.T, m *machine) {
	const share = "--gres=shard:12"
	for variable, want := range map[string]string{
		"APPTAINER_BINDPATH=/data":           share,
		"SINGULARITY_CACHEDIR=/cache":        share,
		"SRUN_EXPORT_ENV=ALL":                share,
		"OPTIONS=--nv":                       share,
		"OPTIONS=--compat":                   "apptainer --compat is not among",
		"APPTAINER_NO_EVAL=1":                "APPTAINER_NO_EVAL configures",
		"SINGULARITY_OCI=1":                  "SINGULARITY_OCI configures",
		"PYXIS_CONTAINER_NAME=a":             "PYXIS_CONTAINER_NAME configures",
		"SLURM_TASK_PROLOG=a":                "SLURM_TASK_PROLOG configures",
		"SRUN_EXPORT_ENV=NONE":               "SRUN_EXPORT_ENV=NONE would hide",
		"APPTAINERENV_OOMFLEET_CAP_BYTES=12": "its own limit",
	} {
		told := submitHeld(t, m, "--export=ALL,"+variable, "--wrap=srun apptainer exec ${OPTIONS:-} a.sif python a.py")
		if !strings.Contains(told, want) {
			t.Errorf("%s: got %s\nwant %q", variable, told, want)
		}
	}
	sweptVariablesAreRead(t, m)
	m.write(t, "wrapper.sh", "#!/bin/sh\nexec \"$@\"\n", 0o644)
	contains(t, submitHeld(t, m, "wrapper.sh", "python", "a.py"), share)
	contains(t, submitHeld(t, m, "wrapper.sh", "python", "-I", "a.py"), "python -I")
	contains(t, submitHeld(t, m, "wrapper.sh", "bash", "-c", ". env.sh; python a.py"), "cannot put the cap back")
	for script, want := range map[string]string{
		strings.Repeat("(", 60_000):                       "cannot read",
		"A=a\n" + strings.Repeat("A=$A$A\n", 100):         "too long",
		strings.Repeat("python a.py --long-name\n", 3000): "scripts of up to",
	} {
		m.write(t, "script.sh", "#!/bin/bash\n"+script, 0o644)
		contains(t, submitHeld(t, m, "script.sh"), want)
	}
}

// longLinesAreReadQuickly repeats words that make the plugin look ahead, and compares them with one that does not.
func longLinesAreReadQuickly(t *testing.T, m *machine) {
	timeToSubmit := func(word string) time.Duration {
		m.write(t, "script.sh", "#!/bin/bash\nrun "+strings.Repeat(word+" ", 60_000/(len(word)+1)), 0o644)
		start := time.Now()
		contains(t, submitHeld(t, m, "script.sh"), "--gres=shard:12")
		return time.Since(start)
	}
	limit := 10*timeToSubmit("abc") + time.Second
	for _, word := range []string{"ssh", "docker", "mpirun"} {
		if took := timeToSubmit(word); took > limit {
			t.Errorf("a line of %s took %s, want at most %s", word, took, limit)
		}
	}
}
