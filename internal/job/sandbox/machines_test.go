//go:build long

package sandbox

import (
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
		"root":                         {append([]string{"unshare", "-Ur"}, test...), false, []string{"/root (", "/root_without_overlays ("}},
		"ordinary user":                {test, true, []string{"/user (", "/user_without_overlays (", "/Landlock ("}},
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
