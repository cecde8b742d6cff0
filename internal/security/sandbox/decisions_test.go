package sandbox

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"

	ll "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/net/bpf"
	"golang.org/x/sys/unix"
)

// These tests put system calls before the supervisor as if this process had made them. None is carried out.

// ask returns the supervisor's decision. An argument is a number, or the bytes that a pointer leads to.
func ask(s *supervisor, number uint32, arguments ...any) unix.Errno {
	r := request{thread: uint32(os.Getpid()), number: number}
	for i, argument := range arguments {
		switch value := argument.(type) {
		case int:
			r.arguments[i] = uint64(value)
		case []byte:
			r.arguments[i] = uint64(reflect.ValueOf(value).Pointer())
		}
	}
	decided := make(chan unix.Errno)
	go func() { // passing the arguments to a goroutine moves them to the heap, where their addresses are fixed
		defer runtime.KeepAlive(arguments)
		decided <- s.decide(r)
	}()
	return <-decided
}

func supervise(m mode, o Options) *supervisor {
	return &supervisor{plan: plan{Options: o, Mode: m}, calls: listCalls(), sockets: sockets{}}
}

func internetAddress(host string, port int) []byte {
	family, ip := uint16(unix.AF_INET), []byte(net.ParseIP(host).To4())
	if ip == nil {
		family, ip = unix.AF_INET6, append(make([]byte, 4), net.ParseIP(host)...)
	}
	return append(binary.BigEndian.AppendUint16(binary.NativeEndian.AppendUint16(nil, family), uint16(port)), ip...)
}

func TestAJobReachesOnlyItsOwnPorts(t *testing.T) {
	server, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	defer server.Close() //nolint:errcheck // the test is over
	s, port := supervise(landlockOnly, Options{}), server.Addr().(*net.TCPAddr).Port
	connect := func(host string) unix.Errno {
		address := internetAddress(host, port)
		return ask(s, unix.SYS_CONNECT, 0, address, len(address))
	}
	got := []unix.Errno{connect("127.0.0.1"), connect("192.0.2.1"), connect("2001:db8::1"), ask(s, unix.SYS_CONNECT, 0, 0, 16)}
	socket, _ := server.SyscallConn()
	socket.Control(func(fd uintptr) { ask(s, unix.SYS_BIND, int(fd), internetAddress("127.0.0.1", port), 8) })
	got = append(got, connect("127.0.0.1"), connect("::1"), ask(s, unix.SYS_SOCKET, unix.AF_INET6, unix.SOCK_DGRAM), ask(s, unix.SYS_SOCKET, unix.AF_UNIX, unix.SOCK_DGRAM))
	if want := []unix.Errno{unix.ECONNREFUSED, unix.ENETUNREACH, unix.ENETUNREACH, unix.EACCES, 0, 0, unix.ENETUNREACH, 0}; !slices.Equal(got, want) {
		t.Errorf("got %d, want %d", got, want)
	}
}

func TestASocketIsTheJobsOnlyIfItsNameWasFree(t *testing.T) {
	folder, s := makeFolder(t, "/tmp"), supervise(userNamespaces, Options{})
	write(t, folder+"/taken", "")
	for name, want := range map[string]unix.Errno{folder + "/taken": unix.ECONNREFUSED, folder + "/free": 0} {
		address := append(binary.NativeEndian.AppendUint16(nil, unix.AF_UNIX), name...)
		ask(s, unix.SYS_BIND, 0, address, len(address))
		if address = append(address, "\x00rest"...); ask(s, unix.SYS_CONNECT, 0, address, len(address)) != want {
			t.Errorf("connecting to %s should give error %d", name, want)
		}
	}
}

func TestWithoutNamespacesTheUsersFilesKeepTheirModeAndSize(t *testing.T) {
	users, o := makeFolder(t, "/tmp"), Options{makeFolder(t, "/tmp"), []string{makeFolder(t, "/tmp")}}
	write(t, users+"/file", "precious")
	if err := os.Symlink(users+"/file", o.Shared[0]+"/link"); err != nil {
		t.Fatal(err)
	}
	folder, err := os.Open(users)
	if err != nil {
		t.Fatal(err)
	}
	defer folder.Close()
	t.Chdir(o.Shared[0])
	s := supervise(landlockOnly, o)
	for i, c := range []struct {
		call         uint32
		folder, flag int
		path         string
		want         unix.Errno
	}{
		{unix.SYS_FCHMODAT, int(folder.Fd()), 0, "file", unix.EROFS},
		{unix.SYS_FCHMODAT, unix.AT_FDCWD, 0, "file", 0},
		{unix.SYS_FCHMODAT, unix.AT_FDCWD, 0, "link", unix.EROFS},
		{unix.SYS_FCHMODAT, unix.AT_FDCWD, 0, "/dev/fd/" + strconv.Itoa(int(folder.Fd())), unix.EROFS},
		{unix.SYS_FCHMODAT, 9999, 0, "file", unix.EACCES},
		{unix.SYS_OPENAT, unix.AT_FDCWD, unix.O_TRUNC, "link", unix.EROFS},
		{unix.SYS_OPENAT, unix.AT_FDCWD, unix.O_TRUNC, users + "/new", unix.EROFS},
		{unix.SYS_OPENAT, unix.AT_FDCWD, unix.O_WRONLY, "link", 0}, // Landlock refuses this one
		{unix.SYS_UNLINKAT, unix.AT_FDCWD, unix.O_TRUNC, "link", 0},
	} {
		if got := ask(s, c.call, c.folder, []byte(c.path+"\x00"), c.flag); got != c.want {
			t.Errorf("case %d: error %d, want %d", i, got, c.want)
		}
	}
}

func TestFoldersThatAJobMayWriteTo(t *testing.T) {
	root := makeFolder(t, "/tmp")
	for _, name := range []string{"work/train.py", "data/file", "env/bin/tool"} {
		write(t, root+"/"+name, "")
	}
	t.Chdir(root + "/work")
	for m, foreign := range map[mode]bool{rootNamespaces: false, userNamespaces: true} {
		var named []string
		for _, f := range listWritableFolders([]string{"python", "--out=../data/new/model.pt", root + "/env/bin/tool", "/proc/self", "/"}, m) {
			if f.Named {
				named = append(named, f.Path)
			}
			if f.Named && ((f.Foreign != "") != foreign || isInside(f.Foreign, root) || f.OtherGroup) {
				t.Errorf("mode %d: the user's own folder is %+v", m, f)
			}
		}
		if want := []string{root + "/data", root + "/work"}; !slices.Equal(named, want) {
			t.Errorf("mode %d: the command names %q, want %q", m, named, want)
		}
	}
}

func TestACopyReplacesOnlyTheLinksThatAWriteNeeds(t *testing.T) {
	users, c := makeFolder(t, "/tmp"), plan{Options: Options{Scratch: makeFolder(t, "/tmp")}, Mode: landlockOnly}.fileCopy()
	for _, name := range []string{"runs/deep/last.pt", ".git/HEAD", "env/pyvenv.cfg", "linked/pyvenv.cfg", "kept", "emptied", "renamed", "target"} {
		write(t, users+"/"+name, "precious")
	}
	for _, err := range []error{os.Symlink("target", users+"/relative"), os.Symlink("loop", users+"/loop"),
		os.Symlink("linked", users+"/to-folder"), os.Symlink(".git", users+"/removed"), os.Symlink("/", c.originals), c.add(folder{Path: users, Named: true})} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, err := range []error{c.prepareWrite(users+"/kept", true, true), c.prepareWrite(users+"/emptied", true, false), c.prepareWrite(users+"/renamed", false, true),
		c.prepareWrite(users+"/relative", true, true), c.prepareWrite(users+"/loop", true, true),
		c.prepareWrite(users+"/to-folder/new", false, true), c.prepareWrite(users+"/removed", false, true)} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for name, want := range map[string]string{"runs/deep": "", "runs/deep/last.pt": "a link", ".git": "a link", "env": "a link", "linked": "",
		"kept": "precious", "emptied": "", "renamed": "a link", "target": "precious", "relative": "a link"} {
		text, _ := os.ReadFile(c.root + users + "/" + name) // a folder has none
		if _, err := os.Readlink(c.root + users + "/" + name); err == nil {
			text = []byte("a link")
		}
		if string(text) != want {
			t.Errorf("the copy's %s is %q, want %q", name, text, want)
		}
	}
}

// A broken mode would otherwise go unnoticed, because New falls back to the next one.
func TestNamespacesAreUsedWhereTheMachineAllowsThem(t *testing.T) {
	allowed := exec.Command("unshare", "--map-root-user", "--mount", "--net", "true").Run() == nil
	p := plan{Options: Options{Scratch: makeFolder(t, "/tmp")}}
	if err := p.try(userNamespaces); allowed && err != nil {
		t.Errorf("unshare works, but the sandbox says: %v", err)
	}
	box, err := New([]string{"true"}, p.Options)
	if err == nil {
		box.Close()
	}
	if allowed && (err != nil || box.plan.Mode == landlockOnly) {
		t.Errorf("New chose no namespaces: %v", err)
	}
}

// runInEachMode returns what a shell script prints in each mode that this machine allows.
func runInEachMode(t *testing.T, script string) map[mode]string {
	t.Helper()
	t.Chdir(makeFolder(t, "/tmp"))
	outputs := map[mode]string{}
	for _, m := range []mode{rootNamespaces, userNamespaces, landlockOnly} {
		p, cmd := plan{Options: Options{Scratch: makeFolder(t, "/tmp")}}, exec.Command("sh", "-c", script)
		if p.try(m) != nil {
			continue
		}
		box, err := p.open([]string{"sh"})
		if err != nil {
			t.Fatal(err)
		}
		box.Apply(cmd)
		output, err := cmd.Output()
		box.Close()
		if err != nil {
			t.Fatalf("mode %d: %s%v", m, output, err)
		}
		outputs[m] = string(output)
	}
	return outputs
}

func TestAJobCannotUndoTheMounts(t *testing.T) {
	ownNamespace, _ := os.Readlink("/proc/self/ns/user")
	for m, output := range runInEachMode(t, "grep CapEff /proc/self/status; readlink /proc/self/ns/user") {
		var capabilities uint64
		var namespace string
		if _, err := fmt.Sscanf(output, "CapEff: %x\n%s", &capabilities, &namespace); err != nil ||
			capabilities&(1<<unix.CAP_SYS_ADMIN) != 0 || (namespace != ownNamespace) != (m == userNamespaces) {
			t.Errorf("mode %d: %s", m, output)
		}
	}
}

// A read-only mount does not protect devices. Everyone may write to these two, and the test only opens them.
func TestLandlockGuardsDevicesInEachMode(t *testing.T) {
	version, _ := ll.LandlockGetABIVersion()
	for m, output := range runInEachMode(t, `for d in null urandom; do if (: >>/dev/$d) 2>/dev/null; then echo $d; fi; done`) {
		if isGuarded := m == landlockOnly || version >= 2; (output == "null\n") != isGuarded {
			t.Errorf("mode %d with Landlock %d: the job could open %q for writing", m, version, output)
		}
	}
}

func TestTheFilterStopsOnlyCallsThatNeedADecision(t *testing.T) {
	for _, c := range []struct {
		name             string
		number           uint32
		argument, value  int
		withFiles, stops bool
	}{
		{"socket", unix.SYS_SOCKET, 0, 0, false, true},
		{"bind", unix.SYS_BIND, 0, 0, false, true},
		{"connect", unix.SYS_CONNECT, 2, 16, false, true},
		{"sending to an address", unix.SYS_SENDTO, 5, 16, false, true},
		{"sending without one", unix.SYS_SENDTO, 2, 16, false, false},
		{"opening to write", unix.SYS_OPENAT, 2, unix.O_WRONLY, true, true},
		{"opening to read", unix.SYS_OPENAT, 2, unix.O_CLOEXEC, true, false},
		{"opening to write, with overlays", unix.SYS_OPENAT, 2, unix.O_WRONLY, false, false},
		{"unlink", unix.SYS_UNLINKAT, 0, 0, true, true},
		{"read", unix.SYS_READ, 2, 16, true, false},
	} {
		var program []bpf.Instruction
		for _, f := range buildFilter(c.withFiles) {
			program = append(program, bpf.RawInstruction{Op: f.Code, Jt: f.Jt, Jf: f.Jf, K: f.K}.Disassemble())
		}
		machine, err := bpf.NewVM(program)
		if err != nil {
			t.Fatal(err)
		}
		data := make([]byte, 64) // struct seccomp_data, in the byte order of this interpreter
		binary.BigEndian.PutUint32(data, c.number)
		binary.BigEndian.PutUint32(data[16+8*c.argument:], uint32(c.value))
		want := map[bool]int{true: unix.SECCOMP_RET_USER_NOTIF, false: unix.SECCOMP_RET_ALLOW}[c.stops]
		if got, err := machine.Run(data); err != nil || got != want {
			t.Errorf("%s: the filter returns %#x, want %#x: %v", c.name, got, want, err)
		}
	}
}

// Landlock hides a writable mount from most writes, but not from chmod. /dev is a mount of its own on every machine.
func TestMountsBelowTheRootAreReadOnlyToo(t *testing.T) {
	for m, output := range runInEachMode(t, "cat /proc/self/mountinfo") {
		var options string
		for line := range strings.Lines(output) {
			if fields := strings.Fields(line); fields[4] == "/dev" {
				options = fields[5] // the last mount hides the others
			}
		}
		if m != landlockOnly && !strings.HasPrefix(options, "ro,") {
			t.Errorf("mode %d: /dev is mounted with %q, want it read-only", m, options)
		}
	}
}

// obeyPermissions makes file permissions apply to the test's goroutine, even for root, until the test ends.
func obeyPermissions(t *testing.T) {
	t.Helper()
	runtime.LockOSThread() // capabilities belong to a thread
	header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
	var usual [2]unix.CapUserData
	if err := unix.Capget(&header, &usual[0]); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := unix.Capset(&header, &usual[0]); err != nil {
			t.Fatal(err)
		}
		runtime.UnlockOSThread()
	})
	fewer := usual
	fewer[0].Effective &^= 1<<unix.CAP_DAC_OVERRIDE | 1<<unix.CAP_DAC_READ_SEARCH
	if err := unix.Capset(&header, &fewer[0]); err != nil {
		t.Fatal(err)
	}
}

func TestRemoveDeletesFoldersWithoutPermissions(t *testing.T) {
	scratch := makeFolder(t, "/tmp")
	write(t, scratch+"/closed/read-only/file", "")
	if err := errors.Join(os.Chmod(scratch+"/closed/read-only", 0o500), os.Chmod(scratch+"/closed", 0)); err != nil {
		t.Fatal(err)
	}
	obeyPermissions(t)
	if err := Remove(scratch); err != nil || exists(scratch) {
		t.Errorf("the folder should be gone: %v", err)
	}
}

func TestNewFailsIfNoModeWorks(t *testing.T) {
	scratch := makeFolder(t, "/tmp")
	if err := os.Chmod(scratch, 0o500); err != nil { // every mode needs to write there
		t.Fatal(err)
	}
	obeyPermissions(t)
	box, err := New([]string{"true"}, Options{Scratch: scratch})
	if err == nil {
		box.Close()
	}
	if !errors.Is(err, os.ErrPermission) {
		t.Errorf("got %v, want the reason why the modes failed", err)
	}
}

func TestWithoutNamespacesEachOfTheUsersEntriesInSharedMemoryIsGuarded(t *testing.T) {
	first, second := makeFolder(t, sharedMemory), makeFolder(t, sharedMemory)
	s, err := startSupervisor(plan{Options: Options{Scratch: makeFolder(t, "/tmp")}, Mode: landlockOnly})
	if err != nil {
		t.Fatal(err)
	}
	s.stop() // it still decides when it is asked
	for path, want := range map[string]unix.Errno{first: unix.EROFS, second: unix.EROFS, makeFolder(t, sharedMemory): 0} {
		if got := ask(s, unix.SYS_FCHMODAT, unix.AT_FDCWD, []byte(path+"\x00"), 0); got != want {
			t.Errorf("chmod of %s: error %d, want %d", path, got, want)
		}
	}
}
