//go:build long

package devfleet

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const expandableSegments = `{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True"}`

// TestOperateProcedures follows docs/operate.md on one fleet.
func TestOperateProcedures(t *testing.T) {
	t.Parallel()
	s := newSite(t, siteOptions{})

	s.procedure("watching the fleet", func() {
		s.expect(s.follow("operate.md", "Watching the fleet"), "leads; 3 of 3", "H200", "2 of 2 cells tested")
	})
	s.procedure("taking things back", s.takeThingsBack)
	s.procedure("the trace store", s.tendTraceStore)
	s.procedure("backups", func() {
		const listSweeps = "fleetctl matrix list | cut -d ' ' -f 1"
		before := s.sh(listSweeps)
		s.duringOutage(func() {
			s.follow("operate.md", "Backups", func() {
				s.loseData("a", "b", "c")
				s.startCoordinators()
				s.expect(s.sh("fleetctl matrix list --json | grep -c nightly || true"), "^0\n$")
			})
		})
		s.awaitOutput(listSweeps, "^"+before+"$")
		s.measureAgain()
	})
	s.procedure("recovering from one coordinator", s.recoverFromOne)
	s.procedure("replacing a coordinator", s.replaceCoordinator)
}

// loseData stops coordinators, and moves their data_dir to the folder lost on their machine.
func (s *site) loseData(ids ...string) {
	for _, id := range ids {
		s.unit("stop", id)
		s.must(os.RemoveAll(s.on("host-"+id, "lost")))
		s.must(os.Rename(s.dataDir(id), s.on("host-"+id, "lost")))
	}
}

func (s *site) dataDir(id string) string { return s.on("host-"+id, "var/lib/oomfleet/coordinator-"+id) }

func (s *site) takeThingsBack() {
	id := s.sweep("wrong", "[256, 384]", expandableSegments)
	s.words = append(s.words, "nightly-62266f49", id)
	s.write(s.file("my_runs.csv"), "seq_len,batch,process_gib\n100,1,9\n200,1,10.1\n300,1,11.9\n400,1,14.6\n"+
		"500,1,18\n600,1,22.2\n")
	s.sh("fleetctl coefficients import my_runs.csv --gpu 'NVIDIA H200' --driver " + RecordedDriver)
	const listImported = "fleetctl coefficients get --origin imported --json"
	s.awaitOutput(listImported, "my_runs")
	s.follow("operate.md", "Taking things back")
	s.awaitOutput(listImported, `"coefficients": \[\]`)
	s.awaitOutput("fleetctl matrix status "+id, "neither the id nor the name")
}

func (s *site) tendTraceStore() {
	s.sh("fleetctl matrix remove " + s.sweep("unused", "[256]", expandableSegments) + " --yes")
	bucket := s.on("host-a", "var/lib/oomfleet/store/buckets/oomfleet")
	countTraces := func() int {
		return strings.Count(s.sh("find "+filepath.Join(bucket, "traces")+" -type f 2>/dev/null || true"), "\n")
	}
	before := countTraces()
	s.sh("find " + bucket + " -type f -exec touch -d '8 days ago' {} +")
	s.follow("operate.md", "The trace store", func() {
		if kept := countTraces(); kept == 0 || kept >= before {
			s.t.Errorf("gc has left %d of %d traces", kept, before)
		}
		s.must(os.RemoveAll(bucket))
	})
	s.awaitOutput("find "+bucket+"/traces -type f", `(?m)(^/.*\n){2}`) // those of the sweep nightly
	s.awaitOutput("fleetctl trace heal --dry-run --json", `"missing_objects": 0`)
}

func (s *site) recoverFromOne() {
	s.loseData("b", "c")
	blocks := blocksUnder(s.t, "operate.md", "Recovering from one coordinator", "bash")
	s.duringOutage(func() { s.expect(s.sh(blocks[0]), "a is now the only member") })
	s.awaitStatus(failureRows(s.t)["A configured coordinator has not joined the cluster."]...)

	// b boots with its old data after all. It learns of its removal, and exits.
	s.must(os.Rename(s.on("host-b", "lost"), s.dataDir("b")))
	s.awaitOutput("ssh root@host-b 'systemctl start oomfleet-coordinator@b; cat oomfleet-coordinator@b.log'",
		"was removed from the cluster")
	s.loseData("b")

	s.edit(s.file("a/fleet.yaml"), `(?m)^( +)(data_dir: .*-[bc])$`, "$1$2\n${1}join: true")
	s.sh(strings.Join(blocks[1:], ""))
	s.measureAgain()
}

func (s *site) replaceCoordinator() {
	entry := blocksUnder(s.t, "operate.md", "Replacing a coordinator", "yaml")[0]
	s.edit(s.file("a/fleet.yaml"), `data_dir: .*-c\n`, "$0"+entry)
	out := s.follow("operate.md", "Replacing a coordinator",
		func() {
			s.unit("restart", "b") // with four coordinators in its file
			s.awaitStatus("leads; 4 of 4", "nothing needs attention")
		},
		func() {
			s.awaitStatus("leads; 3 of 3", "nothing needs attention")
			s.edit(s.file("a/fleet.yaml"), ` +- id: c\n(.*\n){3}| +join: true\n`, "")
		})
	if strings.Contains(out, "can lose no other") {
		s.t.Errorf("cluster remove warns although d votes:\n%s", out)
	}
	s.unit("restart", "d")
	s.awaitStatus("leads; 3 of 3", "(?m)^d ")
	s.measureAgain()
}
