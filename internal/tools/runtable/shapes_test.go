package runtable

import (
	"fmt"
	"strings"
	"testing"
)

// describeRuns lists each group's fitted runs as length×batch=MiB, and then its notes.
func describeRuns(t *testing.T, text string, o Options) string {
	t.Helper()
	runs, err := Read([]byte(text), o)
	if err != nil {
		return err.Error()
	}
	var groups []string
	for _, g := range runs.SplitGroups() {
		var parts []string
		for _, r := range g.Fitted() {
			parts = append(parts, fmt.Sprintf("%d×%d=%d", r.Point.SeqLen, r.Point.Batch, max(r.Point.Reserved, r.Point.Process)>>20))
		}
		groups = append(groups, strings.Join(append(parts, g.notes...), " "))
	}
	return strings.Join(groups, "; ")
}

func TestTablesAsPeopleLayThemOut(t *testing.T) {
	const rule = "------------------------------\n"
	for name, c := range map[string]struct{ text, want string }{
		"merged lengths": {"|model|length|precision|peak_mib|\n|-|-|-|-|\n|a|64|bf16|900|\n| | |int8|500|\n| |128|bf16|950|\n| | |int8|550|\n",
			"64×1=900 128×1=950; 64×1=500 128×1=550"},
		"merged settings": {"|model|precision|length|peak_mib|\n|-|-|-|-|\n|a|bf16|64|900|\n| | |128|950|\n| |int8|64|500|\n| | |128|550|\n",
			"64×1=900 128×1=950; 64×1=500 128×1=550"},
		"merged beside an unknown column": {"length,method,peak_mib\n64,lora,900\n,full,990\n", "64×1=900 64×1=990"},
		"merged right of a setting":       {"|precision|length|peak_mib|\n|-|-|-|\n|bf16|64|900|\n|int8| |500|\n", "64×1=900; 64×1=500"},
		"no-break spaces":                 {"Seq\u00a0Length   Memory\u00a0in\u00a0MiB\n64  900\n", "64×1=900"},
		"a count with a name":             {"length,GPUs,vram_mib\n64,1xT4,900\n128,2xT4,1950\n", "64×1=900"},
		"merged batches":                  {"batch,length,peak_mib\n2,64,900\n,128,950\n4,64,990\n", "64×2=900 128×2=950 64×4=990"},
		"a default setting":               {"quant,length,peak_mib\nint8,64,500\n,64,900\n", "64×1=500; 64×1=900"},
		"a forgotten length":              {"length,batch,peak_mib\n64,1,900\n,1,950\n", "line 3: seq_len is missing"},
		"text after the last rule": {rule + "Name   Seq Length   Memory in MiB\n" + rule + "a  64  900\n" + rule + "a  128  950\n" + rule + "\n==== MORE INFORMATION ====\n- version: 4.30.2\n",
			"64×1=900 128×1=950"},
		"decimal commas":       {"Tokens;Peak memory (MiB)\n64;702,45\n128;1542,87\n", "64×1=702 128×1=1542"},
		"three decimals":       {"Tokens;reserved (MiB)\n64;702,451\n128;931,187\n", "64×1=702 128×1=931"},
		"some on two GPUs":     {"length,n_gpus,vram_mib\n64,1,900\n128,2,1950\n", "64×1=900"},
		"all on two GPUs":      {"length,GPU Num,vram_mib\n64,2,900\n", "64×1=900 warning: these runs used several GPUs"},
		"more than a card has": {"gpu,length,vram_gib\nT4,64,20\n", "64×1=20480 warning: the peak in line 2"},
	} {
		got := describeRuns(t, c.text, Options{})
		if rest, ok := strings.CutPrefix(got, c.want); !ok || strings.Contains(rest, "×") {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestLengthsAsHeadingsAreExplained(t *testing.T) {
	for text, want := range map[string]bool{
		"| Method | 512 | 1024 |\n|-|-|-|\n| full | 21.3 GB | 22.4 GB |\n": true,
		"Model,Method,1k,2k,8k\n7B,LoRA,20.1G,20.4G,21.5G\n":               true,
		"seq_len;128;256;512\nsmall;1,5;2,5;4,5\n":                         true,
		"model   L=128   L=256   L=512\na   1.5   2.5   4.5\n":             true,
		"Method,512,1024,2048,Notes\na,5,6,7,slow\n":                       true,
		"length,speed\n128,900\n":                                          false,
	} {
		if _, err := Read([]byte(text), Options{}); err == nil || strings.Contains(err.Error(), rowPerRun) != want {
			t.Errorf("%q: %v", text, err)
		}
	}
}
