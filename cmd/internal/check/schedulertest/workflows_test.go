//go:build long

package schedulertest

import (
	"encoding/base64"
	"strings"
	"testing"
)

const asksWithKey = "--wckey=oomfleet:esmfold:384"

// workflowToolsAsk submits jobs in the form that Snakemake's Slurm executor 2.8 gives them.
func workflowToolsAsk(t *testing.T, m *machine, limit string) {
	id, _ := sbatch(t, m, oneGPU, "--comment=rule_fold", asksWithKey, "--wrap=env")
	contains(t, completed(t, m, id), limit)
	shown := m.run(t, "scontrol", "show", "job", id)
	contains(t, shown, "Comment=rule_fold", "AdminComment=oomfleet: --gres=shard:12", "assumes a 16-bit")
	if key := m.run(t, "squeue", "-h", "-t", "all", "-j", id, "-O", "wckey:50"); strings.Contains(key, "oomfleet") {
		t.Errorf("the job kept the key %s", key)
	}

	const start = "--wrap=python3 -m snakemake --snakefile 'Snakefile' --target-jobs 'fold:' --conda-frontend 'conda' "
	const end = " --executor slurm-jobstep --jobs 1 --mode 'remote'"
	inContainer := func(options string) string {
		encoded := base64.StdEncoding.EncodeToString([]byte(options))
		return "--deployment-method 'apptainer' --apptainer-args base64//" + encoded
	}
	for _, c := range []struct{ flags, arguments, told string }{
		{oneGPU, "", "--gres=shard:12"},
		{"--gpus=1", "", `gres="gpu:1" instead of gpu=1`},
		{oneGPU + " --cpus-per-gpu=2", "", "instead of cpus_per_gpu"},
		{oneGPU, "--local-groupid '241a'", "out of its group"},
		{oneGPU, "--deployment-method apptainer conda", "give it --conda-not-block-search-path-envvars"},
		{oneGPU, "--deployment-method conda --conda-not-block-search-path-envvars", "--gres=shard:12"},
		{oneGPU, "--deployment-method env-modules conda", "give it --conda-not-block-search-path-envvars"},
		{oneGPU, "--deployment-method conda env-modules", "give it --conda-not-block-search-path-envvars"},
		{oneGPU, "--deployment-method 'env-modules'", "load modules before you start Snakemake"},
		{oneGPU, "--deployment-method of-a-later-version", "of-a-later-version may hide"},
		{oneGPU + " --array=1-3", "--slurm-jobstep-array-execs=e30=", "out of --slurm-array-jobs"},
		{oneGPU + " --array=1-3 --wckey=oomfleet:carried:383..385", "", "out of --slurm-array-jobs"},
		{oneGPU + " --ntasks=2", "", "several tasks"},
		{oneGPU, inContainer("--nv --bind /data"), "--gres=shard:12"},
		{oneGPU, inContainer("--nv --no-eval"), "--no-eval is not among the options"},
	} {
		flags := append([]string{"--hold", asksWithKey}, strings.Fields(c.flags)...)
		_, told := sbatch(t, m, append(flags, start+c.arguments+end)...)
		contains(t, told, c.told)
	}

	// Snakemake's other executors for clusters start no step.
	contains(t, submitHeld(t, m, start+"--mode remote && touch done"), "--gres=shard:12")
	contains(t, submitHeld(t, m, start+"--deployment-method conda --mode remote"), "removes PYTHONPATH")

	const nextflowTask = "nxf_launch() { bash -ue .command.sh; }\nnxf_launch\n"
	m.write(t, "task.run", "#!/bin/bash\n"+nextflowTask, 0o644)
	m.write(t, "array.run", "#!/bin/bash\n#SBATCH --array 0-2\n"+nextflowTask, 0o644)
	contains(t, submitHeld(t, m, "task.run"), "--gres=shard:12")
	contains(t, submitHeld(t, m, "array.run"), "job unchanged", "take the directive array out")
	contains(t, submitHeld(t, m, "--array=0-2", "task.run"), "job unchanged", "take the directive array out")
}
