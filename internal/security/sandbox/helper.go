package sandbox

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/landlock-lsm/go-landlock/landlock"
	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
)

const (
	// helperName is the first argument with which this program is the helper.
	helperName = "fleetctl-sandbox"
	// supervisorSocket is the helper's first file after the standard streams.
	supervisorSocket = 3
	// cannotStart is the exit code of a shell that cannot run a command.
	cannotStart = 126
)

// init turns the process into the helper. Go keeps init on the main thread, so the
// restrictions of that thread are the job's.
func init() {
	if len(os.Args) < 2 || os.Args[0] != helperName {
		return
	}
	var p plan
	err := json.Unmarshal([]byte(os.Args[1]), &p)
	if err == nil {
		err = p.start(os.Args[2:])
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "sandbox:", err)
		os.Exit(cannotStart)
	}
	os.Exit(0)
}

// start enters the sandbox and becomes the command. Without a command, it only enters.
func (p plan) start(command []string) error {
	here, err := syscall.Getwd()
	temporary := cmp.Or(p.Temporary, p.Scratch+"/tmp")
	err = errors.Join(err, os.MkdirAll(p.Scratch+"/tmp", 0o700), os.Setenv("TMPDIR", temporary))
	if err != nil {
		return err
	}
	if p.Mode != landlockOnly {
		err = p.setUpNamespaces()
	} else if len(p.Folders) > 0 {
		here, err = p.moveToCopy(here, command[min(1, len(command)):])
	}
	if err == nil && p.IsKept && exists(p.fileCopy().root) {
		// Saving bytecode would turn the links to modules into copies, which look like files that the run has left.
		err = os.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	}
	if err != nil {
		return err
	}
	if err := errors.Join(unix.Prctl(unix.PR_SET_NO_NEW_PRIVS, 1, 0, 0, 0), p.restrictWrites(), dropCapabilities()); err != nil {
		return err
	}
	if err := p.startSupervision(); err != nil {
		return err
	}
	if len(command) == 0 {
		_ = unix.Connect(-1, &unix.SockaddrUnix{Name: "@probe"}) // the supervisor notes whether it can read this address
		return nil
	}
	if err := errors.Join(unix.Close(supervisorSocket), os.Chdir(here), os.Setenv("PWD", here)); err != nil {
		return err
	}
	program, err := exec.LookPath(command[0])
	if err != nil {
		return err
	}
	return fmt.Errorf("start %s: %w", program, syscall.Exec(program, command, os.Environ()))
}

// startSupervision hands the supervisor a listener, after which changing a file or the folder waits for it.
// Without a listener, it sends the reason.
func (p plan) startSupervision() error {
	listener, err := installFilter(exists(p.fileCopy().root))
	text, rights := " ", unix.UnixRights(listener)
	if err != nil {
		text, rights = "this kernel has no seccomp listeners, as before Linux 5.7 and in gVisor", nil
	}
	if errors.Is(err, unix.EBUSY) {
		text = "another program holds the only seccomp listener, as WSL2 does with networkingMode=mirrored"
	}
	if err != nil && p.sharesNetwork() {
		return errors.New(text)
	}
	if err := unix.Sendmsg(supervisorSocket, []byte(text), rights, nil, 0); err != nil {
		return fmt.Errorf("reach the supervisor: %w", err)
	}
	return nil
}

// moveToCopy points the arguments and variables that name folders at the copy, and returns
// the copy of the current folder.
func (p plan) moveToCopy(here string, arguments []string) (string, error) {
	c := p.fileCopy()
	var err error
	if !exists(c.originals) {
		err = os.Symlink("/", c.originals)
	}
	err = errors.Join(err, c.makeFolder(here))
	for _, f := range p.Folders {
		if f.Named {
			err = errors.Join(err, c.add(f))
		}
	}
	for i, word := range arguments {
		arguments[i] = p.moveArgument(word)
	}
	// Packages stay where they are, and torchrun must not need a name server.
	values := map[string]string{"PYTHONUSERBASE": cmp.Or(os.Getenv("PYTHONUSERBASE"), os.Getenv("HOME")+"/.local"), "PET_LOCAL_ADDR": "127.0.0.1"}
	for _, name := range folderVariables {
		if path := os.Getenv(name); path != "" {
			values[name] = p.movePath(path)
		}
	}
	if p.IsOnRealGPU { // the home moves, but its cache is shared
		values["XDG_CACHE_HOME"] = p.movePath(findUserCache())
	}
	for name, value := range values {
		err = errors.Join(err, os.Setenv(name, value))
	}
	return filepath.Join(c.root, here), err
}

func (p plan) moveArgument(word string) string {
	prefix, path := splitPath(word)
	return prefix + p.movePath(path)
}

// movePath returns the place of a path in the copy, or the path itself if the job uses the original.
func (p plan) movePath(path string) string {
	if nearest := findNearestFolder(path); nearest == "/" || isSystem(nearest) || isInside(nearest, p.Shared...) {
		return path
	}
	return p.fileCopy().root + path
}

// restrictWrites lets Landlock refuse writes outside the sandbox's own folders. In namespaces it
// is a second guard, for devices and for what an automounter mounts later.
func (p plan) restrictWrites() error {
	version, err := ll.LandlockGetABIVersion()
	if p.Mode != landlockOnly && (err != nil || version < 2) { // the first version refuses to move files between folders
		return nil
	}
	if err != nil {
		return fmt.Errorf("it needs Linux 5.13 with Landlock enabled: %w", err)
	}
	folders := append([]string{p.Scratch, sharedMemory, "/dev/pts"}, p.Shared...)
	for _, f := range p.Folders {
		if p.Mode != landlockOnly {
			folders = append(folders, f.Path)
		}
	}
	files := []string{"/dev/null", "/dev/zero", "/dev/full", "/dev/tty", "/dev/ptmx"}
	for _, stream := range []string{"/proc/self/fd/1", "/proc/self/fd/2"} {
		if target, _ := os.Readlink(stream); filepath.IsAbs(target) && exists(target) {
			files = append(files, stream)
		}
	}
	config, writable := landlock.V1, landlock.RWDirs(folders...).IgnoreIfMissing()
	if version >= 2 {
		config, writable = landlock.V3.BestEffort(), writable.WithRefer()
	}
	rules, flags, err := config.NewRulesetFD(landlock.RODirs("/"), writable, landlock.RWFiles(files...).IgnoreIfMissing())
	if err != nil {
		return err
	}
	return ll.LandlockRestrictSelf(rules, flags)
}

// dropCapabilities leaves root only its access to every file. It could otherwise undo the mounts.
func dropCapabilities() error {
	header, sets := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, [2]unix.CapUserData{}
	if err := unix.Capget(&header, &sets[0]); err != nil {
		return err
	}
	kept := sets[0].Permitted & (1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_CHOWN | 1<<unix.CAP_FOWNER)
	if os.Geteuid() != 0 {
		kept = 0
	}
	sets = [2]unix.CapUserData{{Effective: kept, Permitted: kept}}
	return unix.Capset(&header, &sets[0])
}
