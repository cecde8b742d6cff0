//go:build long

package schedulertest

import (
	"strings"
	"testing"
)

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
				name+"ENV_OOMFLEET_SHARE=slurm-"+id+"\n", name+"_MOUNT=\n"+mount("oomfleet/gpu/python")+mounts)
			if strings.Contains(output, mount("missing.token")) {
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

// jobsSeeTheirOwnPath runs jobs that depend on exactly what they make of PYTHONPATH.
func jobsSeeTheirOwnPath(t *testing.T, m *machine) {
	m.write(t, "in_working_directory.py", "print('imported')\n", 0o644)
	m.write(t, "src/job.py", "import in_working_directory\n", 0o644)
	m.write(t, "src/path.py", "import os\nprint(os.environ['PYTHONPATH'], file=open('seen', 'w'))\n", 0o644)
	m.write(t, "extend.env", "export PYTHONPATH=$PYTHONPATH:/src\n", 0o644)
	m.write(t, "profile", "export PYTHONPATH=/profile SINGULARITYENV_PYTHONPATH=/own\n", 0o644)
	hook := m.at("oomfleet/gpu/python")
	const inContainer = "apptainer() { env | grep ^APPTAINERENV_PYTHON; }; apptainer exec "
	want := map[string]string{}
	for _, c := range []struct{ flag, script, prints string }{
		{"--export=ALL", "export PYTHONPATH=$PYTHONPATH:/src; echo $PYTHONPATH", hook + "::/src\n"},
		{"--export=ALL", `: "${PYTHONPATH:=/src}"; printenv PYTHONPATH`, hook + ":/src\n"},
		{"--export=ALL", `if [[ -z $PYTHONPATH ]]; then echo "was empty: $PYTHONPATH"; fi`, "was empty: " + hook},
		{"--export=ALL", "PYTHONPATH=${PYTHONPATH:-/src} printenv PYTHONPATH | sed 's/^/path /'", "path /src\n"},
		{"--export=ALL,PYTHONPATH=/mine", `[ "$PYTHONPATH" = /mine ] && echo "is mine"`, "is mine"},
		{"--export=ALL", "export PYTHONPATH=$PYTHONPATH:$(python3 src/path.py); cat seen", hook + "\n"},
		{"--export=ALL", ". ./extend.env; python3 src/job.py", "imported"},
		{"--export=ALL", ". ./extend.env; " + inContainer + "a.sif", hook + ":${PYTHONPATH:-" + hook + ":/src}\n"},
		{"--export=ALL", ". ./extend.env; " + inContainer + "-e a.sif", hook + ":${PYTHONPATH:-" + hook + "}\n"},
		{"--export=ALL,APPTAINERENV_PYTHONPATH=", inContainer + "a.sif", hook + ":" + hook + "\n"},
		{"--export=ALL,BASH_ENV=profile", "echo $PYTHONPATH", hook + ":/profile\n"},
		{"--export=ALL,BASH_ENV=profile", inContainer + "a.sif", hook + ":/own\n"},
	} {
		m.write(t, "path.sh", "#!/bin/bash\nset -eu\n"+c.script+"\n", 0o644)
		id, _ := sbatch(t, m, oneGPU, asks, c.flag, "path.sh")
		want[id] = c.prints
	}
	for id, prints := range want {
		contains(t, completed(t, m, id), prints)
	}
}

// jobSubmitsItself checks that what the plugin has added to a script and its variables does not reach the next job.
func jobSubmitsItself(t *testing.T, m *machine) {
	script := "#!/bin/bash\nexport PYTHONPATH=$PYTHONPATH:/src SLURM_CONF=" + m.at("slurm.conf") + "\n" +
		"srun bash -c \". /dev/null; true\"\nsbatch --hold --gres=gpu:1 " + asks + " $0\n" +
		"sbatch --output=next.out --wrap='echo mounts:$APPTAINER_MOUNT cap:$OOMFLEET_CAP_BYTES.'\n"
	m.write(t, "again.sh", script, 0o644)
	id, _ := sbatch(t, m, "--gpus=1", asks, "again.sh")
	contains(t, completed(t, m, id), "oomfleet: --gres=shard:12")
	m.await(t, "mounts: cap:.", "cat", "next.out")
}
