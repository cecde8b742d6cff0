package turns

import (
	"math"
	"runtime/debug"
	"testing"
	"testing/fstest"

	"github.com/prometheus/procfs"
)

func TestTheLowestLimitOfAControlGroupCounts(t *testing.T) {
	mount := fstest.MapFS{
		"limited.slice/memory.max":               {Data: []byte("2000\n")},
		"limited.slice/fleet.service/memory.max": {Data: []byte("max\n")},
		"memory/memory.limit_in_bytes":           {Data: []byte("3000\n")},
	}
	for name, c := range map[string]struct {
		group procfs.Cgroup
		want  int64
	}{
		"a parent's limit":         {procfs.Cgroup{Path: "/limited.slice/fleet.service"}, 2000},
		"no limit":                 {procfs.Cgroup{Path: "/other.slice"}, math.MaxInt64},
		"version 1 in a container": {procfs.Cgroup{HierarchyID: 4, Controllers: []string{"memory"}, Path: "/a"}, 3000},
		"another controller":       {procfs.Cgroup{HierarchyID: 2, Path: "/limited.slice"}, math.MaxInt64},
	} {
		got := readGroupLimit(mount, []procfs.Cgroup{c.group})
		if got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
}

func TestTheBudgetFollowsGOMEMLIMIT(t *testing.T) {
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(200 << 20))
	got := MemoryBudget()
	if got != 100<<20 {
		t.Errorf("the budget is %d bytes", got)
	}
}
