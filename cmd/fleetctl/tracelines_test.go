package main

import (
	"bytes"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

const linesData = "../../internal/tools/memprofile/testdata/"

func TestFromARecordingToItsLines(t *testing.T) {
	const gpt2 = "../../storage/trace/snapshot/testdata/gpt2-256"
	dir := t.TempDir()
	files := map[string]string{"SAME": linesData + "train-same.pickle.gz", "MORE": linesData + "train-keep-logits.pickle.gz", "LEAK": linesData + "leak.pickle.gz",
		"BARE": gpt2 + ".pickle.gz", "OOM": gpt2 + "-oom3000.pickle.gz", "RING": gpt2 + "-ring.pickle.gz",
		"PARQUET": filepath.Join(dir, "a.parquet"), "PPROF": filepath.Join(dir, "a.pb.gz"), "HTML": filepath.Join(dir, "a.html")}
	for _, c := range []struct {
		command string
		code    int
		want    string
	}{
		{"trace convert MORE -o PARQUET", 0, "events"},
		{"trace convert PARQUET -o PPROF", 0, "go tool pprof"},
		{"trace convert BARE -o PPROF", 2, "no Python stacks"},
		{"trace top PARQUET", 0, `train.py:13 \(activations\)\n +\d+ MiB  transformers/`},
		{"trace top OOM -n 1 --stacks", 0, `(?s)refused .*people.py:189.*snap.py:26.*more lines`},
		{"trace top BARE", 2, "no Python stacks.*fleetctl measure"},
		{"trace top SAME -n -1", 2, "--limit"},
		{"trace diff SAME PARQUET --json", 3, `(?s)"boundary_change_bytes": 413138944.*"line": 15`},
		{"trace diff SAME MORE --margin 394MiB", 0, "within the margin"},
		{"trace diff SAME SAME --margin 0", 0, "no change"},
		{"trace diff MORE SAME", 0, `(?s)394 MiB less.*train.py:15 \(removed\)`},
		{"trace diff BARE OOM", 3, "(?s)ran out of memory.*at least.*no Python stacks"},
		{"trace diff RING RING", 0, "inconclusive"},
		{"trace diff SAME SAME --format csv", 2, "--format"},
		{"trace show LEAK -o HTML --json", 0, `^\{\s+"file": `},
		{"doctor OOM", 0, `(?s)oom_at_cap.*failed +at \S+people.py:189.*checkpointing.*fleetctl trace top`},
		{"doctor LEAK", 0, `(?s)leak.py:7.*grows by 16 MiB with each step`},
		{"doctor PARQUET --json", 0, `(?s)"not_oom".*"line": 13`},
	} {
		args := strings.Fields(c.command)
		for i, arg := range args {
			if file, ok := files[arg]; ok {
				args[i] = file
			}
		}
		if stdout, stderr, code := fleetctl(t, args...); code != c.code || !regexp.MustCompile(c.want).MatchString(stdout+stderr) {
			t.Errorf("%s: exit %d\n%s%s", c.command, code, stdout, stderr)
		}
	}
}

func TestNamesInStacksStayText(t *testing.T) {
	r, err := trace.Open(linesData+"leak.pickle.gz", trace.MostUsed)
	if err != nil {
		t.Fatal(err)
	}
	sites, table := make([]*snapshot.Site, len(r.Events)), snapshot.NewStackTable()
	for i := range sites {
		sites[i] = table.Add([]snapshot.Frame{{File: "`|<b>\n\x1b.py", Line: 1}})
	}
	r.SetSites(sites)
	var file bytes.Buffer
	if err := r.Encode(&file); err != nil {
		t.Fatal(err)
	}
	stdout, _, _ := fleetctl(t, "trace", "diff", linesData+"train-same.pickle.gz", writeFile(t, "odd.parquet", file.String()), "--format", "markdown")
	if !strings.Contains(stdout, "| `'\\|<b>??.py:1` (added) |\n") {
		t.Error(stdout)
	}
}
