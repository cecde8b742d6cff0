//go:build long

package schedulertest

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

const (
	// outgrowsCap needs more than ESMFold's cap at length 384, on the stand-in for torch.
	outgrowsCap = "import torch\nweights = torch.hold(12000)\n"
	lastLine    = "\noomfleet: this job ran out of GPU memory at its cap of 11126 MiB for esmfold, length 384, batch 1"
	counted     = `oomfleet_job_reports_total{outcome="out_of_memory",workload="esmfold"} 1`
)

func slurmJobReports(t *testing.T, m *machine, api string) {
	m.write(t, "outgrows.py", outgrowsCap, 0o644)
	script := "--wrap=export SLURM_CONF=" + m.at("slurm.conf") + "; srun python3 outgrows.py; true"
	id, _ := sbatch(t, m, oneGPU, asks, "--export=ALL,PYTHONPATH="+torchtest.StandIn(t), script)
	output := completed(t, m, id)
	t.Log(output)
	contains(t, output, lastLine)
	contains(t, m.run(t, "python3", "-c", readMetrics, api), counted)
}

// secondProcessIsReported runs a job whose script cannot show that it starts another process.
func secondProcessIsReported(t *testing.T, m *machine) {
	const starts = `import subprocess, sys, torch
weights = torch.hold(100)
subprocess.run([sys.executable, "-c", "import torch; torch.hold(100)"], check=True)
`
	m.write(t, "starts.py", starts, 0o644)
	id, _ := sbatch(t, m, oneGPU, asks, "--export=ALL,PYTHONPATH="+torchtest.StandIn(t), "--wrap=python3 starts.py")
	contains(t, completed(t, m, id), "is not the only one of this job on the GPU")
	m.await(t, "esmfold: jobs ran several processes", "sh", "-c", "fleetctl cluster status; true")
}

// otherTablesAreNamed follows the advice that a job gets when it dies at its cap.
func otherTablesAreNamed(t *testing.T, m *machine) {
	const table = "fleetctl slurm table --server=none --gpu=H200 --from=384 --to=384 --shards-per-gpu=140 "
	for _, flags := range []string{"esmfold.tsv", "float32.tsv --param=stem=float32", "old.tsv --valid=1ns"} {
		m.run(t, strings.Fields(table+"--output=oomfleet/loadings/"+flags)...)
	}
	submit := func(comment string) (id, told string) {
		return sbatch(t, m, oneGPU, comment, "--partition=loadings", "--export=ALL,PYTHONPATH="+torchtest.StandIn(t),
			"--wrap=python3 outgrows.py && echo fits; true")
	}
	const other = "--comment=oomfleet:float32:384"
	const advice = "our job differs, use " + other + " for a float32 language model and no gradients"
	id, told := submit(asks)
	contains(t, told, advice+"\n")
	contains(t, completed(t, m, id), lastLine, advice+".\n")
	if strings.Count(told, "--comment=") != 1 {
		t.Errorf("got %s\nwant only %s", told, other)
	}
	id, _ = submit(other)
	contains(t, completed(t, m, id), "fits")
}

// readMetrics prints those of the coordinators in its argument.
const readMetrics = `import os, ssl, sys, urllib.request
token = open(os.environ["OOMFLEET_TOKEN_FILE"]).read().strip() if "OOMFLEET_TOKEN_FILE" in os.environ else "none"
trust = ssl.create_default_context(cafile=os.environ.get("OOMFLEET_CA"))
for server in sys.argv[1].split(","):
    request = urllib.request.Request(server + "/metrics", headers={"Authorization": "Bearer " + token})
    print(urllib.request.urlopen(request, context=trust).read().decode())`

// podReports runs a job with nothing but the file and the variables that the API server holds for its pod.
func podReports(t *testing.T, m *machine, coordinators string) {
	startPod(t, m, "deployment/webhook", "for-reports", "--origin=simulated", "--timeout=25s")
	m.write(t, "reports.yaml", askingPod+"      env: [{name: PYTHONPATH}]\n", 0o644)
	out := m.await(t, "oomfleet/quota-bytes", create("reports.yaml")...)
	for _, file := range []string{"keys/webhook.token", "keys/job.token"} {
		if strings.Contains(out, strings.TrimSpace(m.read(file))) || strings.Contains(out, "PRIVATE KEY") {
			t.Fatalf("the pod was given a key, or %s", file)
		}
	}
	contains(t, out, "name: OOMFLEET_HOST", "fieldPath: spec.nodeName")
	filled := podIn(t, out)
	m.write(t, "pod/hook/sitecustomize.py", filled.Metadata.Annotations["oomfleet/cap-hook"], 0o644)
	m.write(t, "pod/outgrows.py", outgrowsCap, 0o644)
	command := []string{"env", "-i", "PATH=" + m.path, "OOMFLEET_TOKEN_FILE=keys/job.token"}
	for _, v := range filled.Spec.Containers[1].Env {
		folders := m.at("pod/hook") + ":" + torchtest.StandIn(t)
		command = append(command, v.Name+"="+strings.Replace(v.Value, "/oomfleet-cap", folders, 1))
	}
	output, _ := m.try(t, append(command, "python3", "pod/outgrows.py")...)
	t.Log(output)
	contains(t, output, lastLine)
	contains(t, m.run(t, "python3", "-c", readMetrics, coordinators), counted)
	const note = "Warning: oomfleet: note: a cap of 11126 MiB was too low for another job"
	m.await(t, note, create("reports.yaml")...)
}
