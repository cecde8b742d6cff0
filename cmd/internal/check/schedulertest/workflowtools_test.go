//go:build nightly

package schedulertest

import (
	"os"
	"strings"
	"testing"
)

// notesCap is a task that writes its cap into a file. With a second argument, it fails if it has one.
const notesCap = `import sys, torch
torch.hold(20)
cap = torch.cuda.cards[0].cap >> 20
if sys.argv[2:] and cap < 24576:
    torch.hold(cap + 2)
print("cap", cap, file=open(sys.argv[1], "w"))
`

// standIns are what the tools expect of a cluster. The module has a sitecustomize.py, as EasyBuild's Python does.
var standIns = map[string]string{
	"bin/sacct": "#!/bin/sh\ncase $* in *Account*) exit 1;; esac\nexec squeue -h -r -t all -o '%i|%T'\n",
	"bin/conda": `#!/bin/sh
case $* in
info*) printf '{\n"conda_prefix": "%s",\n"platform": "linux-64"\n}\n' "$HOME";;
--version) echo conda 25.1.0;;
config*) echo '{"get": {"channel_priority": "strict"}}';;
esac
`,
	"bin/activate":            "",
	"bin/sacctmgr":            "#!/bin/sh\n",
	"module/sitecustomize.py": "",
	"modules.sh":              "module() { export PYTHONPATH=$HOME/module:$PYTHONPATH; }\n",
}

// TestWorkflowTools has the real Snakemake and Nextflow submit to a real Slurm. Each task must have its cap if it has a
// share. It needs .ci/workflow-tools.
func TestWorkflowTools(t *testing.T) {
	m := newMachine(t, buildPrograms(t), 4000)
	cache, err := os.UserCacheDir()
	check(t, err)
	m.path += ":" + cache + "/oomfleet-workflow-tools/bin"
	makeImage(t, m)
	startSlurm(t, m)
	const table = "fleetctl slurm table --server=none --gpu=H200 --from=384 --to=384 --shards-per-gpu=140"
	m.run(t, append(strings.Fields(table), "--output=oomfleet/gpu/esmfold.tsv")...)
	for name, text := range standIns {
		m.write(t, name, text, 0o755)
	}
	// Snakemake removes Slurm's variables from its jobs.
	srun := strings.TrimSpace(m.run(t, "sh", "-c", "command -v srun"))
	m.write(t, "bin/srun", "#!/bin/sh\nSLURM_CONF="+m.at("slurm.conf")+" exec "+srun+" \"$@\"\n", 0o755)
	// The task finds torch beside itself, whatever becomes of PYTHONPATH.
	m.write(t, "image/lib-of-image/task.py", notesCap, 0o644)
	m.env = append(m.env, "BASH_ENV="+m.at("modules.sh"), "USER=root")
	t.Run("Snakemake", func(t *testing.T) { snakemakeSubmits(t, m) })
	t.Run("Nextflow", func(t *testing.T) { nextflowSubmits(t, m) })
}

// checkTask compares a task's cap, and the plugin's answer to the jobs whose line in squeue has a name.
func checkTask(t *testing.T, m *machine, name, want, told string) {
	t.Helper()
	var answers string
	jobs := m.run(t, "squeue", "-h", "-t", "all", "-O", "name:60,comment:60,admin_comment:400")
	for line := range strings.Lines(jobs) {
		if strings.Contains(line, name) {
			answers += line
		}
	}
	if got := m.read(name + ".1"); got != want || !strings.Contains(answers, told) {
		t.Errorf("%s: got %q, want %q and %q in\n%s", name, got, want, told, answers)
	}
}

const snakefile = `rule NAME:
    output: "NAME.{number}"
    resources:
        gres="gpu:1", mem_mb=500,
        slurm_extra=lambda wildcards, attempt: "--wckey=oomfleet:esmfold:384" if attempt == 1 else "",
    DIRECTIVE
    shell: "/usr/bin/python3 image/lib-of-image/task.py {output} ARGUMENT"
`

func snakemakeSubmits(t *testing.T, m *machine) {
	const share = "--gres=shard:12"
	const inConda = `conda: "work"`
	for _, c := range []struct{ name, directive, argument, flags, want, told string }{
		{"plain", "", "", "", capped, share},
		{"retried", "", "fails", "", uncapped, share},
		{"array", "", "", "array.2 --slurm-array-jobs=all", uncapped, "out of --slurm-array-jobs"},
		{"grouped", `group: "grouped"`, "", "", uncapped, "out of its group"},
		{"condablocks", inConda, "", "--sdm conda env-modules", uncapped, "removes PYTHONPATH"},
		{"condakeeps", inConda, "", "--sdm conda --conda-not-block-search-path-envvars", capped, share},
		{"modules", `envmodules: "Python"`, "", "--sdm env-modules", uncapped, "load modules before"},
		{"contained", `container: "image"`, "", "--sdm apptainer --apptainer-args=--cleanenv", capped, share},
	} {
		fill := strings.NewReplacer("NAME", c.name, "DIRECTIVE", c.directive, "ARGUMENT", c.argument)
		m.write(t, c.name+".smk", fill.Replace(snakefile), 0o644)
		const flags = "--executor=slurm --jobs=2 --retries=1 --nolock --slurm-init-seconds-before-status-checks=1"
		// It takes long to notice that its jobs have ended.
		snakemake := m.start(t, strings.Fields("snakemake "+c.name+".1 "+c.flags+" -s "+c.name+".smk "+flags)...)
		m.await(t, "cap", "cat", c.name+".1")
		snakemake.kill()
		checkTask(t, m, c.name, c.want, c.told)
	}
}

const nextflowProcess = `process NAME {
    executor 'slurm'
    errorStrategy 'retry'
    maxRetries 1
    clusterOptions { task.attempt == 1 ? '--gres=gpu:1 --wckey=oomfleet:esmfold:384' : '--gres=gpu:1' }
    DIRECTIVE
    input: val number
    script: "/usr/bin/python3 $projectDir/image/lib-of-image/task.py $projectDir/NAME.$number ARGUMENT"
}
`

func nextflowSubmits(t *testing.T, m *machine) {
	const share = "--gres=shard:12"
	const inContainer = `container "$projectDir/image"; containerOptions "-B /usr,$projectDir"`
	cases := []struct{ name, directive, argument, want, told string }{
		{"nfplain", "", "", capped, share},
		{"nfretried", "", "fails", uncapped, share},
		{"nfconda", `conda "$projectDir/module"`, "", capped, share},
		{"nfmodule", "module 'Python'", "", capped, share},
		{"nfcontained", inContainer, "", uncapped, "job unchanged"},
		{"nfarray", "array 2; " + inContainer, "", uncapped, "take the directive array out"},
	}
	var processes, calls string
	for _, c := range cases {
		fill := strings.NewReplacer("NAME", c.name, "DIRECTIVE", c.directive, "ARGUMENT", c.argument)
		processes += fill.Replace(nextflowProcess)
		calls += c.name + "(Channel.of(1, 2))\n"
	}
	m.write(t, "main.nf", processes+"workflow {\n"+calls+"}\n", 0o644)
	const config = "conda.enabled = true\napptainer.enabled = true\nexecutor.pollInterval = '1s'\n"
	m.write(t, "nextflow.config", config, 0o644)
	m.run(t, "nextflow", "run", "main.nf", "-ansi-log", "false")
	for _, c := range cases {
		checkTask(t, m, c.name, c.want, c.told)
	}
}
