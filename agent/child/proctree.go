package child

import (
	"fmt"
	"os"
	"slices"

	"github.com/prometheus/procfs"
	"golang.org/x/sys/unix"
)

// process is what /proc says of one process.
type process struct {
	pid    int
	parent int
	// started is the start time in clock ticks since boot (stat, field 22).
	started uint64
	// zombie says that all its threads have ended. Linux shows the state Z as soon as the first one has.
	zombie bool
}

// readProcess reads /proc/<pid>/stat.
func readProcess(pid int) (process, error) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return process{}, err
	}
	stat, err := p.Stat()
	return process{pid: p.PID, parent: stat.PPID, started: stat.Starttime, zombie: stat.State == "Z" && stat.NumThreads <= 1}, err
}

// descendants returns everything below root, root itself excluded. Processes that end while
// it reads are left out. (/proc/<pid>/task/*/children would be shorter, but
// kernels without CONFIG_PROC_CHILDREN exist.)
func descendants(root int) ([]process, error) {
	all, err := procfs.AllProcs()
	if err != nil {
		return nil, fmt.Errorf("list processes: %w", err)
	}
	children := map[int][]process{}
	for _, entry := range all {
		if p, err := readProcess(entry.PID); err == nil {
			children[p.parent] = append(children[p.parent], p)
		}
	}
	found := children[root]
	for i := 0; i < len(found); i++ {
		found = append(found, children[found[i].pid]...)
	}
	return found, nil
}

// isBelow reports whether pid is root or a descendant of it, as of now.
func isBelow(pid, root int) bool {
	for pid > 1 {
		if pid == root {
			return true
		}
		p, err := readProcess(pid)
		if err != nil {
			return false
		}
		pid = p.parent
	}
	return false
}

// killMarked ends every process whose initial environment holds entry. It is
// for the descendants of a guard that was killed: they belong to init then, and
// only this mark still tells them. It looks again until it finds none, since
// one may fork while it looks; the bound is for one that cannot die.
func killMarked(entry string) {
	for range 100 {
		all, err := procfs.AllProcs()
		if err != nil {
			return
		}
		found := false
		for _, p := range all {
			if env, err := p.Environ(); err == nil && p.PID != os.Getpid() && slices.Contains(env, entry) {
				found = unix.Kill(p.PID, unix.SIGKILL) == nil || found
			}
		}
		if !found {
			return
		}
	}
}
