package quota

import (
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

// These are the kinds of files that slurm table writes.
var (
	tableFile = outfile.Kind{Name: "a table from slurm table", Is: outfile.BeginsWith("oomfleet-slurm-table/")}
	// The hook's files have the project's name in theirs, except for one whose contents are checked with --hook-dir.
	hookFile = outfile.Kind{Name: "a file of the hook", Is: func(*io.SectionReader) bool { return true }}
)

// indexFileIn returns the kind of a folder's list of tables. Its lines are names, whose tables may be gone.
func indexFileIn(folder string) outfile.Kind {
	return outfile.Kind{Name: "a list of tables from slurm table", Is: func(contents *io.SectionReader) bool {
		const most = 1 << 20
		text, err := io.ReadAll(io.LimitReader(contents, most))
		for line := range strings.Lines(string(text)) {
			name := strings.TrimSuffix(line, "\n")
			_, missing := os.Stat(filepath.Join(folder, name+".tsv"))
			if missing != nil && strings.ContainsAny(name, " \t,/") {
				return false
			}
		}
		return err == nil && len(text) < most
	}}
}

// checkSlurmIndex fails if the list beside a table would replace another file.
func checkSlurmIndex(table string) error {
	folder := filepath.Dir(table)
	return indexFileIn(folder).Check(filepath.Join(folder, jobspec.SlurmIndex))
}
