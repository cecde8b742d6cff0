//go:build long

package foldplan

import (
	"bufio"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// TestEveryLengthFitsItsCap fills cards to their limit. The H200 gets no margin for another card.
func TestEveryLengthFitsItsCap(t *testing.T) {
	lengths := make([]int, 900)
	for i := range lengths {
		lengths[i] = i + 1
	}
	o := optionsFor("H200", 1)
	o.Card.Usable, o.Params = 13<<30, nil
	checkReplay(t, planOf(fastaOf(lengths...), o), o)
}

// reference folds a protein alone with transformers' own code, and with fold.py in several ways.
const reference = `import json, sys
sys.path.insert(0, sys.argv[1])
import fold, torch
torch.set_grad_enabled(False)
model, skip, skipped = fold.load_model(sys.argv[2], "cpu"), fold.skip_padding_mask, []
print(model.infer_pdb(sys.argv[3]))
scores = fold.read_table(fold.SCORES)
words = [word for group in fold.PLAN["groups"] for word in (fold.HERE / group["file"]).read_text().split()]
for name, sequence in zip(words[::2], words[1::2]):
    row, errors = scores[f"pdb/{name[1:]}.pdb"], torch.tensor(json.loads((fold.PAE / f"{name[1:]}.json").read_text())[0]["predicted_aligned_error"])
    if ":" in sequence:
        assert errors.shape == (4, 4), "the linker is in the PAE"
        continue
    want = model.infer(sequence)
    plddt = 100 * (want.plddt * want.atom37_atom_exists).sum() / want.atom37_atom_exists.sum()
    assert abs(float(row["mean_plddt"]) - plddt) < 0.006 and abs(float(row["ptm"]) - want.ptm) < 0.00006, (row, plddt, want.ptm)
    assert int(row["length"]) == len(sequence) and (errors - want.predicted_aligned_error[0]).abs().max() < 0.006, row
fold.append_scores = lambda name: None  # the names below are not in the plan
fold.skip_padding_mask = lambda *args: skipped.append(skip(*args)) or skipped[-1]
fold.fold(model, {"alone": sys.argv[3]}, 0)
fold.fold(model, {"chunked": sys.argv[3]}, 4)
assert len(skipped) == 4 * (2 + 6) and all(skipped), "transformers passes its mask differently now"  # 4 passes of 2 attentions, whole and in 3 chunks
fold.fold(model, {"padded": sys.argv[3], "longer": "W" * 30}, 0)
assert len(skipped) == 4 * (2 + 6), "a padded batch lost its mask"
failed = []
fold.fold_or_retry(model, {"unknown": "X" * 3, "retried": sys.argv[3]}, 0, failed)
assert failed == ["unknown"]
for stem in ("float16", "bfloat16"):
    fold.PLAN["params"]["stem"] = stem
    narrow = fold.load_model(sys.argv[2], "cpu").state_dict()
    for key, value in model.state_dict().items():
        want = value.to(getattr(torch, stem)) if key.startswith("esm.") and value.is_floating_point() else value
        assert narrow[key].dtype == want.dtype and (narrow[key].equal(want) or "inv_freq" in key), key
torch.__version__ = "2.5.1+cu124"
fold.check_setup(sys.argv[2], "cpu")  # safetensors load with any torch
try:
    fold.check_setup("facebook/esmfold_v1", "cpu")
except SystemExit as refusal:
    assert "2.6" in str(refusal)
else:
    raise AssertionError("an old torch would download the model")`

func alphaCarbons(pdb string) (residues []string, x []float64) {
	for line := range strings.Lines(pdb) {
		if strings.HasPrefix(line, "ATOM") && line[12:16] == " CA " {
			residues = append(residues, strings.ReplaceAll(line[17:26], " ", ""))
			x = append(x, must(strconv.ParseFloat(strings.TrimSpace(line[30:38]), 64)))
		}
	}
	return residues, x
}

func TestFolderFoldsAndResumes(t *testing.T) {
	python, checkpoint := torchtest.Python(t), t.TempDir()
	command := func(args ...string) *exec.Cmd {
		cmd := exec.CommandContext(t.Context(), args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "PYTHON="+python, "PYTHONPATH=../../../agent/runner", "HF_HUB_OFFLINE=1", "OMP_NUM_THREADS=1")
		cmd.Stderr = t.Output()
		return cmd
	}
	must(command(python, "../../../cmd/internal/check/gpucheck/plan_model.py", "tiny", checkpoint).Output())
	o := optionsFor("T4", 1)
	o.Card.Usable, o.Params = 30<<30, map[string]string{"stem": "float32"}
	const peptide = "MKVLAWHEDC"
	p := planOf(">a\n"+peptide+"\n>a\nmkUv*\n>../pair\nMK:WV\n>one\nW\n"+fastaOf(40, 41, 42), o) // no batch size is 7
	folder := writeFolder(t, p)
	run := func() *exec.Cmd {
		return command("sh", folder+"/run.sh", "--model", checkpoint, "--device", "cpu", "--pae")
	}

	// A pipe in place of the last protein's file holds the first run until it is killed.
	pipe := folder + "/pdb/.one.partial"
	must(0, os.Mkdir(folder+"/pdb", 0o700))
	must(0, syscall.Mkfifo(pipe, 0o600))
	first := run()
	lines := bufio.NewScanner(must(first.StdoutPipe()))
	must(0, first.Start())
	for lines.Scan() && !strings.Contains(lines.Text(), "forward time") {
		t.Log(lines.Text())
	}
	must(0, first.Process.Kill())
	t.Log(first.Wait())
	must(0, os.Remove(pipe))
	must(0, os.WriteFile(pipe, []byte("half a result"), 0o600))
	readScores := func() string { return string(must(os.ReadFile(folder + "/scores.csv"))) }
	killed := readScores()
	if !strings.Contains(killed, ",pdb/p2.pdb\n") {
		t.Errorf("the kill lost a finished protein's scores:\n%s", killed)
	}
	must(0, os.WriteFile(folder+"/scores.csv", []byte(killed[:len(killed)-12]), 0o600)) // and half a row
	before := must(os.Stat(folder + "/pdb/p2.pdb"))

	out := string(must(run().Output()))
	if files := must(filepath.Glob(folder + "/pdb/*")); len(files) != 7 || !strings.Contains(out, "7 of 7 folded") {
		t.Fatalf("%q\n%s", files, out)
	}
	if scores := readScores(); strings.Count(scores, "\n") != 1+7 {
		t.Errorf("want one row for each protein:\n%s", scores)
	}
	if !os.SameFile(before, must(os.Stat(folder+"/pdb/p2.pdb"))) {
		t.Error("a finished protein was folded again")
	}
	read := func(name string) string { return string(must(os.ReadFile(folder + "/pdb/" + name + ".pdb"))) }
	for name, want := range map[string]string{"_pair": "META1 LYSA2 TRPB1 VALB2", "a_2": "META1 LYSA2 VALA4", "one": "TRPA1"} {
		if got, _ := alphaCarbons(read(name)); strings.Join(got, " ") != want {
			t.Errorf("%s has the residues %v", name, got)
		}
	}
	_, want := alphaCarbons(string(must(command(python, "-c", reference, folder, checkpoint, peptide).Output())))
	for name, tolerance := range map[string]float64{"alone": 0, "chunked": 0.002, "padded": 0.002, "retried": 0.002, "a": 0.002} {
		if _, got := alphaCarbons(read(name)); len(got) != len(peptide) || !slices.EqualFunc(got, want, func(a, b float64) bool { return math.Abs(a-b) <= tolerance }) {
			t.Errorf("%s: %v\ntransformers: %v", name, got, want)
		}
	}
}
