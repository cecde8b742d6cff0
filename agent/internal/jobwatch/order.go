package jobwatch

import (
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/internal/forking"
)

// listLoads returns the code that the run has executed and the variables that it has set, in order.
func (c *collector) listLoads() []forking.Load {
	loads := slices.Clone(c.noted.loads)
	for i, load := range loads {
		if load.File == "" {
			continue
		}
		origin := c.findOrigin(load.File)
		// Debian's packages have no list of their files.
		isPackage := !origin.isBuiltIn && (origin.isInstalled() || strings.Contains(load.File, "-packages/"))
		loads[i].IsOwn = !isPackage && !origin.isBuiltIn
		if isPackage {
			loads[i].Module = nameModule(load.File, c.noted.searchPath)
		}
	}
	return loads
}

// nameModule returns the name by which a file is imported, or "" if it has none.
func nameModule(file string, searchPath []string) (name string) {
	for _, folder := range searchPath {
		rest, isInside := strings.CutPrefix(file, folder+"/")
		if isInside && (name == "" || len(rest) < len(name)) {
			name = rest
		}
	}
	folder, base := filepath.Split(name)
	base, _, _ = strings.Cut(base, ".")
	if base == "__main__" || strings.ContainsAny(folder, ".-") {
		return ""
	}
	return strings.ReplaceAll(strings.TrimSuffix(folder+base, "/__init__"), "/", ".")
}
