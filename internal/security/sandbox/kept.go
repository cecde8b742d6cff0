package sandbox

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Kept is the sandbox of a job that runs many times, one run after the other. Each run sees what the earlier ones have
// changed, except where the user has changed the same file since. Other processes start the runs, through Launch.
//
// It is laid out anew for each run, over the changes of the earlier ones, because a mounted overlay does not show later
// edits. The job's version comes from the real files, and its leftovers from a process inside. The price is that a
// fresh run ends the job's warm interpreter, which lives in the old layout.
type Kept struct {
	plan plan
	// began is when the last run began, and originals what it has left of the user's files, by their paths in Scratch.
	began     time.Time
	originals map[string]original
}

// Keep makes a sandbox in a new temporary folder, whose name begins with a prefix. The caller closes it.
func Keep(prefix string, isOnRealGPU bool) (*Kept, error) {
	scratch, err := os.MkdirTemp("", prefix)
	if err != nil {
		return nil, fmt.Errorf("it has no folder: %w", err)
	}
	p, err := choosePlan(plan{Options: Options{Scratch: scratch}, IsOnRealGPU: isOnRealGPU})
	if err == nil {
		err = p.shortenTemporary()
	}
	if err != nil {
		return nil, errors.Join(err, Remove(scratch))
	}
	p.IsKept = true
	return &Kept{plan: p}, nil
}

// DescribeLimits returns a sentence on what jobs will notice of a weaker sandbox on this machine, or "". It is "" also
// if the machine allows none, since Keep explains that.
func DescribeLimits() string {
	kept, err := Keep("fleetctl-trial-", false)
	if err != nil {
		return ""
	}
	defer kept.Close() //nolint:errcheck // it is an empty temporary folder

	switch {
	case kept.plan.Mode == landlockOnly:
		return "namespaces are forbidden here, so the sandbox runs your job in a copy of its folders: " +
			"it cannot write to an absolute path that stands in its code, and its ports are open to the network"
	case kept.plan.NoNetworkNamespace:
		return "network namespaces are forbidden here, so the sandbox leaves your job's ports open to the network"
	}
	return ""
}

// Close throws away all that the job has changed.
func (k *Kept) Close() error {
	k.plan.removeTemporary()
	return Remove(k.plan.Scratch)
}

// RemoveAbandoned removes this user's sandboxes whose folders have a prefix. A process that is killed leaves them.
func RemoveAbandoned(prefix string) (err error) {
	for _, entry := range readAtMost(os.TempDir(), -1) {
		if !strings.HasPrefix(entry.Name(), prefix) || !entry.IsDir() {
			continue
		}
		info, noInfo := entry.Info()
		if noInfo == nil && int(info.Sys().(*syscall.Stat_t).Uid) == os.Geteuid() {
			err = errors.Join(err, Remove(filepath.Join(os.TempDir(), entry.Name())))
		}
	}
	return err
}

// Run is one run in a Kept sandbox. Its folders may differ from those of the others.
type Run struct {
	// NeedsNewMounts says that a process which has stayed in the sandbox would not see all of the user's edits.
	NeedsNewMounts bool

	plan  plan
	named []string
}

// Begin takes in what the user has changed since the last run. The job's writes will be real in the shared folders.
// It may also write in the usual places, in dir, where it starts, and in the folders that some arguments name.
// Call End after the run. After an error, only Close is of use.
func (k *Kept) Begin(dir string, shared, arguments []string) (run Run, err error) {
	if k.plan.IsOnRealGPU {
		shared = slices.Concat(listRealGPUFolders(dir), shared)
	}

	run = Run{plan: k.plan, named: arguments}
	run.plan.Shared, err = resolveFolders(shared)
	if err != nil {
		return run, err
	}
	if !exists(k.plan.Scratch) {
		return run, errors.New("something has removed the folder " + k.plan.Scratch)
	}
	now := time.Now()
	run.NeedsNewMounts, err = k.takeEdits()
	k.began = now
	return run, err
}

// End notes which of the user's files the job's changes hide. No process of the run may be left.
func (k *Kept) End() { k.noteOriginals() }

// ListNamedFolders returns the folders that the run's arguments make writable, if it starts in dir.
func (r Run) ListNamedFolders(dir string) []string {
	dir, _ = filepath.Abs(dir) // it fails only if the present folder is gone
	folders := lists.Map(r.named, func(word string) string { return findNamedFolder(dir, word) })
	return slices.DeleteFunc(folders, func(folder string) bool { return isInside(folder, r.plan.Shared...) })
}

// Argument is what Launch needs before a command.
func (r Run) Argument() string {
	text, _ := json.Marshal(launch{r.plan, r.named}) // strings and numbers always encode
	return string(text)
}

// RefusesAbsolutePaths reports whether the job can write only to paths that are relative, or that it is given. Most
// other writes then fail with "Permission denied".
func (r Run) RefusesAbsolutePaths() bool { return r.plan.Mode == landlockOnly }

// RealRoot returns the folder in which the job's processes can read the user's files, as they are outside the sandbox.
func (r Run) RealRoot() string { return r.plan.fileCopy().originals }

// Inside returns a path, or an argument that holds one, as the job gets it.
func (r Run) Inside(word string) string {
	if r.plan.Mode != landlockOnly {
		return word
	}
	return r.plan.moveArgument(word)
}

// Outside gives the paths in a text the names that they have outside the sandbox.
func (r Run) Outside(text string) string {
	c := r.plan.fileCopy()
	names := []string{c.root + "/", "/", c.originals + "/", "/", r.plan.Scratch + "/tmp", filepath.Clean(os.TempDir())}
	if r.plan.Temporary != "" {
		names = append(names, r.plan.Temporary, filepath.Clean(os.TempDir()))
	}
	return strings.NewReplacer(names...).Replace(text)
}
