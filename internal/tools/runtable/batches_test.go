package runtable

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestOneLengthForAllRuns(t *testing.T) {
	want := [][2]int{{79, 8}, {79, 16}}
	for _, text := range []string{
		"Batch Size,Peak VRAM (MB)\n8,5063\n16,6989\nMean,6026\n",
		"model,vram_mb,bs\nvlm,5063,8\nmodel,vram_mb,bs\nvlm,6989,16\n",
		"| Model | Batch | VRAM |\n|---|---|---|\n| vlm | 8 | 5 GB |\n| | 16 | 7 GB |\n",
		`[{"batch": 8, "vram_mb": 5063}, {"batch": 16, "vram_mb": 6989}]`,
	} {
		if _, err := Read([]byte(text), Options{}); err == nil || !strings.Contains(err.Error(), "--seq-len") {
			t.Errorf("%q: got %v, want to be told of --seq-len", text, err)
		}
		var got [][2]int
		for _, row := range mustRead(t, text, Options{SeqLen: 79}).Rows {
			got = append(got, [2]int{row.Point.SeqLen, row.Point.Batch})
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q: got the sizes %v, want %v", text, got, want)
		}
	}
}

func TestOneLengthIsRefusedWhereItCannotHold(t *testing.T) {
	for text, want := range map[string]string{
		"tokens,batch,vram_mb\n64,8,5063\n": "leave out --seq-len",
		"size,vram_mb\n64,5063\n":           "batch sizes is missing",
	} {
		if _, err := Read([]byte(text), Options{SeqLen: 79}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestAPrintoutIsNotTakenForATable(t *testing.T) {
	for _, text := range []string{
		"Peak memory while training\nbatch size 8: 5063 MB\nbatch size 16: 6989 MB\n",
		"seq_len=128, peak=5.1\nseq_len=256, peak=7.3\n",
		"L=128 B=1 -> 5.1 GiB\nL=256 B=1 -> 7.3 GiB\n",
	} {
		_, err := Read([]byte(text), Options{})
		if err == nil || !strings.Contains(err.Error(), "not a table with a header") {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func TestLabelsInCellsMakeNoPrintout(t *testing.T) {
	_, err := Read([]byte("setup,x,used\nbs=8,128,5 GB\nbs=8,256,7 GB\n"), Options{})
	if err == nil || !strings.Contains(err.Error(), "--column") {
		t.Errorf("got %v, want to be told how to name the columns", err)
	}
}

func TestABatchThatCountsChainsIsPointedOut(t *testing.T) {
	table := func(peak func(length, batch int) int) string {
		text := "length,Batch Size,Total residues,vram_mb\n"
		for _, batch := range []int{1, 2, 4} {
			for _, length := range []int{50, 100, 200, 300} {
				text += fmt.Sprintf("%d,%d,%d,%d\n", length, batch, length*batch, peak(length, batch))
			}
		}
		return text
	}
	chains := table(func(length, batch int) int { return 3000 + length*batch*length*batch/80 })
	notes := strings.Join(lastFormula(t, chains, Options{}).Notes, "\n")
	if !strings.Contains(notes, "--column seq_len=Total_residues --column ignore=Batch_Size") {
		t.Errorf("no flags are named in:\n%s", notes)
	}
	advised := Options{Columns: []string{"seq_len=Total_residues", "ignore=Batch_Size"}}
	if c := lastFormula(t, chains, advised); c.Domain.SeqLen[1] != 1200 || c.ResidualMaxRel > 0.01 {
		t.Errorf("with those flags, the fit covers %v and misses by %g", c.Domain, c.ResidualMaxRel)
	}
	batches := table(func(length, batch int) int { return 3000 + batch*length*length/80 })
	if notes := strings.Join(lastFormula(t, batches, Options{}).Notes, "\n"); strings.Contains(notes, "chains") {
		t.Errorf("real batches are taken for chains:\n%s", notes)
	}
}
