package runtable

import (
	"fmt"
	"strings"
	"testing"
)

func TestProseAroundATableIsNotItsHeader(t *testing.T) {
	tables := map[string]string{
		"Markdown": "| %s | Time (ms) | Peak VRAM (MB) |\n|--:|--:|--:|\n| 500 | 3.1 | 410 |\n| 1000 | 8.4 | 690 |\n",
		"CSV":      "%s,Time (ms),Peak VRAM (MB)\n500,3.1,410\n1000,8.4,690\n",
		"tabs":     "%s\tTime (ms)\tPeak VRAM (MB)\n500\t3.1\t410\n1000\t8.4\t690\n",
		"aligned":  "%s   Time (ms)   Peak VRAM (MB)\n500   3.1   410\n1000   8.4   690\n",
	}
	for form, layout := range tables {
		for _, prose := range []string{
			"- for each run:\n  - Time per step (ms)\n  - Peak VRAM use (MB)\n\n## Numbers",
			"Peak VRAM (MB)",
			"1. Sequence length\n2. Peak memory (MB)",
			"Sequence length, peak memory (MB)",
			"Sequence length, batch size, peak memory (MB)\nAll runs took 3 steps.",
			"Batch size; peak memory (MB)",
		} {
			t.Run(form+" "+prose, func(t *testing.T) {
				checkTableBelowProse(t, prose+"\n\n", layout)
			})
		}
	}
}

func checkTableBelowProse(t *testing.T, prose, layout string) {
	t.Helper()
	const runs = "500×1=410 1000×1=690 mb was read as 1048576 bytes each"
	if got := describeRuns(t, prose+fmt.Sprintf(layout, "Length"), Options{}); got != runs {
		t.Errorf("with known names: %s", got)
	}
	text := prose + fmt.Sprintf(layout, "N")
	line := fmt.Sprintf("line %d: a column of lengths is missing", strings.Count(prose, "\n")+1)
	if got := describeRuns(t, text, Options{}); !strings.HasPrefix(got, line) || !strings.Contains(got, "--column") {
		t.Errorf("with an unknown name: %s", got)
	}
	if got := describeRuns(t, text, Options{Columns: []string{"seq_len=N"}}); got != runs {
		t.Errorf("with --column: %s", got)
	}
}

func TestProseIsNotBlamedForATableWithoutKnownNames(t *testing.T) {
	text := "- Peak VRAM use (MB)\n\n| N | M |\n|-|-|\n| 500 | 410 |\n\nPeak memory (MB)\n"
	if got := describeRuns(t, text, Options{}); got != noHeader {
		t.Error(got)
	}
}

func TestAHeaderAboveWrongRowsIsStillTheHeader(t *testing.T) {
	for text, want := range map[string]string{
		"seq_len;peak_mib\nabc;def\n":                             `line 2: seq_len is "abc"`,
		"seq_len\tpeak_mib\n64\n128\t900\n":                       "line 2: 1 cells where the header has 2",
		"Results\nseq_len;batch;peak_mib\nwarmup;-;-\n64;1;900\n": `line 3: seq_len is "warmup"`,
	} {
		if got := describeRuns(t, text, Options{}); !strings.Contains(got, want) {
			t.Errorf("%q: %s", text, got)
		}
	}
}
