package turns

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// assumedMemory is that of a machine that does not tell its own.
const assumedMemory = 8 << 30

// MemoryBudget returns half of the memory that this process may use: that of the machine, the limit of its control
// group or GOMEMLIMIT, whichever is least. The other half is for the registry, caches and users' questions.
func MemoryBudget() int64 {
	return min(readMachineMemory(), debug.SetMemoryLimit(-1)) / 2
}

func readMachineMemory() int64 {
	proc, err := procfs.NewDefaultFS()
	if err != nil {
		return assumedMemory
	}
	info, err := proc.Meminfo()
	if err != nil || info.MemTotalBytes == nil {
		return assumedMemory
	}
	var groups []procfs.Cgroup
	self, err := proc.Self()
	if err == nil {
		groups, _ = self.Cgroups() // without them, no limit is known
	}
	return min(int64(*info.MemTotalBytes), readGroupLimit(os.DirFS("/sys/fs/cgroup"), groups))
}

// readGroupLimit returns the lowest memory limit of the control groups and their parents.
func readGroupLimit(mount fs.FS, groups []procfs.Cgroup) int64 {
	lowest := int64(math.MaxInt64)
	for _, group := range groups {
		root := "."
		name := "memory.max"
		if slices.Contains(group.Controllers, "memory") { // version 1
			root = "memory"
			name = "memory.limit_in_bytes"
		} else if group.HierarchyID != 0 {
			continue
		}
		for folder := path.Join("/", group.Path); ; folder = path.Dir(folder) {
			text, _ := fs.ReadFile(mount, path.Join(root, folder, name)) // a container sees only its own, at the root
			limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
			if err == nil {
				lowest = min(lowest, limit)
			}
			if folder == "/" {
				break
			}
		}
	}
	return lowest
}
