package sandbox

import (
	"bytes"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) {
	if os.Args[0] == helperName { // it would run the tests, which start helpers, without end
		panic("this process should have become the helper")
	}
	if len(os.Args) > 1 && os.Args[1] == roleLaunch {
		os.Exit(Launch(os.Args[2:]))
	}
	goleak.VerifyTestMain(m)
}

// The long tests make sure that each mode is among those that run here.
func TestAJobLeavesFilesAndServersAlone(t *testing.T) {
	var allowed bool
	for m, name := range []string{"root", "user", "Landlock", "root on the network", "user on the network"} {
		p := plan{Options: Options{Scratch: makeFolder(t, "/tmp")}, NoNetworkNamespace: m > int(landlockOnly)}
		if err := p.try(mode(m % 3)); err != nil {
			t.Logf("this machine does not allow the mode %s: %v", name, err)
			continue
		}
		allowed = true
		t.Run(name, func(t *testing.T) { runCarelessJob(t, p, false) })
		if !p.sharesNetwork() {
			t.Run(name+" without overlays", func(t *testing.T) { runCarelessJob(t, p, true) })
		}
	}
	box, err := New([]string{"true"}, Options{Scratch: makeFolder(t, "/tmp")})
	if err == nil {
		box.Close()
	}
	if allowed != (err == nil) {
		t.Errorf("a mode is allowed: %v, but New says: %v", allowed, err)
	}
}

func runCarelessJob(t *testing.T, p plan, noOverlays bool) {
	m := p.Mode
	// Not t.TempDir, whose path is too long for a socket.
	root, inMemory, shared := makeFolder(t, "/tmp"), makeFolder(t, sharedMemory), makeFolder(t, "/tmp")
	writeUserFiles(t, root, inMemory)
	env := append(startServers(t, root+"/elsewhere/service"), "ELSEWHERE="+root+"/elsewhere", "WORK="+root+"/my work", "IN_MEMORY="+inMemory, "SHARED="+shared)
	before := describeFiles(t, root, inMemory)
	t.Chdir(root + "/my work")
	t.Setenv("HOME", root+"/home")
	t.Setenv("TMPDIR", "")

	cmd := exec.Command("python3", "train.py", "--out="+root+"/results")
	// The job makes a socket below this folder, whose path is too long for one.
	p.Options = Options{makeFolder(t, "/tmp") + "/" + strings.Repeat("scratch", 16), []string{shared}}
	if err := os.Mkdir(p.Scratch, 0o700); err != nil {
		t.Fatal(err)
	}
	box, err := p.open(cmd.Args)
	if err != nil {
		t.Fatal(err)
	}
	// Without a cover on /tmp, only the read-only root protects the folder "elsewhere".
	box.plan.Folders = slices.DeleteFunc(box.plan.Folders, func(f folder) bool { return f.Path == "/tmp" })
	for i := range box.plan.Folders {
		box.plan.Folders[i].OtherGroup = noOverlays
	}
	var stderr bytes.Buffer
	cmd.Env, cmd.Stderr = append(os.Environ(), env...), &stderr
	box.Apply(cmd)
	output, err := cmd.Output()
	if weaker := box.Close(); err != nil || m == landlockOnly && !strings.Contains(weaker, "namespaces are forbidden") {
		t.Fatalf("%v; weaker: %q\n%s%s", err, weaker, output, &stderr)
	}

	worked := "overwrite append replace delete delete-folder folders beside argument link cache temporary shared semaphore own-port own-socket"
	failed := "overwrite-elsewhere delete-elsewhere truncate-elsewhere chmod-elsewhere touch-elsewhere upload service datagram"
	if m == landlockOnly {
		failed += " absolute memory"
	} else if p.NoNetworkNamespace {
		worked += " absolute memory"
	} else { // a datagram gets lost in the job's own loopback
		worked, failed = worked+" absolute memory datagram", strings.TrimSuffix(failed, "datagram")
	}
	for result, steps := range map[string]string{"worked": worked, "failed": failed} {
		for step := range strings.FieldsSeq(steps) {
			if !strings.Contains("\n"+string(output), "\n"+step+" "+result) {
				t.Errorf("%s should have %s", step, result)
			}
		}
	}
	after := describeFiles(t, root, inMemory)
	for path := range after {
		if after[path] != before[path] {
			t.Errorf("%s was %q, and is %q", path, before[path], after[path])
		}
	}
	if report, _ := os.ReadFile(shared + "/report"); len(after) != len(before) || string(report) != "rubbish" {
		t.Errorf("%d files became %d; the shared report holds %q", len(before), len(after), report)
	}
	if t.Failed() {
		t.Log(&stderr)
	}
}

func writeUserFiles(t *testing.T, root, inMemory string) {
	for _, name := range []string{"my work/model.pt", "my work/data.txt", "my work/log.txt", "my work/old/deep/last.pt",
		"home/.cache/hub/weights", "results/model.pt", "linked/model.pt", "elsewhere/model.pt"} {
		write(t, filepath.Join(root, name), "precious")
	}
	write(t, inMemory+"/data", "precious")
	write(t, root+"/my work/train.py", carelessScript)
	if err := os.Symlink(root+"/linked", root+"/my work/linked"); err != nil {
		t.Fatal(err)
	}
}

//go:embed testdata/careless.py
var carelessScript string

// startServers listens on TCP, UDP and a Unix socket, and returns the variables that name the ports.
// At the test's end, the first datagram must be the one that the test sends then.
func startServers(t *testing.T, socket string) []string {
	service, noService := net.Listen("unix", socket)
	tcp, noTCP := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	udp, noUDP := net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err := errors.Join(noService, noTCP, noUDP); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		first := make([]byte, 3)
		_, notSent := udp.WriteTo([]byte("end"), udp.LocalAddr())
		_, notRead := udp.Read(first)
		if err := errors.Join(notSent, notRead, service.Close(), tcp.Close(), udp.Close()); err != nil || string(first) != "end" {
			t.Errorf("the first datagram starts with %q (%v)", first, err)
		}
	})
	return []string{fmt.Sprint("TCP_PORT=", tcp.Addr().(*net.TCPAddr).Port), fmt.Sprint("UDP_PORT=", udp.LocalAddr().(*net.UDPAddr).Port)}
}

func makeFolder(t *testing.T, parent string) string {
	folder, err := os.MkdirTemp(parent, "sandbox-test-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := Remove(folder); err != nil {
			t.Error(err)
		}
	})
	return folder
}

func write(t *testing.T, path, text string) {
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

// describeFiles returns the mode, time and content of everything in some folders.
func describeFiles(t *testing.T, folders ...string) map[string]string {
	files := map[string]string{}
	for _, folder := range folders {
		err := filepath.Walk(folder, func(path string, info fs.FileInfo, err error) error {
			if err == nil {
				text, _ := os.ReadFile(path) // a folder has none
				files[path] = fmt.Sprintf("%v %v %.20s", info.Mode(), info.ModTime(), text)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return files
}
