package sandbox

import (
	"cmp"
	"os"
	"path/filepath"
	"slices"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// On a real GPU, a job computes true values, so the sandbox has only to keep a shortened run from replacing the results
// of a whole one. It therefore leaves the job the network and its caches, and all that the driver needs.

// driverFolders are where CUDA writes. It opens its devices, shares memory with an MPS server, and names its threads
// through /proc/PID/task. cuInit fails with error 304 if it cannot do the last
// (https://github.com/NVIDIA/OpenShell/issues/1486).
var driverFolders = []string{"/proc", "/dev", sharedMemory}

// cacheVariables name the folders into which libraries download models.
var cacheVariables = []string{"HF_HOME", "HF_HUB_CACHE", "TORCH_HOME"}

// listRealGPUFolders returns the folders in which the writes of a job on a real GPU are real, if it starts in dir.
func listRealGPUFolders(dir string) []string {
	dir, _ = filepath.Abs(dir) // it fails only if the present folder is gone
	dir = findNearestFolder(dir)

	// A cache that holds the job's own folder would leave that unguarded.
	caches := keepWritable(append(lists.Map(cacheVariables, os.Getenv), findUserCache()))
	caches = slices.DeleteFunc(caches, func(cache string) bool { return isInside(dir, findNearestFolder(cache)) })

	return append(keepWritable(driverFolders), caches...)
}

func findUserCache() string { return cmp.Or(os.Getenv("XDG_CACHE_HOME"), os.Getenv("HOME")+"/.cache") }

// listMPSFolders returns the folder through which this process would reach an MPS server, if there is one. Each run
// under a process quota is told of its own.
func listMPSFolders() []string {
	paths := keepWritable([]string{cmp.Or(os.Getenv("CUDA_MPS_PIPE_DIRECTORY"), "/tmp/nvidia-mps")})
	return lists.Map(paths, findNearestFolder)
}

// keepWritable drops the paths that do not exist, and those that are mounted read-only, which they must stay.
func keepWritable(paths []string) []string {
	return lists.Keep(paths, func(path string) bool {
		var info unix.Statfs_t
		return filepath.IsAbs(path) && unix.Statfs(path, &info) == nil && info.Flags&unix.ST_RDONLY == 0
	})
}
