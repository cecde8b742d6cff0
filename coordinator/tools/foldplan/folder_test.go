package foldplan

import (
	"bytes"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func writeFolder(t *testing.T, p *Plan) string {
	t.Helper()
	folder := filepath.Join(t.TempDir(), "my plan $x")
	for _, f := range must(p.Files()) {
		var text bytes.Buffer
		path := filepath.Join(folder, f.Name)
		if err := errors.Join(f.Write(&text), os.MkdirAll(filepath.Dir(path), 0o777), os.WriteFile(path, text.Bytes(), f.Mode)); err != nil {
			t.Fatal(err)
		}
	}
	return folder
}

func TestFileStems(t *testing.T) {
	var proteins []*protein
	for _, name := range []string{"a", "A", "a", "a_2", "../../x", "$(id)", "-rf", "..", "sp|P1", "sp_P1", "βeta", strings.Repeat("ä", 200)} {
		proteins = append(proteins, &protein{name: name})
	}
	want := []string{"a", "A_3", "a_4", "a_2", "_.._x", "__id_", "rf", "protein", "sp_P1_2", "sp_P1", "βeta", strings.Repeat("ä", 60)}
	if got := fileStems(proteins); !slices.Equal(got, want) {
		t.Errorf("%q", got)
	}
}

func TestIndexKeepsNamesAsText(t *testing.T) {
	folder := writeFolder(t, planOf(">=1+1,\"x\nMK/V\n"+fastaOf(9000), optionsFor("T4", 1)))
	for name, want := range map[string]string{"proteins.csv": `"'=1+1,""x",1,28,pdb/_1_1__x.pdb,`, "parts/card0-01.fasta": ">_1_1__x\nMK:V\n", "unfit.fasta": fastaOf(9000)} {
		if got := string(must(os.ReadFile(filepath.Join(folder, name)))); !strings.Contains(got, want) {
			t.Errorf("%s: %.200s", name, got)
		}
	}
}

// The shell scripts run with a stand-in for Python and esm-fold that prints how it was called.
func TestScriptsStartEachShareOnce(t *testing.T) {
	folder, bin := writeFolder(t, planOf(fastaOf(700, 700, 700), optionsFor("T4", 3))), t.TempDir()
	for name, text := range map[string]string{
		"python3": `[ "$1" = -c ] && exit; [ -f "$1" ] && shift && echo "$CUDA_VISIBLE_DEVICES:$*" && [ "$CUDA_VISIBLE_DEVICES" != bad ]`, "esm-fold": `[ -f "$2" ] && echo "$2"`,
		"nvidia-smi": "seq 0 7", "scontrol": `echo "   Command=$FOLDER/slurm.sh"`, "slurm_script": string(must(os.ReadFile(folder + "/slurm.sh"))),
	} {
		must(0, os.WriteFile(filepath.Join(bin, name), []byte("#!/bin/sh\n"+text+"\n"), 0o700))
	}
	for line, want := range map[string]string{
		`sh "$FOLDER/run.sh" --model m`:                                 "0:--card=0 --model m|1:--card=1 --model m|2:--card=2 --model m",
		`CUDA_VISIBLE_DEVICES=5,bad sh "$FOLDER/run.sh" || echo failed`: "5:--card=0 --card=2|bad:--card=1|failed",
		`CUDA_VISIBLE_DEVICES=5 sh "$FOLDER/run.sh"`:                    "5:",
		`SLURM_ARRAY_TASK_ID=2 slurm_script`:                            ":--card=2",
		`sh "$FOLDER/esm-fold.sh" 1`:                                    "parts/card1-01.fasta",
	} {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", line)
		cmd.Env = []string{"PATH=" + bin + ":" + os.Getenv("PATH"), "FOLDER=" + folder}
		out, err := cmd.Output()
		if got := strings.Join(slices.Sorted(strings.SplitSeq(strings.TrimSpace(string(out)), "\n")), "|"); err != nil || got != want {
			t.Errorf("%s: %q, %v", line, got, err)
		}
	}
}

func TestESMFoldCommandCannotFormALargerBatch(t *testing.T) {
	g := Group{Settings: Settings{Batch: 2}, proteins: []*protein{{length: 90, size: 66}, {length: 80, size: 80}}}
	if got := maxTokens(g); got >= 3*66 || got < 66+80 {
		t.Errorf("%d tokens", got)
	}
}

func TestFolderListsSkippedRecordsOnlyIfThereAreAny(t *testing.T) {
	for more, want := range map[string]bool{"": false, ">bad\nXXX\n": true} {
		files := must(planOf(fastaOf(20)+more, optionsFor("H200", 1)).Files())
		if got := slices.ContainsFunc(files, func(f File) bool { return f.Name == "skipped.csv" }); got != want {
			t.Errorf("with %q, the folder has skipped.csv: %v, want %v", more, got, want)
		}
	}
}
