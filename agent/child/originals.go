package child

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/oomfleet/oomfleet/agent/internal/jobwatch"
	"github.com/oomfleet/oomfleet/agent/internal/leftover"
	"github.com/oomfleet/oomfleet/agent/internal/scratch"
)

// originals are the files that a run's Python has read, and that still exist outside its folder for {scratch}. They
// are listed on first use.
type originals func() map[scratch.Stamp][]string

func newOriginals(place jobwatch.Place, files leftover.Files, folder scratch.Folder) originals {
	return sync.OnceValue(func() map[scratch.Stamp][]string {
		paths := map[scratch.Stamp][]string{}
		inside, _ := filepath.EvalSymlinks(string(folder)) // after an error, every path counts as inside
		for name, isRead := range files.Found {
			path, err := filepath.EvalSymlinks(place.PathOf(name))
			// A job may leave a link in the place of a file that it has moved.
			if err != nil || !isRead || strings.HasPrefix(path, inside+"/") {
				continue
			}
			if info, err := os.Stat(path); err == nil {
				stamp := scratch.StampOf(info)
				paths[stamp] = append(paths[stamp], path)
			}
		}
		return paths
	})
}

// have reports whether one of the files has the contents and the time of a copy.
func (o originals) have(copied scratch.Identity) bool {
	return slices.ContainsFunc(o()[copied.Stamp], func(path string) bool {
		original, err := scratch.Identify(path)
		return err == nil && original.Digest == copied.Digest
	})
}
