package sandbox

import (
	"encoding/binary"
	"fmt"
	"net"
	"os"
	"slices"
	"strings"

	"golang.org/x/sys/unix"
)

// userDatabases are the services through which a cluster's users have names.
var userDatabases = []string{"/var/run/nscd/socket", "/var/run/nslcd/socket", "/var/lib/sss/pipes/nss"}

// sockets are those that the job has bound: Unix sockets by their name, and others as "socket:[INODE]".
type sockets map[string]bool

// decide lets a job reach only its own servers. A network namespace does that for all but Unix sockets.
func (own sockets) decide(r request, c call, sharesNetwork bool) unix.Errno {
	isInternet := func(family uint64) bool { return sharesNetwork && (family == unix.AF_INET || family == unix.AF_INET6) }
	if c.action == makesSocket {
		if kind := r.arguments[1] &^ (unix.SOCK_CLOEXEC | unix.SOCK_NONBLOCK); isInternet(r.arguments[0]) && kind != unix.SOCK_STREAM {
			return unix.ENETUNREACH
		}
		return 0
	}
	address := make([]byte, unix.SizeofSockaddrAny)
	size := copy(address, r.readMemory(c.detail, min(int(uint32(r.arguments[c.detail+1])), len(address))))
	family := uint64(binary.NativeEndian.Uint16(address))
	// A path ends at its first zero. An abstract name starts with one.
	name := strings.TrimRight(string(address[2:]), "\x00")
	if path, _, _ := strings.Cut(name, "\x00"); path != "" {
		name = path
	}
	switch {
	case size == 0 && sharesNetwork:
		return unix.EACCES
	case c.action == bindsSocket && family == unix.AF_UNIX:
		// Binding another's socket fails, and must not make it the job's.
		own[name] = own[name] || !exists(r.process()+"root/"+name) && !exists(r.process()+"cwd/"+name)
	case c.action == bindsSocket:
		socket, _ := os.Readlink(fmt.Sprint(r.process(), "fd/", int32(r.arguments[0])))
		own[socket] = true
	case family == unix.AF_UNIX && !own[name] && !slices.Contains(userDatabases, name):
		return unix.ECONNREFUSED
	case isInternet(family):
		host := net.IP(address[4:8])
		if family == unix.AF_INET6 {
			host = address[8:24]
		}
		if !isLocal(host) {
			return unix.ENETUNREACH
		}
		if !own.listensAlone(binary.BigEndian.Uint16(address[2:])) {
			return unix.ECONNREFUSED
		}
	}
	return 0
}

func isLocal(host net.IP) bool {
	addresses, _ := net.InterfaceAddrs() // without them, only the loopback is local
	return host.IsLoopback() || host.IsUnspecified() || slices.ContainsFunc(addresses, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(host)
	})
}

// listensAlone reports whether the job listens on a TCP port, and nobody else does.
func (own sockets) listensAlone(port uint16) (found bool) {
	const address, state, inode, listening = 1, 3, 9, "0A" // columns and a state of /proc/net/tcp
	for _, row := range append(readTable("/proc/net/tcp", inode+1), readTable("/proc/net/tcp6", inode+1)...) {
		if row[state] == listening && strings.HasSuffix(row[address], fmt.Sprintf(":%04X", port)) {
			if found = own["socket:["+row[inode]+"]"]; !found {
				return false
			}
		}
	}
	return found
}
