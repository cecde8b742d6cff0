package quota

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

// writeSlurmIndex lists a folder's tables for the plugin. Several may be written at once, so it ends only when the
// file is up to date.
func writeSlurmIndex(folder string) error {
	path := filepath.Join(folder, jobspec.SlurmIndex)
	for written := ""; ; {
		names, err := listSlurmTables(folder)
		if err != nil || names == written {
			return err
		}
		if err := indexFileIn(folder).WriteText(path, names); err != nil {
			return err
		}
		written = names
	}
}

func listSlurmTables(folder string) (string, error) {
	entries, err := os.ReadDir(folder)
	var names strings.Builder
	for _, entry := range entries {
		if name, isTable := strings.CutSuffix(entry.Name(), ".tsv"); isTable {
			names.WriteString(jobspec.OneLine(name) + "\n")
		}
	}
	return names.String(), err
}
