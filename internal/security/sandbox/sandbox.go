// Package sandbox keeps a job's side effects from the user's files and from the network.
// It guards against accidents, such as a dry run that saves rubbish over a checkpoint. It is
// no defence against hostile code.
//
// The job sees every file that the user sees. In the folders where jobs usually write, its
// changes are thrown away. Everything else is read-only. The job is started by a helper, which is
// this program again. The helper enters new namespaces (mounts.go) or, where they are forbidden,
// relies on Landlock alone (helper.go). A folder that cannot have an overlay is replaced by a copy
// made of links (copy.go). The starting process checks some of the job's system calls (supervisor.go).
//
// A Sandbox holds one run. A Kept one holds all runs of a job, each of which sees what the earlier ones have changed.
// On a real GPU, it guards only the files (realgpu.go).
//
// Start reading at New, then Keep.
package sandbox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"golang.org/x/sys/unix"
)

// Options say where a job may write.
type Options struct {
	// Scratch is an empty folder for the job's changes. The caller removes it with Remove.
	Scratch string
	// Shared are the folders in which its writes are real.
	Shared []string
}

type mode int

const (
	rootNamespaces mode = iota // for root, who keeps access to every user's files
	userNamespaces
	landlockOnly
)

// plan is what the helper is told.
type plan struct {
	Options
	Mode mode
	// NoNetworkNamespace says that the site forbids only that kind. The supervisor then guards the network.
	NoNetworkNamespace bool
	Folders            []folder
	// Temporary is a short name for the job's temporary folder, if its own is long.
	Temporary string
	// IsKept says that later runs use the same Scratch, so that no change may be held in memory.
	IsKept bool
	// IsOnRealGPU says that the job keeps the network, and its ways of talking to other processes.
	IsOnRealGPU bool
}

func (p plan) sharesNetwork() bool { return p.Mode == landlockOnly || p.NoNetworkNamespace }

// Sandbox holds one run of a job.
type Sandbox struct {
	// MissedWrites is set by Close if the sandbox could not follow the job's writes, which may then have failed.
	MissedWrites bool

	plan       plan
	supervisor *supervisor
}

// New prepares the strongest sandbox that this machine allows for a command. The caller closes
// it when the job has ended.
func New(command []string, o Options) (*Sandbox, error) {
	p, err := choosePlan(plan{Options: o})
	if err != nil {
		return nil, err
	}
	return p.open(command)
}

// resolveFolders returns the absolute paths of some folders, without links.
func resolveFolders(paths []string) (folders []string, _ error) {
	for _, path := range paths {
		path, _ = filepath.Abs(path) // if it fails, so does the next check
		if folders = append(folders, findNearestFolder(path)); !exists(path) {
			return nil, fmt.Errorf("the folder %q is missing", path)
		}
	}
	return folders, nil
}

// choosePlan gives a plan the strongest mode that this machine allows.
func choosePlan(p plan) (plan, error) {
	folders, err := resolveFolders(append([]string{p.Scratch}, p.Shared...))
	if err != nil {
		return plan{}, err
	}
	p.Options = Options{folders[0], folders[1:]}
	var noNamespaces error
	for _, p.NoNetworkNamespace = range []bool{false, true} {
		for _, m := range []mode{rootNamespaces, userNamespaces} {
			if noNamespaces = p.try(m); noNamespaces == nil {
				return p, nil
			}
		}
	}
	if err := p.try(landlockOnly); err != nil {
		return p, fmt.Errorf("this machine allows neither namespaces (%w) nor Landlock (%w)", noNamespaces, err)
	}
	return p, nil
}

func (p plan) open(command []string) (*Sandbox, error) {
	p.Folders = listWritableFolders(command, p.Mode)
	if err := p.shortenTemporary(); err != nil {
		return nil, err
	}
	supervisor, err := startSupervisor(p)
	return &Sandbox{plan: p, supervisor: supervisor}, err
}

// maxTemporary is the longest TMPDIR that a job gets. A Unix socket's path has at most 107 bytes, and the
// workers of a DataLoader wait for ever if Python cannot make one 32 bytes below that folder.
const maxTemporary = 60

// shortenTemporary makes a link with a short name to the job's temporary folder, if that needs one. Close removes it.
func (p *plan) shortenTemporary() (err error) {
	if len(p.Scratch+"/tmp") <= maxTemporary {
		return nil
	}
	for _, folder := range []string{"/tmp", "/var/tmp", sharedMemory} {
		link := fmt.Sprintf("%s/fleetctl-%08x", folder, rand.Uint32())
		if err = os.Symlink(p.Scratch+"/tmp", link); err == nil {
			p.Temporary = link
			return nil
		}
	}
	return fmt.Errorf("TMPDIR is too long for the sockets that Python makes below it, and no shorter link to it can be made (%w)", err)
}

func (p plan) removeTemporary() {
	if p.Temporary != "" {
		os.Remove(p.Temporary) //nolint:errcheck // it is only a link
	}
}

// try sets the mode, and tests it by a helper that has no job to start, and makes one supervised call.
func (p *plan) try(m mode) (err error) {
	p.Mode = m
	probe := plan{Mode: m, NoNetworkNamespace: p.NoNetworkNamespace, IsOnRealGPU: p.IsOnRealGPU}
	cmd := &exec.Cmd{}
	if probe.Scratch, err = os.MkdirTemp(p.Scratch, "probe"); err != nil {
		return err
	}
	supervisor, err := startSupervisor(probe)
	if err != nil {
		return err
	}
	(&Sandbox{plan: probe, supervisor: supervisor}).Apply(cmd)
	output, err := cmd.CombinedOutput()
	if gap := supervisor.stop(); gap != "" && err == nil && p.sharesNetwork() {
		return errors.New(gap)
	}
	if err != nil {
		return fmt.Errorf("%.200s", cmp.Or(strings.TrimSpace(string(output)), strings.TrimPrefix(err.Error(), "fork/exec /proc/self/exe: ")))
	}
	return nil
}

// HasOwnNetwork reports whether the job's ports are its own, so that several runs of it can go side by side.
func (s *Sandbox) HasOwnNetwork() bool { return !s.plan.sharesNetwork() }

// Apply changes a command so that it runs in the sandbox. Its process becomes the job itself.
func (s *Sandbox) Apply(cmd *exec.Cmd) {
	p := s.plan
	cmd.ExtraFiles = []*os.File{s.supervisor.helperEnd}
	text, _ := json.Marshal(p) // strings and numbers always encode
	cmd.Path, cmd.Args = "/proc/self/exe", append([]string{helperName, string(text)}, cmd.Args...)
	if p.Mode == landlockOnly {
		return
	}
	a := &syscall.SysProcAttr{Cloneflags: p.chooseNamespaces()}
	if p.Mode == userNamespaces {
		a.Cloneflags |= unix.CLONE_NEWUSER
		a.UidMappings = []syscall.SysProcIDMap{{ContainerID: os.Geteuid(), HostID: os.Geteuid(), Size: 1}}
		a.GidMappings = []syscall.SysProcIDMap{{ContainerID: os.Getegid(), HostID: os.Getegid(), Size: 1}}
		a.AmbientCaps = []uintptr{unix.CAP_SYS_ADMIN, unix.CAP_NET_ADMIN, unix.CAP_DAC_OVERRIDE, unix.CAP_FOWNER, unix.CAP_CHOWN}
	}
	cmd.SysProcAttr = a
}

// chooseNamespaces returns the flags of clone for all namespaces but that of users.
func (p plan) chooseNamespaces() uintptr {
	switch {
	case p.IsOnRealGPU:
		return unix.CLONE_NEWNS
	case p.NoNetworkNamespace:
		return unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS
	}
	return unix.CLONE_NEWNS | unix.CLONE_NEWIPC | unix.CLONE_NEWUTS | unix.CLONE_NEWNET
}

// Close stops the supervision, and returns a sentence on what was weaker than in the full
// sandbox, or "". Processes that are still running can no longer connect to anything.
func (s *Sandbox) Close() (weaker string) {
	if !s.plan.IsKept {
		s.plan.removeTemporary()
	}
	hasCopy := exists(s.plan.fileCopy().root)
	switch gap := s.supervisor.stop(); {
	case gap != "" && (hasCopy || s.plan.sharesNetwork()):
		s.MissedWrites = true
		return "the sandbox could not follow the job's writes and connections, because " + gap + ". If that made the job fail, --no-sandbox runs it on your real files"
	case gap != "" && !s.plan.IsOnRealGPU:
		return "the sandbox did not keep the job from local services that have a Unix socket, because " + gap
	case s.plan.Mode == landlockOnly:
		return "namespaces are forbidden here, so the job ran in a copy of its folders: it could not write to other absolute paths, and its ports were open to the network"
	case s.plan.NoNetworkNamespace && !hasCopy:
		return "network namespaces are forbidden here, so the job's ports were open to the network"
	case hasCopy:
		return "some folders cannot have an overlay here, so the job saw their files as symbolic links"
	}
	return ""
}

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
