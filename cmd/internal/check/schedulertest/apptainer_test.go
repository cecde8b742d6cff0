//go:build nightly

package schedulertest

import (
	"os"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// showsCap needs a module from its image or its user, and prints its cap in MiB.
const showsCap = "import needed, torch\ntorch.hold(20)\nprint('cap', torch.cuda.cards[0].cap >> 20)\n"

const (
	capped   = "cap 11126\n"
	uncapped = "cap 24576\n"
)

// makeImage makes a folder that Apptainer takes for an image. It has the node's /usr, and a PYTHONPATH of its own.
func makeImage(t *testing.T, m *machine) {
	m.write(t, "image/.singularity.d/env/90-environment.sh", "export PYTHONPATH=/lib-of-image\n", 0o755)
	m.write(t, "image/.singularity.d/env/99-base.sh", "", 0o755)
	m.write(t, "image/lib-of-image/needed.py", "", 0o644)
	m.write(t, "image/job.py", showsCap, 0o644)
	check(t, os.CopyFS(m.at("image/lib-of-image"), os.DirFS(torchtest.StandIn(t))))
	for _, folder := range []string{"usr", "tmp", "var/tmp", "proc", "sys", "dev", "etc", "root", m.dir} {
		check(t, os.MkdirAll(m.at("image/"+folder), 0o755))
	}
	for _, folder := range []string{"bin", "lib", "lib64"} {
		check(t, os.Symlink("usr/"+folder, m.at("image/"+folder)))
	}
	// It runs without privileges, as a cluster's users would run it.
	program := strings.TrimSpace(m.run(t, "sh", "-c", "command -v apptainer"))
	m.write(t, "bin/apptainer", "#!/bin/sh\nexec unshare --map-root-user "+program+" \"$@\"\n", 0o755)
	m.path = m.at("bin") + ":" + m.path
	m.env = append(m.env, "APPTAINER_BIND=/usr")
}

// TestJobsInApptainer runs jobs on real Slurm and Apptainer. Each must work, and have its cap if it has a share.
// It needs root, since only then can Slurm load a user's profile.
func TestJobsInApptainer(t *testing.T) {
	m := newMachine(t, buildPrograms(t), 4000)
	makeImage(t, m)
	startSlurm(t, m)
	const table = "fleetctl slurm table --server=none --gpu=H200 --from=384 --to=384 --shards-per-gpu=140"
	m.run(t, append(strings.Fields(table), "--output=oomfleet/gpu/esmfold.tsv")...)
	run := func(flag, script, want string) {
		m.write(t, "job.sh", "#!/bin/bash\n"+script+"\n", 0o644)
		id, told := sbatch(t, m, oneGPU, asks, flag, "job.sh")
		output := completed(t, m, id)
		if !strings.Contains(output, want) || strings.Contains(told, "shard") != (want != uncapped) {
			t.Errorf("%s\ngot %s%s\nwant %q", script, told, output, want)
		}
	}
	inImage := func(options string) string { return "apptainer exec " + options + " image python3 /job.py" }

	for _, options := range []string{
		"--nv --rocm --disable-cache", "--cleanenv --env A=1", "--containall --workdir .", "--contain --pwd /tmp",
		"--bind .:/a --mount type=bind,src=/usr,dst=/b --cwd /a", "--no-home --no-mount tmp,cwd", "--home /tmp",
		"--writable-tmpfs --userns", "--pid --ipc --uts --no-init --no-privs --no-umask",
	} {
		run("--export=ALL", inImage(options), capped)
	}
	for _, options := range []string{`--env PYTHONPATH=\$PYTHONPATH:/src`, "--no-eval", "--compat", "-w"} {
		run("--export=ALL", inImage(options), uncapped)
	}
	const extends = "export APPTAINERENV_PYTHONPATH=/src:$APPTAINERENV_PYTHONPATH\n"
	run("--export=ALL", extends+"srun --exact --unbuffered "+inImage(""), capped)

	// The job's PYTHONPATH comes only from the node, as from a profile.
	m.write(t, "profile", "export PYTHONPATH=${PYTHONPATH:-"+m.at("image/lib-of-image")+"}\n", 0o644)
	run("--export=PATH,BASH_ENV=profile", "python3 image/job.py", capped)

	m.write(t, "image/holds.py", "import sys, torch\ntorch.hold(20)\nprint(flush=True)\nsys.stdin.read()\n", 0o644)
	both := "apptainer exec -C image python3 /holds.py <>fifo | { read; " + inImage("-C") + "; kill 0; }\n"
	m.write(t, "both.sh", both, 0o644)
	run("--export=ALL", "mkfifo fifo; setsid -w bash both.sh; true", "is not the only one of this job")
}
