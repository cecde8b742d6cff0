package sandbox

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

const sharedMemory = "/dev/shm"

// folderVariables name folders in which jobs and their libraries write.
var folderVariables = []string{"HOME", "XDG_CACHE_HOME", "HF_HOME", "HF_HUB_CACHE", "HF_DATASETS_CACHE", "TORCH_HOME", "WANDB_DIR", "SCRATCH"}

// folder is a place where the job may write.
type folder struct {
	Path string
	// Named says that it is the current folder or an argument's.
	Named bool
	// Foreign is the innermost folder on its path that has another owner or group. An overlay
	// in a user namespace cannot write below such a folder, unless the overlay starts there.
	Foreign string
	// OtherGroup says that its files are likely to have another group, as in a lab's folder.
	OtherGroup bool
}

// listWritableFolders returns where a job is likely to write, each folder before those inside it.
func listWritableFolders(command []string, m mode) (folders []folder) {
	here, _ := syscall.Getwd() // without one, the job does not start either
	named := map[string]bool{}
	paths := []string{"/tmp", "/var/tmp", sharedMemory, os.Getenv("TMPDIR"), os.Getenv("HOME") + "/.cache"}
	paths = append(paths, lists.Map(folderVariables, os.Getenv)...)
	entries, _ := os.ReadDir(".")
	for _, entry := range entries {
		if entry.Type() == fs.ModeSymlink { // such as out -> /scratch/me/out
			paths = append(paths, filepath.Join(here, entry.Name()))
		}
	}
	for _, path := range paths {
		named[findNearestFolder(path)] = false
	}
	for _, word := range append([]string{here}, command[1:]...) {
		named[findNamedFolder(here, word)] = true
	}
	for _, path := range slices.Sorted(maps.Keys(named)) {
		if path != "/" && !isSystem(path) {
			f := folder{Path: path, Named: named[path]}
			if m == userNamespaces {
				f.findForeign()
			}
			folders = append(folders, f)
		}
	}
	return folders
}

// findNamedFolder returns the folder that an argument leads to, or "/" if it leads nowhere but below the present one.
func findNamedFolder(here, word string) string {
	_, path := splitPath(word)
	if strings.HasPrefix(path, "../") {
		path = filepath.Join(here, path)
	}
	return findNearestFolder(path)
}

func (f *folder) findForeign() {
	var info syscall.Stat_t
	for f.Foreign = f.Path; f.Foreign != "/" && syscall.Stat(f.Foreign, &info) == nil; f.Foreign = filepath.Dir(f.Foreign) {
		if otherGroup := int(info.Gid) != os.Getegid(); otherGroup || int(info.Uid) != os.Geteuid() {
			isOurs := int(info.Uid) == os.Geteuid() || info.Mode&syscall.S_ISGID != 0
			f.OtherGroup = otherGroup && isOurs && f.Foreign == f.Path
			return
		}
	}
}

// splitPath splits an argument such as --out=/data into a prefix and a path. The path is empty
// for an installed program, beside which no job writes.
func splitPath(word string) (prefix, path string) {
	start := 0
	if !filepath.IsAbs(word) {
		start = strings.IndexByte(word, '=') + 1
	}
	if info, err := os.Stat(word[start:]); err == nil && !info.IsDir() && filepath.Base(filepath.Dir(word[start:])) == "bin" {
		return word, ""
	}
	return word[:start], word[start:]
}

// findNearestFolder returns the innermost existing folder of an absolute path, and otherwise "/".
func findNearestFolder(path string) string {
	for ; filepath.IsAbs(path) && path != "/"; path = filepath.Dir(path) {
		if resolved, err := filepath.EvalSymlinks(path); err == nil {
			if info, err := os.Stat(resolved); err == nil && info.IsDir() {
				return resolved
			}
		}
	}
	return "/"
}

func isSystem(path string) bool {
	return isInside(path, "/proc", "/sys", "/dev") && !isInside(path, sharedMemory)
}

func isInside(path string, folders ...string) bool {
	return slices.ContainsFunc(folders, func(f string) bool { return path == f || strings.HasPrefix(path, f+"/") })
}
