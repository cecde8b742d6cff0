package plan

import (
	"os"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

func TestListFiles(t *testing.T) {
	const fasta, designs, failures = ">a\nMKV\n", "Design,Length,Sequence\nd,3,MKV\ne,2,MK\n", "Trajectory_Clashes,pLDDT\n0,4\n"
	for _, c := range []struct {
		files         map[string]string
		want, leftOut string
	}{
		{map[string]string{"a.fa": fasta, "b.csv": designs}, "a.fa", "b.csv"},
		{map[string]string{"parsed.jsonl": "{}", "log.txt": "done", "seqs/a.fa": fasta}, "seqs/a.fa", ""},
		{map[string]string{"Accepted/d.pdb": "", "failure_csv.csv": failures, "final_design_stats.csv": designs}, "final_design_stats.csv", "failure_csv.csv"},
		{map[string]string{"lengths.txt": "90\n120\n"}, "lengths.txt", ""},
	} {
		folder, content := t.TempDir(), fstest.MapFS{}
		for name, text := range c.files {
			content[name] = &fstest.MapFile{Data: []byte(text)}
		}
		if err := os.CopyFS(folder, content); err != nil {
			t.Fatal(err)
		}
		files, note, err := listFiles(folder)
		if err != nil || !slices.Equal(files, []string{folder + "/" + c.want}) || !strings.Contains(note, c.leftOut) || (note == "") != (c.leftOut == "") {
			t.Errorf("want %s: %q, %q, %v", c.want, files, note, err)
		}
	}
}
