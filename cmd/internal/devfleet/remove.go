package devfleet

import (
	"fmt"
	"os"
	"path/filepath"

	"github.com/oomfleet/oomfleet/agent/child"
)

// removeData removes the fleet's temporary folder, unless a job has moved files there that may exist nowhere else.
func (f *Fleet) removeData() error {
	for i := range f.cfg.Agents {
		if child.HoldsUsersFiles(f.workDir(i)) {
			return fmt.Errorf("%s is kept, since a job may have moved files of yours into {scratch}: "+
				"move them back from %s, and then delete it", f.dir, filepath.Join(f.workDir(i), "oomfleet-*"))
		}
	}
	return os.RemoveAll(f.dir)
}

func (f *Fleet) workDir(agent int) string {
	return filepath.Join(f.dir, fmt.Sprintf("agent-%d", agent))
}
