//go:build long

package main

import (
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// At length 700, this setting needs 2.4 GiB more than the cap for the default settings.
func TestRunLineUnsetsSettingsThatItsCapDoesNotCover(t *testing.T) {
	const job, setting = "recommend --seq-len 700 --gpu 5090", "roundup_power2_divisions:2"
	for _, name := range []string{allocator.EnvConf, allocator.EnvConfNew} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, setting)
			checkAnswer(t, "quota "+job+" --server none --format env --torch 2.6", "", 0, "not for this shell's "+name, "does not fit")
			for args, want := range map[string]string{
				job:                                    "env -u " + name + " fleetctl run",
				"max-batch --seq-len 700 --gpu 5090":   "env -u " + name + " fleetctl run",
				job + " --env " + name + "=" + setting: `fleetctl run --cap \d+MiB --env ` + allocator.EnvConf + "=" + setting,
			} {
				if got := askQuota(t, args); !regexp.MustCompile(`\nrun +` + want).MatchString(got) {
					t.Errorf("%s: want %s, got\n%s", args, want, got)
				}
			}
		})
	}
}

func TestFileThatDoesNotFitGetsALowerBoundAndAWayForward(t *testing.T) {
	t.Chdir(t.TempDir())
	fasta := ">short\n" + strings.Repeat("A", 200) + "\n>long\n" + strings.Repeat("A", 600)
	if err := os.WriteFile("in.fa", []byte(fasta), 0o600); err != nil {
		t.Fatal(err)
	}
	want := regexp.MustCompile(`(?s)at least \d+ MiB.*--chunk-size 128.*fleetctl plan in.fa --gpu T4`)
	for _, command := range []string{"recommend", "recommend --format slurm", "replicas"} {
		if got := askQuota(t, command+" --lengths in.fa --gpu T4"); !want.MatchString(got) || !strings.Contains(got, "long (600)") {
			t.Errorf("%s:\n%s", command, got)
		}
	}
	checkAnswer(t, "run --lengths in.fa --gpu T4 -- true", "", 2, "it needs at least", "assumes")

	first := askQuota(t, "recommend --lengths in.fa --gpu T4 --param stem=float32")
	next := regexp.MustCompile(`\nnext .*\n +fleetctl quota (.*)`).FindStringSubmatch(first)
	if next == nil || !regexp.MustCompile(`fits +yes`).MatchString(askQuota(t, next[1])) {
		t.Errorf("no next command that fits in\n%s", first)
	}
}

func TestRunSaysWhatTheLoopMustDo(t *testing.T) {
	checkAnswer(t, "run --server none --gpu 5090 --seq-len 100,200 --empty-cache -- true", "", 0, "torch.cuda.empty_cache() is called", "warning")
}

func TestTooMuchCardMemoryWarnsWhereTheCapIsSet(t *testing.T) {
	const job = " --server none --seq-len 840 --gpu 5090 --card-memory 32GiB"
	checkAnswer(t, "run"+job+" -- true", "", 0, "write 32GB", "does not fit")
	checkAnswer(t, "quota recommend --format env"+job, "", 0, "write 32GB", "does not fit")
}

func TestLargestLengthPrefersChunksThatReachFurtherAndAreFaster(t *testing.T) {
	checkAnswer(t, "quota max-seq-len --server none --gpu 3090 --param convert=gpu", "", 0, "with chunks of 128", "expandable")
}

// fair-esm pins torch 1.12, which does not start with expandable segments.
func TestRemediesSuitTheJobsTorch(t *testing.T) {
	const job = "quota recommend --server none --gpu 3080 --seq-len 280"
	checkAnswer(t, job+" --torch 2.1", "", 0, "with expandable segments", "torch 2.1 or later")
	checkAnswer(t, job+" --torch 1.12", "", 0, "--torch 1.12 --chunk-size 128", "expandable")
	checkAnswer(t, job+" --torch 1.12 --format env", "", 2, "--chunk-size 128", "expandable")
	checkAnswer(t, "quota max-seq-len --server none --gpu 3080 --torch 1.12", "", 0, "with chunks", "expandable")
	for _, name := range []string{allocator.EnvConf, allocator.EnvConfNew} {
		checkAnswer(t, job+" --torch 1.12 --env "+name+"=expandable_segments:True", "", 2, "needs torch 2.1 or later", "fleetctl run")
	}
	checkAnswer(t, "quota replicas --server none --gpu 3090 --seq-len 200 --torch 1.10", "", 0, "fleetctl run needs torch 1.12", "expandable")
	checkAnswer(t, job+" --torch latest", "", 2, "not a version of torch", "reserve")
}

// Pasted below a line that ends in .cuda(), the same Python needs 3 GiB more.
func TestHalvingIsSaidToComeBeforeTheGPU(t *testing.T) {
	const job = "quota recommend --server none --gpu 4080 --seq-len 320"
	checkAnswer(t, job, "", 0, "(halved before .cuda())", "in place of")
	checkAnswer(t, job+" --param stem=float32 --explain", "", 0,
		"in place of your .cuda(): model.esm.half(); model.cuda()", "halved before")
}

// Without an emptied cache, a loop over 37 proteins of 210 residues at a time needs 7 GiB more.
// At length 170, a loop needs a smaller batch than the largest that fits 23,788 MiB of an RTX 3090 once.
func TestLargestBatchSaysHowToLoop(t *testing.T) {
	printed := regexp.MustCompile(`(?s)one batch per process.*in a loop +for lengths up to (\d+), use batch (\d+) and a cap of (\d+ MiB); .*empty_cache`)
	for job, batch := range map[string]string{"--gpu 5090 --seq-len 210": "38", "--gpu 3090 --card-memory 23788MiB --seq-len 170": "38"} {
		first := askQuota(t, "max-batch "+job)
		found := printed.FindStringSubmatch(first)
		if found == nil || found[2] != batch {
			t.Fatalf("want a loop at batch %s in\n%s", batch, first)
		}
		then := askQuota(t, "recommend --empty-cache "+job+" --seq-len 1.."+found[1]+" --batch "+found[2])
		if !regexp.MustCompile(`(?s)fits +yes.*\ncap +` + found[3]).MatchString(then) {
			t.Errorf("%s\nleads to\n%s", first, then)
		}
	}
	checkAnswer(t, "quota max-batch --server none --quota 11GiB --seq-len 300 --chunk-size 128", "", 0,
		"check with: fleetctl quota recommend --chunk-size 128 --server none --seq-len 1..300 --batch 2 --empty-cache", "use batch")
	checkAnswer(t, "quota max-batch --server none --gpu A100 --seq-len 40", "", 0,
		"check with: fleetctl quota recommend --gpu A100 --server none --seq-len 1..40 --batch ", "use batch")
}

func TestRunNamesTheBuiltInDataForADriverThatTheFleetLacks(t *testing.T) {
	serveWorld(t, "../../agent/sim/traces")
	checkAnswer(t, "run --gpu 5090 --seq-len 455 --driver 575.57.08 -- true", "", 2, "--server none", "assumes")
}
