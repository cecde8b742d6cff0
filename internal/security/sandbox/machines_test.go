//go:build long

package sandbox

import (
	"errors"
	"os"
	"os/exec"
	"strings"
	"syscall"
	"testing"
)

// forbidNamespaces runs its arguments as a default Docker container would: the new user namespace
// allows no further one, and the command has no capability. The machine's own limit stays as it is.
const forbidNamespaces = `echo 0 >/proc/sys/user/max_user_namespaces && exec setpriv --bounding-set=-all --inh-caps=-all "$@"`

func TestEachKindOfMachineAndUser(t *testing.T) {
	folder := makeFolder(t, "/tmp") // another user must reach the test's program
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil || os.Chmod(folder, 0o755) != nil || os.WriteFile(folder+"/test", program, 0o755) != nil {
		t.Fatal("cannot copy the test's program", err)
	}
	test := []string{folder + "/test", "-test.run=^TestAJobLeavesFilesAndServersAlone$", "-test.v"}
	forbidden := append([]string{"unshare", "-Ur", "sh", "-c", forbidNamespaces, "sh"}, test...)
	for name, c := range map[string]struct {
		command      []string
		ordinaryUser bool
		want         []string
	}{
		"root":          {append([]string{"unshare", "-Ur"}, test...), false, []string{"/root (", "/root_without_overlays ("}},
		"ordinary user": {test, true, []string{"/user (", "/user_without_overlays (", "/Landlock ("}},
		"no network namespaces": {append([]string{"unshare", "-Ur", "sh", "-c", `echo 0 >/proc/sys/user/max_net_namespaces && exec "$@"`, "sh"}, test...), false,
			[]string{"not allow the mode root:", "/root_on_the_network ("}},
		"root, no namespaces":          {forbidden, false, []string{"not allow the mode root", "not allow the mode user", "/Landlock ("}},
		"ordinary user, no namespaces": {forbidden, true, []string{"not allow the mode root", "not allow the mode user", "/Landlock ("}},
	} {
		again := exec.Command(c.command[0], c.command[1:]...)
		again.Dir, again.Env = "/", []string{"PATH=/usr/bin:/bin"}
		if c.ordinaryUser && os.Geteuid() == 0 {
			again.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 54321, Gid: 54321}}
		}
		output, err := again.CombinedOutput()
		for _, want := range c.want {
			if err != nil || !strings.Contains(string(output), want) {
				t.Fatalf("%s: %v; want %q in:\n%s", name, err, want, output)
			}
		}
	}
}

// A sandbox inside a sandbox finds the seccomp listener taken, as on WSL2 with mirrored networking. And a program
// that may be executed but not read keeps its memory from its parent, as Yama does.
func TestARefusalNamesItsCause(t *testing.T) {
	const inner = "SANDBOX_TEST_SCRATCH"
	if scratch := os.Getenv(inner); scratch != "" {
		p := plan{Options: Options{Scratch: scratch}}
		t.Log(p.try(landlockOnly))
		return
	}
	folder, shared := makeFolder(t, "/tmp"), makeFolder(t, "/tmp")
	program, err := os.ReadFile("/proc/self/exe")
	if errors.Join(err, os.Chmod(folder, 0o755), os.Chmod(shared, 0o777), os.WriteFile(folder+"/test", program, 0o111)) != nil {
		t.Fatal("cannot copy the test's program", err)
	}
	for want, prepare := range map[string]func(*exec.Cmd){
		"WSL2": func(cmd *exec.Cmd) {
			box, err := New(cmd.Args, Options{Scratch: makeFolder(t, "/tmp"), Shared: []string{shared}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { box.Close() })
			box.Apply(cmd)
		},
		"ptrace_scope": func(cmd *exec.Cmd) {
			if os.Geteuid() == 0 {
				cmd.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: 54321, Gid: 54321}}
			}
		},
	} {
		again := exec.Command(folder+"/test", "-test.run=^TestARefusalNamesItsCause$", "-test.v")
		again.Dir, again.Env = "/", []string{inner + "=" + shared}
		prepare(again)
		if output, err := again.CombinedOutput(); err != nil || !strings.Contains(string(output), want) {
			t.Errorf("%v; want %q in:\n%s", err, want, output)
		}
	}
}
