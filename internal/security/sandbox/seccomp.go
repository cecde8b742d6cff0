package sandbox

import (
	"slices"
	"unsafe"

	"golang.org/x/sys/unix"
)

// action is what a system call does, as far as the supervisor cares.
type action int

const (
	makesSocket action = iota
	bindsSocket
	reachesSocket // connects or sends to an address
	opensFile
	changesName // creates, removes or renames a file, or enters a folder
	changesFile // changes its size, mode, owner, times or attributes
)

// none stands for an argument that a system call does not have.
const none = -1

// pathArguments are the positions of a folder's descriptor and of a path relative to it.
type pathArguments struct{ folder, path int }

// call describes a supervised system call.
type call struct {
	number uint32
	action action
	// detail is the position of a socket's address, which its length follows, or of the flags of open.
	detail int
	paths  []pathArguments
}

const writeFlags = unix.O_WRONLY | unix.O_RDWR | unix.O_CREAT | unix.O_TRUNC

func listCalls() []call {
	path, at, descriptor := []pathArguments{{none, 0}}, []pathArguments{{0, 1}}, []pathArguments{{0, none}}
	calls := []call{
		{unix.SYS_SOCKET, makesSocket, none, nil}, {unix.SYS_BIND, bindsSocket, 1, nil},
		{unix.SYS_CONNECT, reachesSocket, 1, nil}, {unix.SYS_SENDTO, reachesSocket, 4, nil},
		{unix.SYS_OPENAT, opensFile, 2, at},
	}
	add := func(a action, paths []pathArguments, numbers ...uint32) {
		for _, number := range numbers {
			calls = append(calls, call{number, a, none, paths})
		}
	}
	add(changesName, path, unix.SYS_CHDIR)
	add(changesName, at, unix.SYS_MKDIRAT, unix.SYS_MKNODAT, unix.SYS_UNLINKAT)
	add(changesName, []pathArguments{{1, 2}}, unix.SYS_SYMLINKAT)
	add(changesName, []pathArguments{{0, 1}, {2, 3}}, unix.SYS_RENAMEAT, unix.SYS_RENAMEAT2, unix.SYS_LINKAT)
	add(changesFile, path, unix.SYS_TRUNCATE, unix.SYS_SETXATTR, unix.SYS_LSETXATTR, unix.SYS_REMOVEXATTR, unix.SYS_LREMOVEXATTR)
	add(changesFile, at, unix.SYS_FCHMODAT, unix.SYS_FCHMODAT2, unix.SYS_FCHOWNAT, unix.SYS_UTIMENSAT)
	add(changesFile, descriptor, unix.SYS_FCHMOD, unix.SYS_FCHOWN, unix.SYS_FSETXATTR, unix.SYS_FREMOVEXATTR)
	return slices.Concat(calls, listOlderCalls())
}

// buildFilter returns the BPF program that picks the system calls which the supervisor must see.
func buildFilter(withFiles bool) []unix.SockFilter {
	// A call's number is at offset 0 of struct seccomp_data, and its arguments start at 16.
	const arguments = 16
	load := func(offset int) unix.SockFilter {
		return unix.SockFilter{Code: unix.BPF_LD | unix.BPF_W | unix.BPF_ABS, K: uint32(offset)}
	}
	allow, notify := unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_ALLOW}, unix.SockFilter{Code: unix.BPF_RET, K: unix.SECCOMP_RET_USER_NOTIF}
	filter := []unix.SockFilter{load(0)}
	for _, c := range listCalls() {
		body := []unix.SockFilter{notify}
		switch anyBit := uint16(unix.BPF_JMP | unix.BPF_JSET); {
		case c.paths != nil && !withFiles:
			continue
		case c.action == opensFile: // reading costs nothing
			body = []unix.SockFilter{load(arguments + 8*c.detail), {Code: anyBit, K: writeFlags, Jf: 1}, notify, allow}
		case c.action == reachesSocket: // nor does sending without an address
			body = []unix.SockFilter{load(arguments + 8*(c.detail+1)), {Code: anyBit, K: ^uint32(0), Jf: 1}, notify, allow}
		}
		filter = append(append(filter, unix.SockFilter{Code: unix.BPF_JMP | unix.BPF_JEQ, K: c.number, Jf: uint8(len(body))}), body...)
	}
	return append(filter, allow)
}

// installFilter makes this thread's supervised calls wait for an answer on the returned descriptor.
func installFilter(withFiles bool) (listener int, err error) {
	filter := buildFilter(withFiles)
	program := unix.SockFprog{Len: uint16(len(filter)), Filter: &filter[0]}
	// TSYNC_ESRCH has no effect here, but fails before Linux 5.7, where a call may not be able to continue.
	// WAIT_KILLABLE_RECV (5.19) keeps signals from interrupting a call that we work on.
	const flags = unix.SECCOMP_FILTER_FLAG_NEW_LISTENER | unix.SECCOMP_FILTER_FLAG_TSYNC_ESRCH
	for _, flags := range []uintptr{flags | unix.SECCOMP_FILTER_FLAG_WAIT_KILLABLE_RECV, flags} {
		fd, _, errno := unix.Syscall(unix.SYS_SECCOMP, unix.SECCOMP_SET_MODE_FILTER, flags, uintptr(unsafe.Pointer(&program)))
		if err = errno; errno == 0 {
			return int(fd), nil
		}
	}
	return 0, err
}

// request is struct seccomp_notif: a call that waits for an answer.
type request struct {
	id                         uint64
	thread, _, number, _, _, _ uint32
	arguments                  [6]uint64
}

// answerOne reads a request, and lets its call continue unless decide returns an error number.
func answerOne(listener int, decide func(request) unix.Errno) {
	var r request
	if _, _, errno := unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_RECV, uintptr(unsafe.Pointer(&r))); errno != 0 {
		return // the thread has ended or was interrupted
	}
	answer := struct { // struct seccomp_notif_resp
		id, _        uint64
		errno, flags int32
	}{id: r.id, errno: -int32(decide(r))}
	if answer.errno == 0 {
		answer.flags = unix.SECCOMP_USER_NOTIF_FLAG_CONTINUE
	}
	unix.Syscall(unix.SYS_IOCTL, uintptr(listener), unix.SECCOMP_IOCTL_NOTIF_SEND, uintptr(unsafe.Pointer(&answer))) //nolint:errcheck // as above
}
