package sandbox

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// supervisor answers the system calls that the job's seccomp filter holds up. It prepares the
// copy for each write, and refuses what Landlock and the namespaces would let through.
type supervisor struct {
	plan
	calls     []call
	sockets   sockets
	inMemory  map[string]bool // the user's entries of /dev/shm, which Landlock must leave writable
	ownEnd    int
	helperEnd *os.File
	done      chan string
	// gap says why it cannot supervise the job, or all of it; empty if it can.
	gap string
}

func startSupervisor(p plan) (*supervisor, error) {
	ends, err := unix.Socketpair(unix.AF_UNIX, unix.SOCK_STREAM|unix.SOCK_CLOEXEC, 0)
	if err != nil {
		return nil, fmt.Errorf("make a socket: %w", err)
	}
	s := &supervisor{plan: p, calls: listCalls(), sockets: sockets{}, inMemory: map[string]bool{},
		ownEnd: ends[0], helperEnd: os.NewFile(uintptr(ends[1]), "helper"), done: make(chan string)}
	for _, entry := range readAtMost(sharedMemory, -1) {
		s.inMemory[entry.Name()] = true
	}
	go func() { // stop ends it
		s.serve()
		s.done <- s.gap
	}()
	return s, nil
}

func (s *supervisor) stop() (gap string) {
	unix.Shutdown(s.ownEnd, unix.SHUT_RDWR) //nolint:errcheck // it is a connected socket
	gap = <-s.done
	_ = errors.Join(unix.Close(s.ownEnd), s.helperEnd.Close())
	return gap
}

func (s *supervisor) serve() {
	text, control := make([]byte, 256), make([]byte, unix.CmsgSpace(4))
	length, size, _, _, _ := unix.Recvmsg(s.ownEnd, text, control, unix.MSG_CMSG_CLOEXEC)
	messages, _ := unix.ParseSocketControlMessage(control[:max(size, 0)])
	if len(messages) == 0 {
		s.gap = string(text[:max(length, 0)])
		return
	}
	listeners, err := unix.ParseUnixRights(&messages[0])
	if err != nil {
		s.gap = "the seccomp listener was lost: " + err.Error()
		return
	}
	defer unix.Close(listeners[0])
	for {
		events := []unix.PollFd{{Fd: int32(listeners[0]), Events: unix.POLLIN}, {Fd: int32(s.ownEnd), Events: unix.POLLIN}}
		if _, err := unix.Poll(events, -1); errors.Is(err, unix.EINTR) {
			continue
		}
		if events[0].Revents&unix.POLLIN == 0 || events[1].Revents != 0 {
			return
		}
		answerOne(listeners[0], s.decide)
	}
}

func (s *supervisor) decide(r request) unix.Errno {
	c := s.calls[slices.IndexFunc(s.calls, func(c call) bool { return c.number == r.number })]
	if s.gap == "" && r.isUnreadable() {
		s.gap = "this machine does not let it read a process's memory, as with kernel.yama.ptrace_scope=2 or 3, " +
			"or with 1 for a daemon"
	}
	if c.paths == nil && s.IsOnRealGPU {
		return 0
	}
	if c.paths == nil {
		return s.sockets.decide(r, c, s.sharesNetwork())
	}
	truncates := c.action == opensFile && r.arguments[c.detail]&unix.O_TRUNC != 0
	for _, arguments := range c.paths {
		path, known := r.readPath(arguments)
		if !known && s.Mode == landlockOnly {
			return unix.EACCES
		}
		files := s.fileCopy()
		if inCopy, found := strings.CutPrefix(path, files.linkRoot+"/"); found {
			if err := files.prepareWrite(inCopy, c.action != changesName, !truncates); err != nil {
				errno := unix.EIO
				errors.As(err, &errno)
				return errno
			}
		}
		if s.Mode == landlockOnly && r.number != unix.SYS_CHDIR && s.isProtected(path, c.action, truncates) {
			return unix.EROFS
		}
	}
	return 0
}

// isProtected reports whether a call would change a file of the user in a way that Landlock misses:
// it knows nothing of modes, owners and times, nor of truncation before Linux 6.2.
func (s *supervisor) isProtected(path string, a action, truncates bool) bool {
	if a == changesName { // a link at the end is not followed
		path = strings.TrimRight(path, "/")
	}
	folder, name := filepath.Split(path)
	resolved, err := filepath.EvalSymlinks(path)
	if err != nil || a == changesName {
		if resolved, err = filepath.EvalSymlinks(folder); err != nil {
			return false
		}
		resolved = filepath.Join(resolved, name)
	}
	if isInside(resolved, s.Scratch) || isInside(resolved, s.Shared...) || isSystem(resolved) {
		return false
	}
	if below, found := strings.CutPrefix(resolved, sharedMemory+"/"); found {
		entry, _, _ := strings.Cut(below, "/")
		return s.inMemory[entry]
	}
	return a == changesFile || truncates && !strings.HasPrefix(path, "/proc/")
}

// readPath returns the path that a call names, as an absolute one. It is not cleaned, since
// ".." may follow a link. A descriptor that is no file gives no absolute path.
func (r request) readPath(a pathArguments) (path string, known bool) {
	if a.path != none && r.arguments[a.path] != 0 {
		text, _, complete := bytes.Cut(r.readMemory(a.path, unix.PathMax), []byte{0})
		if path = string(text); !complete {
			return "", false
		}
	}
	for _, own := range [][2]string{{"/dev/stdout", "/dev/fd/1"}, {"/dev/stderr", "/dev/fd/2"}, {"/dev/fd/", "/proc/self/fd/"}, {"/proc/self/", r.process()}} {
		if rest, found := strings.CutPrefix(path, own[0]); found {
			path = own[1] + rest
		}
	}
	if filepath.IsAbs(path) {
		return path, true
	}
	link := "cwd"
	if a.folder != none && int32(r.arguments[a.folder]) != unix.AT_FDCWD {
		link = fmt.Sprint("fd/", int32(r.arguments[a.folder]))
	}
	folder, err := os.Readlink(r.process() + link)
	return strings.TrimSuffix(folder+"/"+path, "/"), err == nil
}

// readMemory returns up to size bytes from the address in an argument.
func (r request) readMemory(argument, size int) []byte {
	memory, err := os.Open(r.process() + "mem")
	if err != nil {
		return nil
	}
	defer memory.Close()
	data := make([]byte, size)
	n, _ := memory.ReadAt(data, int64(r.arguments[argument])) // it may end at an unmapped page
	return data[:n]
}

func (r request) isUnreadable() bool {
	memory, err := os.Open(r.process() + "mem")
	if err == nil {
		memory.Close()
	}
	return errors.Is(err, os.ErrPermission)
}

func (r request) process() string { return fmt.Sprintf("/proc/%d/", r.thread) }
