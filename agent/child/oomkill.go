package child

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/procfs"
)

// oomKills reads how many processes of our control group the kernel has killed
// for want of host memory. Exit code 137 alone does not tell: an operator's kill
// and our own timeout look the same.
func oomKills() (int64, error) { return oomKillsUnder(procfs.DefaultMountPoint, "/sys/fs/cgroup") }

func readCgroups(proc string) ([]procfs.Cgroup, error) {
	fs, err := procfs.NewFS(proc)
	if err != nil {
		return nil, err
	}
	self, err := fs.Self()
	if err != nil {
		return nil, err
	}
	return self.Cgroups()
}

func oomKillsUnder(proc, root string) (int64, error) {
	groups, err := readCgroups(proc)
	if err != nil {
		return 0, fmt.Errorf("read control group: %w", err)
	}
	var candidates []string
	for _, group := range groups {
		switch path := group.Path; {
		case group.HierarchyID == 0: // version 2
			// Inside a container the path may be outside the mount: the
			// mount's root is the container's own group then.
			candidates = append(candidates, filepath.Join(root, path, "memory.events"), filepath.Join(root, "memory.events"))
		case slices.Contains(group.Controllers, "memory"): // version 1
			candidates = append(candidates, filepath.Join(root, "memory", path, "memory.oom_control"), filepath.Join(root, "memory", "memory.oom_control"))
		}
	}
	for _, file := range candidates {
		if text, err := os.ReadFile(file); err == nil {
			if n, ok := oomKillField(text); ok {
				return n, nil
			}
		}
	}
	return 0, fmt.Errorf("cannot tell whether the host ran out of RAM: no oom_kill counter in %s", strings.Join(candidates, ", "))
}

func oomKillField(text []byte) (int64, bool) {
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, "oom_kill "); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(value), 10, 64)
			return n, err == nil
		}
	}
	return 0, false
}
