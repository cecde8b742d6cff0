package runtable

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/xuri/excelize/v2"
)

// TestTablesAsTheyArePublished: two runs, as READMEs and benchmark scripts print them.
func TestTablesAsTheyArePublished(t *testing.T) {
	want := [][4]int64{{512, 4, 0, 3 << 29}, {2048, 4, 0, 6 << 30}}
	for name, text := range map[string]string{
		"remarks":        "| Context | Micro batch | VRAM Usage | Status |\n|-|-|-|-|\n| 512 tokens | 4 | ~1.5 GB | ✅ |\n| 2K (default) | 4 | 6.0 ± 0.1 GB | ✓ Stable |\n",
		"tabulate":       "Results:\n+--+--+\n| Prompt Tokens | bsz | GPU Memory(GB) |\n|--+--|\n| 512 | 4 | 1.5 |\n| 2048 | 4 | 6 |\n+--+--+\n",
		"rich":           "┏━┳━┓\n┃ Length ┃ Batch ┃ VRAM ┃\n┡━╇━┩\n│ 512 │ 4 │ 1.5 GiB │\n│ 2048 │ 4 │ 6 GiB │\n└─┴─┘\n",
		"spaced names":   "Model Name   Batch Size   Seq Length   GPU Memory in MB\n-----\nbert  4  512  1,536\nbert  4  2048  6,144\n-----\n",
		"spaced units":   "length batch vram\n512 4 1.5 GiB\n2048 4 6 GiB\n",
		"French, a mean": "length;batch;VRAM (Go);ok\n512;4;1,5;VRAI\n2048;4;6;VRAI\nMean;;3,75;\n",
		"split":          `{"columns":["seq_len","batch","vram_gb"],"data":[[512,4,1.5],[2048,4,6]]}`,
		"one for all":    `{"batch":4,"seq_len":[512,2048],"vram_gb":[1.5,6]}`,
		"settings above": `{"config":{"batch_size":4},"runs":[{"seq_len":512,"vram_gb":1.5},{"seq_len":2048,"vram_gb":6}],"cards":[{"id":0}]}`,
		"nested":         `[{"config":{"seq_len":512,"bs":4},"result":{"vram_gb":1.5}},{"config":{"seq_len":2048,"bs":4},"result":{"vram_gb":6}}]`,
		"note beside":    workbook(t, [][]any{{"length", "batch", "vram_gb"}, {"５１２", 4, 1.5}, {2048, 4, 6, 17}}),
	} {
		t.Run(name, func(t *testing.T) {
			table := mustRead(t, text, Options{})
			if got := amounts(table); !reflect.DeepEqual(got, want) || table.Rows[0].LeftOut+table.Rows[1].LeftOut != "" {
				t.Errorf("%+v", table.Rows)
			}
		})
	}
}

func TestNamesAreReadByTheirWords(t *testing.T) {
	for want, names := range map[field]string{
		seqLen:    "num_res;Number of residues;promptLen;n_ctx",
		batch:     "per_device_train_batch_size;Batch/GPU",
		allocated: "Memory (allocated, GB);torch.cuda.max_memory_allocated();allocated_bytes.all.peak;maxGPUMemAllocMiB",
		process:   "vRAM GPU (GBs);Peak GPU memory usage [MiB]",
		nothing:   "Memory (CPU);memory.total [MiB];memory.free [MiB];GPU memory (%);tokens/s;output_len;global_batch_size;peak_delta_mb;Length (k tokens)",
	} {
		for name := range strings.SplitSeq(names, ";") {
			if got := meaningOf(name).field; got != want {
				t.Errorf("%s is %q, want %q", name, got.name(), want.name())
			}
		}
	}
}

func TestColumnsThatTheCallerNames(t *testing.T) {
	const text = "Länge;Kern;Speicher (MiB)\n512;a;1000\n512;b;3000\n"
	columns := []string{"seq_len=Länge", "process=Speicher (MiB)"}
	if said := strings.Join(mustRead(t, text, Options{Columns: columns}).Taken, "\n"); !strings.Contains(said, "200 % apart") || !strings.Contains(said, "differ in Kern:") {
		t.Errorf("two settings in one fit: %s", said)
	}
	if table := mustRead(t, text, Options{Columns: append(columns, "param=kern")}); len(table.Groups) != 2 || table.Rows[1].Point.Process != 3000<<20 {
		t.Errorf("%+v", table)
	}
	for want, columns := range map[string][]string{"--column seq_len=NAME": nil, "unrecognised columns: Kern": columns[:1], "ROLE=NAME": {"Länge"}, "names Stapel": append(columns, "batch=Stapel")} {
		if _, err := Read([]byte(text), Options{Columns: columns}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", columns, err)
		}
	}
}

func TestACardThatIsNamedOnceHoldsForItsRuns(t *testing.T) {
	const runs = `"runs":[{"len":1,"vram_gb":1},{"len":2,"vram_gb":2}]`
	for _, text := range []string{"gpu,len,vram_gb\nA40,1,1\n,2,2\nL4,1,1\n,2,2\n", `[{"gpu":"A40",` + runs + `},{` + runs + `,"gpu":"L4"}]`} {
		table, got := mustRead(t, text, Options{}), ""
		for _, r := range table.Rows {
			got += table.Groups[r.Group].GPU + " "
		}
		if got != "A40 A40 L4 L4 " {
			t.Errorf("%s: %s", text, got)
		}
	}
}

func TestMarksOfRunsThatFailed(t *testing.T) {
	for row, want := range map[string]Reason{"❌ OOM,,": OutOfCard, "23.9 (OOM),,": OutOfCard, "23,,WAHR": OutOfCard, "23,,1.0": OutOfCard, "failed,,": NotPassed, "23,❌,": NotPassed, "23,no OOM,": ""} {
		if got := mustRead(t, "len,vram_gb,status,oom\n9,"+row+"\n", Options{}).Rows[0].LeftOut; got != want {
			t.Errorf("%s: %q", row, got)
		}
	}
}

func TestThousandsBeyondDoubtNeedNoWord(t *testing.T) {
	if table := mustRead(t, "seq_len;batch;peak_allocated_mib\n1.024;1;12.500\n", Options{}); len(table.Taken) > 0 || table.Rows[0].Point.Allocated != 12500<<20 {
		t.Errorf("%+v", table)
	}
}

func TestASecondSheetOfRunsIsNamed(t *testing.T) {
	book, err := excelize.OpenReader(strings.NewReader(workbook(t, [][]any{{"len", "vram_gb"}, {1, 2}})))
	if err != nil {
		t.Fatal(err)
	}
	var out bytes.Buffer
	at, err := book.NewSheet("June")
	if err := errors.Join(err, book.CopySheet(1, at), book.Write(&out), book.Close()); err != nil {
		t.Fatal(err)
	}
	if said := strings.Join(mustRead(t, out.String(), Options{}).Taken, "\n"); !strings.Contains(said, `not used: sheet "June"`) {
		t.Error(said)
	}
}
