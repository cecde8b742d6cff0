// Package sandbox keeps a job's side effects from the user's files and from the network,
// with bubblewrap. It guards against accidents, such as a dry run that saves rubbish over a
// checkpoint. It is no defence against hostile code.
//
// The job sees every file that the user sees. In the folders where jobs usually write, its
// changes go to an overlay that is thrown away. Everything else is read-only.
//
// Start reading at Wrap.
package sandbox

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Options say where a job may write.
type Options struct {
	// Scratch is an empty folder for the job's changes. The caller removes it with Remove.
	Scratch string
	// Shared are the folders in which its writes are real.
	Shared []string
}

// Sandboxed is a command line that runs a job in a sandbox.
type Sandboxed struct {
	Command []string
	// ReadOnly are the folders that should have had an overlay, but could not get one.
	ReadOnly []string
}

// Wrap returns the command line that runs a command in a sandbox. It fails if this machine
// cannot make one.
func Wrap(command []string, o Options) (Sandboxed, error) {
	bwrap, err := exec.LookPath("bwrap")
	if err != nil {
		return Sandboxed{}, errors.New("bubblewrap is not installed (apt, dnf and conda-forge all call it bubblewrap)")
	}
	// /run holds the sockets of services that would act for the job, such as Docker's.
	base := []string{bwrap, "--unshare-net", "--unshare-ipc", "--ro-bind", "/", "/", "--dev", "/dev", "--tmpfs", "/run"}
	if os.Geteuid() == 0 { // root could otherwise mount everything writable again
		base = append(base, "--cap-drop", "ALL", "--cap-add", "CAP_DAC_OVERRIDE")
	}
	if err := try(base); err != nil {
		return Sandboxed{}, fmt.Errorf("bubblewrap does not work here (%w)", err)
	}
	s := Sandboxed{Command: slices.Clone(base)}
	var covered []string
	for i, folder := range listWritableFolders(command) {
		if slices.ContainsFunc(covered, func(parent string) bool { return isInside(folder, parent) }) {
			continue
		}
		if mount := findOverlay(base, folder, filepath.Join(o.Scratch, strconv.Itoa(i))); mount != nil {
			s.Command, covered = append(s.Command, mount...), append(covered, folder)
		} else {
			s.Command, s.ReadOnly = append(s.Command, "--ro-bind", folder, folder), append(s.ReadOnly, folder)
		}
	}
	temporary := filepath.Join(o.Scratch, "tmp")
	if err := os.Mkdir(temporary, 0o700); err != nil {
		return s, fmt.Errorf("make the job's temporary folder: %w", err)
	}
	for _, folder := range append(slices.Clone(o.Shared), temporary) {
		s.Command = append(s.Command, "--bind", folder, folder)
	}
	s.Command = append(append(s.Command, "--setenv", "TMPDIR", temporary, "--"), command...)
	return s, nil
}

func try(bwrap []string) error {
	output, err := exec.Command(bwrap[0], append(slices.Clone(bwrap[1:]), "--", "true")...).CombinedOutput()
	if err != nil && len(output) > 0 {
		return fmt.Errorf("%.200s", strings.TrimSpace(string(output)))
	}
	return err
}

// findOverlay returns the arguments that lay an overlay over a folder, or nil. Changes go to
// the disk if possible, since checkpoints are large, and else to memory. Overlays need
// bubblewrap 0.11, and would hide the mounts below their folder.
func findOverlay(base []string, folder, scratch string) []string {
	if mounts, _ := os.ReadFile("/proc/self/mounts"); strings.Contains(string(mounts), " "+folder+"/") {
		return nil
	}
	changes, work := filepath.Join(scratch, "changes"), filepath.Join(scratch, "work")
	choices := [][]string{{"--overlay-src", folder, "--tmp-overlay", folder}}
	if !isInside(scratch, folder) && errors.Join(os.MkdirAll(changes, 0o755), os.MkdirAll(work, 0o700)) == nil {
		choices = slices.Insert(choices, 0, []string{"--overlay-src", folder, "--overlay", changes, work, folder})
	}
	for _, mount := range choices {
		if try(slices.Concat(base, mount)) == nil {
			return mount
		}
	}
	return nil
}

// listWritableFolders returns where a job is likely to write, each folder before those inside it.
func listWritableFolders(command []string) []string {
	here, _ := os.Getwd() // without one, the job does not start either
	paths := []string{here, "/tmp", "/var/tmp"}
	for _, name := range []string{"HOME", "TMPDIR", "XDG_CACHE_HOME", "HF_HOME", "TORCH_HOME"} {
		paths = append(paths, os.Getenv(name))
	}
	for _, word := range command[1:] {
		if path := word[strings.IndexByte(word, '=')+1:]; strings.HasPrefix(path, "../") {
			paths = append(paths, filepath.Join(here, path))
		} else {
			paths = append(paths, path)
		}
	}
	var folders []string
	for _, path := range paths {
		folder := findNearestFolder(path)
		isSystem := slices.ContainsFunc([]string{"/proc", "/sys", "/dev"}, func(system string) bool { return isInside(folder, system) })
		if folder != "/" && folder != "/run" && !isSystem {
			folders = append(folders, folder)
		}
	}
	slices.Sort(folders)
	return slices.Compact(folders)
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

func isInside(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

// Remove deletes a scratch folder, in which the kernel and the job may have left folders without permissions.
func Remove(scratch string) error {
	allow := func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.IsDir() {
			return os.Chmod(path, 0o700)
		}
		return nil
	}
	return errors.Join(filepath.WalkDir(scratch, allow), os.RemoveAll(scratch))
}

// FindJob returns the process of the job that a bubblewrap process runs, which does not pass
// signals on. Before the job has started, it returns bubblewrap itself.
func FindJob(bwrap int) int {
	children, _ := os.ReadFile(fmt.Sprintf("/proc/%d/task/%d/children", bwrap, bwrap))
	if pid, err := strconv.Atoi(strings.TrimSpace(string(children))); err == nil {
		return pid
	}
	return bwrap
}
