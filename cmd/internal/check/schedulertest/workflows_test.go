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
		{oneGPU, inContainer("--nv --bind /data"), "--gres=shard:12"},
		{oneGPU, inContainer("--nv --no-eval"), "--no-eval is not among the options"},
	} {
		_, told := sbatch(t, m, append(strings.Fields(c.flags), "--hold", asksWithKey, start+c.arguments+end)...)
		contains(t, told, c.told)
	}
}
