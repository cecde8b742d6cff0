package webhook

import (
	"fmt"
	"strings"
	"testing"
)

func TestPodWithSeveralProcessesIsLeftAlone(t *testing.T) {
	const one = ""
	for script, want := range map[string]string{
		"torchrun --nproc_per_node=4 a.py":                                   "torchrun starts 4",
		"/opt/bin/torchrun --standalone --nproc-per-node 2 a.py":             "torchrun starts 2",
		"torchrun --nproc_per_node=$N a.py":                                  "torchrun starts $N",
		"torchrun --nproc_per_node=$(nvidia-smi -L | wc -l) a.py":            "torchrun starts $(",
		"python -m torch.distributed.run --nproc_per_node=${FOUR} a.py":      "starts ${FOUR}",
		"export PET_NPROC_PER_NODE=2; torchrun a.py":                         "PET_NPROC_PER_NODE starts 2",
		"accelerate launch --num_processes 2 a.py":                           "accelerate starts 2",
		"cd /app && exec mpirun -np 3 python a.py":                           "mpirun starts 3",
		"ls | xargs -P4 -n1 python a.py":                                     "xargs starts 4",
		"parallel 'python a.py {}' ::: a b":                                  "parallel starts",
		"python a.py -m hydra/launcher=joblib hydra.launcher.n_jobs=3":       "n_jobs starts 3",
		"train -m seed=0,1 hydra/launcher=joblib":                            "launcher joblib starts several",
		"python a.py & python b.py":                                          "several with &",
		"(cd a; python a.py | tee log) &\npython b.py":                       "several with &",
		"for i in 1 2; do python a.py $i & done; wait":                       "& in a loop",
		"for i in 1 2 3; do python a.py & if [ $i = 2 ]; then wait; fi;done": "& in a loop",
		"python a.py | python b.py":                                          "several with |",
		`bash -lc "python a.py & python b.py"`:                               "several with &",

		"torchrun --nproc_per_node=1 a.py --nproc_per_node 4":    one,
		"torchrun --nproc_per_node=$(ONE) a.py":                  one,
		`N=1; torchrun --nproc_per_node "$N" a.py`:               one,
		"python a.py --num_processes 8 --mode parallel":          one,
		"python a.py > log 2>&1 & wait":                          one,
		"python a.py & wait $!; python b.py":                     one,
		"for i in 1 2; do python a.py $i & wait; done":           one,
		"nvidia-smi -l 1 & python a.py && python b.py | tee log": one,
		"if true; then python a.py & else python b.py & fi":      one,
		"xargs -P8 wget < urls; python a.py 'x & python y'":      one,
		"echo torchrun --nproc_per_node=4; python a.py # &":      one,
		"train hydra/launcher=joblib hydra.launcher.n_jobs=1":    one,
		"train hydra/launcher=basic model.n_jobs=4":              one,
		`python -c "a & python"`:                                 one,
		strings.Repeat("(", maxScriptBytes):                      one,
	} {
		const env = `{"name": "ONE", "value": "1"}, {"name": "FOUR", "value": "4"}`
		const form = `{"name": "a", "command": ["sh", "-c"], "args": [%q], "env": [%s], %s}`
		out, _ := post(t, reviewOf(asking, fmt.Sprintf(form, script, env, oneGPU)))
		isFilled := strings.Contains(string(out.Patch), "/spec")
		if isFilled != (want == one) || !strings.Contains(fmt.Sprint(out.Warnings), want) {
			t.Errorf("%.100s: got the warnings %q, want %q", script, out.Warnings, want)
		}
	}
}

func TestLauncherNeedsNoShell(t *testing.T) {
	c := container{Command: []string{"torchrun"}, Args: []string{"--nproc_per_node", "4", "a.py"}}
	if err := c.checkOneProcess(); err == nil {
		t.Errorf("%q was taken for one process, want an error", c.Args)
	}
}

func FuzzCheckOneProcess(f *testing.F) {
	f.Add("for i in 1; do time torchrun --nproc $(a) & done | sh -c 'wait'")
	f.Fuzz(func(t *testing.T, script string) {
		err := container{Command: []string{"sh", "-c", script}}.checkOneProcess()
		if err != nil && !strings.Contains(err.Error(), "one process") {
			t.Errorf("got %v, want an error about one process", err)
		}
	})
}
