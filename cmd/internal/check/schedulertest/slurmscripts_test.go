//go:build long

package schedulertest

import (
	"strings"
	"testing"
)

// scriptsAreRead submits each script. It must get a share, or else stay unchanged with a sentence that has some words.
func scriptsAreRead(t *testing.T, m *machine) {
	const share = ""
	for script, words := range map[string]string{
		`export PYTHONPATH="$(dirname "$0"):${PYTHONPATH:-}"; python a.py`:        share,
		"PYTHONPATH+=:/mine python a.py -I # PYTHONPATH=/mine docker run":         share,
		"python -u -W ignore::Error -X dev -m a -E":                               share,
		"module load python\nsrun --export=ALL python a.py --gpus 1 2>&1 &\nwait": share,
		"#SBATCH --ntasks=4\nsource conda.sh\nsrun -n1 python a.py":               share,
		"singularity exec -e --nv docker://torch python a.py":                     share,
		"export PYTHONPATH=$PYTHONPATH:.\napptainer exec -C a.sif python a.py":    share,
		"apptainer exec a.sif sh -c 'PYTHONPATH=/a:$PYTHONPATH python a.py'":      share,
		"export PYTHONPATH=${PYTHONPATH:+$PYTHONPATH:}/a":                         share,
		"nvidia-smi -l 1 &\nvmstat 1 &\npython a.py":                              share,
		"env -u HOME python a.py -i in.fa":                                        share,

		"export PYTHONPATH=$PYTHONPATH/src":                              "replaces PYTHONPATH",
		"PYTHONPATH+=/src":                                               "replaces PYTHONPATH",
		"export PYTHONPATH=$MY_PYTHONPATH:/src":                          "replaces PYTHONPATH",
		`bash -c "unset PYTHONPATH; python a.py"`:                        "removes PYTHONPATH",
		"unset ${!PYTHON*}":                                              "removes PYTHON*",
		"env -u HOME -i python a.py":                                     "env -i",
		"su - me -c 'python a.py'":                                       "su drops",
		"$PY -I a.py":                                                    "python -I",
		"$DOCKER --context a container run torch":                        "into docker",
		"nextflow run fold -profile singularity":                         "nextflow drops",
		"srun --environment=torch python a.py":                           "Pyxis",
		"apptainer exec --env-file a.env a.sif fold":                     "--env-file",
		"export PYTORCH_NO_CUDA_MEMORY_CACHING=1":                        "no cap holds",
		"fold a &\nfold b &\nwait":                                       "starts several",
		"for i in 1 2; do\n(python a.py $i) &\ndone; wait":               "starts several",
		"export PYTHONPATH=/mine; echo $PYTHONPATH":                      "replaces PYTHONPATH",
		"PYTHONPATH='$PYTHONPATH' python a.py":                           "replaces PYTHONPATH",
		"echo 'a #'; PYTHONPATH=$PYTHONPATH_OLD python a.py":             "replaces PYTHONPATH",
		"apptainer exec --env PYTHONPATH=/a a.sif python a.py":           "replaces PYTHONPATH",
		"export SINGULARITYENV_PYTHONPATH=$(pwd)":                        "replaces SINGULARITYENV_PYTHONPATH",
		"export PYTHONPATH=.:$PYTHONPATH\napptainer run a.sif":           "extend APPTAINERENV_PYTHONPATH",
		"unset PYTHONHOME PYTHONPATH":                                    "removes PYTHONPATH",
		"env -u PYTHONPATH python a.py":                                  "removes PYTHONPATH",
		"env -i python a.py":                                             "env -i",
		"/usr/bin/python3.11 -X dev \\\n -uI a.py":                       "python -I",
		`"$PYTHON" -E a.py`:                                              "python -E",
		"srun --export=NONE python a.py":                                 "--export=ALL",
		"docker run --gpus all torch python a.py":                        "into docker",
		"srun --container-image=torch python a.py":                       "Pyxis",
		"apptainer exec --writable box python a.py":                      "--writable",
		"python a.py &\npython b.py":                                     "starts several",
		"for i in 1 2; do python a.py $i > log 2>&1 & done; wait":        "starts several",
		"torchrun --nproc_per_node 2 a.py":                               "several tasks",
		"#SBATCH --ntasks=4\nbash steps.sh":                              "several tasks",
		"#SBATCH --gpus-per-node=1\npython a.py --n $SLURM_GPUS_ON_NODE": "SLURM_GPUS_ON_NODE",
	} {
		m.write(t, "script.sh", "#!/bin/bash\n"+script+"\n", 0o644)
		id, told := sbatch(t, m, "--hold", oneGPU, asks, "script.sh")
		isShared := strings.Contains(gresOf(t, m, id), "shard")
		if isShared != (words == share) || !strings.Contains(told, words) {
			t.Errorf("%s\nwant %q, got %s", script, words, told)
		}
	}
}

// containersGetTheCap looks at the variables from which Apptainer and Singularity set up a container.
func containersGetTheCap(t *testing.T, m *machine, limit string) {
	m.write(t, "job.token", "secret", 0o600)
	const script = "#!/bin/sh\n# a comment\napptainer() { env; }\napptainer exec --containall a.sif\n"
	m.write(t, "container.sh", script, 0o644)
	mount := func(name string) string {
		return `type=bind,"source=` + m.at(name) + `","destination=` + m.at(name) + `",ro` + "\n"
	}
	hook := m.at("oomfleet/gpu/python")
	for token, mounts := range map[string]string{"job.token": mount("job.token"), "missing.token": ""} {
		id, _ := sbatch(t, m, oneGPU, asks, "--export=ALL,OOMFLEET_TOKEN_FILE="+m.at(token), "container.sh")
		output := completed(t, m, id)
		for _, name := range []string{"APPTAINER", "SINGULARITY"} {
			contains(t, output, name+"ENV_"+limit, name+"ENV_PYTHONPATH="+hook+":${PYTHONPATH",
				name+"ENV_OOMFLEET_JOB={", name+"ENV_OOMFLEET_TOKEN_FILE="+m.at(token),
				name+"_MOUNT="+mount("oomfleet/gpu/python")+mounts)
			if strings.Contains(output, name+"_MOUNT="+mount("oomfleet/gpu/python")+mount("missing.token")) {
				t.Error("a container does not start if a mount is missing")
			}
		}
	}
}

// hookStaysFirst runs commands that change PYTHONPATH unseen, and text that only looks like them.
func hookStaysFirst(t *testing.T, m *machine) {
	const script = `#!/bin/bash
module() { export PYTHONPATH=/easybuild:$PYTHONPATH; }
module load Python/3.11 # which has a sitecustomize.py
echo "line $LINENO: $PYTHONPATH"
true && source ./mine.env && echo "sourced: $PYTHONPATH"
bash -c "source ./mine.env; printenv PYTHONPATH | sed 's/^/inner: /'"
. ./missing.env
echo "status: $?"
cat <<EOF
ml load text
EOF
echo "a; source b"
`
	m.write(t, "mine.env", "export PYTHONPATH=/mine\n", 0o644)
	m.write(t, "module.sh", script, 0o644)
	id, _ := sbatch(t, m, oneGPU, asks, "module.sh")
	hook := m.at("oomfleet/gpu/python")
	contains(t, completed(t, m, id), "line 4: "+hook+":/easybuild:", "sourced: "+hook+":/mine\n",
		"inner: "+hook+":/mine\n", "status: 1\nml load text\na; source b\n")
}
