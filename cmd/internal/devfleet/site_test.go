//go:build long

package devfleet

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"
)

// site is a secured fleet as docs/install.md sets it up on several machines, on which the manual's commands run as
// they stand. The machines are folders (testdata/procedures/machines.sh), and the manual's names for the
// coordinators' hosts are replaced by loopback addresses of this site's own.
type site struct {
	t *testing.T
	// dir has the folders machines and fleet. The second is that of config init, in which the operator works.
	dir, program string
	// words are pairs of a text in the manual and what takes its place here.
	words []string
	// poller is what the poller has printed, of which polled bytes have been judged.
	poller *lines
	polled int
}

// siteOptions say how a site differs from the manual's first.
type siteOptions struct {
	// program is what the machines run at first, if it is not this build.
	program string
	// initFlags go to config init. With them, the bundled queue and store are not started.
	initFlags string
	// prepare may change the machines' files before anything starts.
	prepare func(*site)
}

// newSite starts a fleet, sweeps the matrix named nightly, and starts the poller.
func newSite(t *testing.T, options siteOptions) *site {
	s := &site{t: t, dir: t.TempDir(), program: binary(t), poller: newLines()}
	s.must(os.Symlink(s.absolute("../../../deploy/systemd"), filepath.Join(filepath.Dir(s.program), "systemd")))
	subnet := fmt.Sprintf("127.%d.%d.", 1+rand.N(254), rand.N(256))
	s.words = []string{"host-a", subnet + "1", "host-b", subnet + "2", "host-c", subnet + "3", "host-d", subnet + "4"}
	t.Cleanup(func() { s.end(t, options.program) })
	for host, role := range map[string]string{
		"host-a": "--id a", "host-b": "--id b", "host-c": "--id c", "host-d": "--id d",
		"gpu-01": "--agent", "gpu-02": "--agent", "tool-01": "",
	} {
		s.write(s.on(host, "role"), role+"\n")
		s.must(os.MkdirAll(s.on(host, "etc/oomfleet"), 0o700))
		s.install(host, cmp.Or(options.program, s.program))
	}
	s.write(s.on("gpu-01", "agent-flags"), "--sim --sim-card 1 --host gpu-01")
	s.write(s.on("gpu-02", "agent-flags"), "--sim --sim-card 2 --host gpu-02")
	s.must(os.Mkdir(s.file(""), 0o700))
	s.bash(cmp.Or(options.program, "fleetctl") + " config init . --hosts host-a,host-b,host-c " + options.initFlags)
	s.sh(`for file in a/*; do put $file host-a; done
		for file in b/*; do put $file host-b; done
		for file in c/*; do put $file host-c; done
		for file in agent/*; do put $file $nodes; done
		put admin/ca.pem $tools`)
	if options.prepare != nil {
		options.prepare(s)
	}
	if options.initFlags == "" {
		s.sh("ssh root@host-a systemctl enable --now oomfleet-queue oomfleet-store")
	}
	s.startCoordinators()
	s.sh("for node in $nodes; do ssh root@$node systemctl enable --now oomfleet-agent@0; done")
	s.awaitAgents()
	s.sweep("nightly", "[128, 192]", "{}")
	s.follow("security.md", "Tokens")
	s.startPoller()
	return s
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

// here returns a text of the manual with this site's words.
func (s *site) here(text string) string { return strings.NewReplacer(s.words...).Replace(text) }

// on returns the path of a file on a machine, and file that of one in the operator's folder.
func (s *site) on(host, path string) string {
	return filepath.Join(s.dir, "machines", s.here(host), path)
}
func (s *site) file(path string) string { return filepath.Join(s.dir, "fleet", path) }

func (s *site) write(path, text string) {
	s.t.Helper()
	writePrivate(s.t, path, text)
}

// writePrivate writes a file that may hold a secret, and makes its folder.
func writePrivate(t *testing.T, path, text string) {
	t.Helper()
	if err := cmp.Or(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

// edit replaces what a pattern matches in a file, which must be something.
func (s *site) edit(path, pattern, replacement string) {
	s.t.Helper()
	text := readText(s.t, path)
	edited := regexp.MustCompile(s.here(pattern)).ReplaceAllString(text, s.here(replacement))
	if edited == text {
		s.t.Fatalf("%s has no %s:\n%s", path, pattern, text)
	}
	s.write(path, edited)
}

// install does what the package does: it replaces a machine's programs and units, and restarts nothing.
// The units are in the folder systemd beside the program.
func (s *site) install(host, program string) {
	os.Remove(s.on(host, "bin")) //nolint:errcheck // there is none at first
	s.must(os.Symlink(filepath.Dir(program), s.on(host, "bin")))
}

// bash runs a script in the operator's folder, and returns its output. The test ends if a command fails.
func (s *site) bash(script string) string {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), patience)
	defer cancel()
	shell := exec.CommandContext(ctx, "bash", "-ec", `. "$0"`+"\n"+s.here(script),
		s.absolute("testdata/procedures/machines.sh"))
	shell.Dir = s.file("")
	shell.Env = append(os.Environ(), "PATH="+filepath.Dir(s.program)+":"+os.Getenv("PATH"),
		"MACHINES="+s.on("", ""))
	shell.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	shell.Cancel = func() error { return syscall.Kill(-shell.Process.Pid, syscall.SIGKILL) }
	out, err := shell.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%v, from\n%s\nwhich printed\n%s", err, script, out)
	}
	return string(out)
}

func (s *site) absolute(path string) string {
	path, err := filepath.Abs(path)
	s.must(err)
	return path
}

// sh is bash in the shell that docs/operate.md sets up.
func (s *site) sh(script string) string {
	s.t.Helper()
	return s.bash(blocksUnder(s.t, "operate.md", "Operating a fleet", "bash")[0] + script)
}

// follow runs the commands of a section of the manual, and returns their output. Between two blocks it calls the next
// of byHand, which does what the text there tells the reader to.
func (s *site) follow(page, heading string, byHand ...func()) (out string) {
	s.t.Helper()
	blocks := blocksUnder(s.t, page, heading, "bash")
	if len(blocks) != len(byHand)+1 {
		s.t.Fatalf("%s has %d blocks under %q, and the test expects %d", page, len(blocks), heading, len(byHand)+1)
	}
	for i, block := range blocks {
		out += s.sh(block)
		if i < len(byHand) {
			byHand[i]()
		}
	}
	return out
}

// expect fails unless a text has a match for each pattern.
func (s *site) expect(text string, patterns ...string) {
	s.t.Helper()
	for _, pattern := range patterns {
		if !regexp.MustCompile(s.here(pattern)).MatchString(text) {
			s.t.Errorf("no %q in\n%s", pattern, text)
		}
	}
}

// awaitOutput repeats a script until its output has a match for each pattern, and returns that output.
func (s *site) awaitOutput(script string, patterns ...string) string {
	s.t.Helper()
	for deadline := time.Now().Add(patience); ; pause(s.t.Context(), time.Second) {
		out := s.sh(script + " || true")
		matches := true
		for _, pattern := range patterns {
			matches = matches && regexp.MustCompile(s.here(pattern)).MatchString(out)
		}
		if matches {
			return out
		}
		if time.Now().After(deadline) {
			s.t.Fatalf("%s never prints %q, but\n%s", script, patterns, out)
		}
	}
}

func (s *site) awaitStatus(patterns ...string) string {
	s.t.Helper()
	return s.awaitOutput("fleetctl cluster status", patterns...)
}

func (s *site) awaitAgents() {
	s.t.Helper()
	s.awaitOutput("fleetctl agents list --json", `(?s)("state": "(idle|busy)".*){2}`)
}

// unit gives a verb to systemctl for one coordinator.
func (s *site) unit(verb, id string) {
	s.t.Helper()
	s.sh(fmt.Sprintf("ssh root@host-%s systemctl %s oomfleet-coordinator@%[1]s", id, verb))
}

func (s *site) startCoordinators() {
	s.t.Helper()
	for _, id := range []string{"a", "b", "c"} {
		s.unit("start", id)
	}
	s.awaitStatus("leads; 3 of 3")
}

func (s *site) leader() string {
	s.t.Helper()
	const leads = `(?m)^(\w) leads; `
	return regexp.MustCompile(leads).FindStringSubmatch(s.awaitStatus(leads))[1]
}

// writeMatrix writes a small matrix as NAME.yaml.
func (s *site) writeMatrix(name, lengths, env string) {
	s.write(s.file(name+".yaml"), "apiVersion: oomfleet/v1\nname: "+name+"\nworkload: {name: esmfold}\n"+
		"target: {gpu: H200}\naxes: {seq_len: "+lengths+", driver: "+RecordedDriver+", env: ["+env+"]}\n"+
		"search: {checks: 0}\n")
}

// sweep measures a small matrix, and returns the sweep's id.
func (s *site) sweep(name, lengths, env string) string {
	s.t.Helper()
	s.writeMatrix(name, lengths, env)
	out := s.sh("fleetctl matrix submit " + name + ".yaml --origin simulated --wait")
	return regexp.MustCompile(name + `-[0-9a-f]{8}`).FindString(out)
}

// measureAgain shows that the coordinators, the queue, the store and an agent all work together.
func (s *site) measureAgain() {
	s.t.Helper()
	s.writeMatrix("again", "[128]", "{}")
	s.expect(s.sh("fleetctl matrix submit again.yaml --origin simulated --remeasure --wait"), "1 of 1 cells? tested")
}

// toolEnv is the environment of a tool on its own machine.
func (s *site) toolEnv() []string {
	return append(os.Environ(), s.here("OOMFLEET_SERVER=https://host-a:7400,https://host-b:7400,https://host-c:7400"),
		"OOMFLEET_TOKEN_FILE="+s.on("tool-01", "etc/oomfleet/scheduler.token"),
		"OOMFLEET_CA="+s.on("tool-01", "etc/oomfleet/ca.pem"))
}

// startTool runs a command with toolEnv until the site ends.
func (s *site) startTool(out *lines, command ...string) {
	tool := exec.CommandContext(s.t.Context(), command[0], command[1:]...)
	tool.Env = append(s.toolEnv(), "PYTHONPATH="+s.absolute("../../../deploy/python"), "PYTHONDONTWRITEBYTECODE=1")
	tool.Stdout = out
	tool.Stderr = out
	s.must(tool.Start())
	s.t.Cleanup(func() { tool.Wait() }) //nolint:errcheck // it is killed
}

func (s *site) startPoller() { s.startTool(s.poller, "python3", "testdata/procedures/poller.py") }

// awaitPoller returns once the poller has begun and finished another round.
func (s *site) awaitPoller() {
	s.t.Helper()
	rounds := strings.Count(s.poller.String(), "\n")
	await(s.t, "the poller asks", func() bool { return strings.Count(s.poller.String(), "\n") >= rounds+2 })
}

// procedure runs one as a subtest. The poller must see no error, and the fleet must be whole and quiet afterwards.
// Later procedures are left out once one has failed, since they share the fleet.
func (s *site) procedure(name string, steps func()) {
	outer := s.t
	defer func() { s.t = outer }()
	passed := outer.Run(name, func(t *testing.T) {
		s.t = t
		s.takePolls()
		steps()
		s.awaitStatus("leads; 3 of 3", "nothing needs attention")
		answers, failures := s.takePolls()
		t.Logf("the poller has had %d answers", answers)
		if len(failures) > 0 {
			t.Errorf("the poller has seen %d errors, first: %s", len(failures), failures[0])
		}
	})
	if !passed {
		outer.FailNow()
	}
}

// duringOutage runs the steps for which the manual says that tools get errors, and waits until those end.
func (s *site) duringOutage(steps func()) {
	s.t.Helper()
	if _, failures := s.takePolls(); len(failures) > 0 {
		s.t.Errorf("the poller has seen %d errors before the outage, first: %s", len(failures), failures[0])
	}
	steps()
	s.awaitPoller()
	await(s.t, "the poller gets answers again", func() bool { return strings.HasSuffix(s.poller.String(), "\nok\n") })
	_, failures := s.takePolls()
	s.t.Logf("the poller has seen %d errors during the outage", len(failures))
}

// takePolls waits for a fresh round of the poller, and returns what it has seen since the last call.
func (s *site) takePolls() (answers int, failures []string) {
	s.t.Helper()
	s.awaitPoller()
	text := s.poller.String()
	text = text[:strings.LastIndexByte(text, '\n')+1]
	for line := range strings.Lines(text[s.polled:]) {
		if line == "ok\n" {
			answers++
		} else {
			failures = append(failures, line)
		}
	}
	s.polled = len(text)
	return answers, failures
}

// end kills the site's processes, and shows the ends of their logs if the test has failed.
func (s *site) end(t *testing.T, earlierProgram string) {
	for _, program := range []string{s.program, cmp.Or(earlierProgram, s.program)} {
		for _, p := range living(t, program) {
			syscall.Kill(p.pid, syscall.SIGKILL) //nolint:errcheck // it may have ended
		}
		gone(t, program)
	}
	noRaces(t)
	if !t.Failed() {
		return
	}
	logs, _ := filepath.Glob(s.on("*", "*.log"))
	for _, log := range logs {
		all := strings.Split(readText(t, log), "\n")
		t.Logf("%s ends with\n%s", log, strings.Join(all[max(0, len(all)-25):], "\n"))
	}
}
