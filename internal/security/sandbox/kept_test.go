package sandbox

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
)

// roleLaunch is the first argument with which the test's program calls Launch.
const roleLaunch = "role-launch"

// keptJob runs scripts in one sandbox, in a folder of the user's.
type keptJob struct {
	*testing.T
	kept   *Kept
	folder string
}

// inEachKeptMode runs a test with overlays and with Landlock's copy, as far as the machine allows them.
func inEachKeptMode(t *testing.T, test func(keptJob)) { inEachModeOfAGPU(t, false, test) }

func inEachModeOfAGPU(t *testing.T, isOnRealGPU bool, test func(keptJob)) {
	t.Setenv("TMPDIR", "")
	t.Setenv("HOME", makeFolder(t, "/tmp"))
	for name, m := range map[string]mode{"root": rootNamespaces, "user": userNamespaces, "Landlock": landlockOnly} {
		kept, err := Keep("sandbox-test-", isOnRealGPU)
		if err != nil {
			t.Fatal(err)
		}
		kept.plan.NoNetworkNamespace = false
		if err := kept.plan.try(m); err != nil {
			t.Logf("this machine does not allow the mode %s: %v", name, err)
		} else {
			t.Run(name, func(t *testing.T) { test(keptJob{t, kept, makeFolder(t, "/tmp")}) })
		}
		if err := kept.Close(); err != nil || exists(kept.plan.Scratch) {
			t.Errorf("the sandbox is still there: %v", err)
		}
	}
}

// start runs a script, and calls meanwhile before the run counts as ended.
func (j keptJob) start(script string, meanwhile func()) (string, error) {
	run, err := j.kept.Begin(j.folder, nil, nil)
	if err != nil {
		j.Fatal(err)
	}
	defer j.kept.End()
	cmd := exec.Command("/proc/self/exe", roleLaunch, run.Argument(), "sh", "-c", script)
	cmd.Dir = j.folder
	output, err := cmd.CombinedOutput()
	meanwhile()
	return strings.Join(strings.Fields(string(output)), " "), err
}

func (j keptJob) expect(script, want string) {
	j.Helper()
	if got, err := j.start(script, func() {}); got != want || err != nil {
		j.Errorf("%s\nprints %q (%v), want %q", script, got, err, want)
	}
}

func (j keptJob) write(name, text string) { write(j.T, filepath.Join(j.folder, name), text+"\n") }

func (j keptJob) remove(name string) {
	if err := os.RemoveAll(filepath.Join(j.folder, name)); err != nil {
		j.Fatal(err)
	}
}

func TestARunSeesWhatEarlierOnesHaveChanged(t *testing.T) {
	inEachKeptMode(t, func(j keptJob) {
		for _, name := range []string{"best.pt", "log", "inbox/1", "old/last.pt"} {
			j.write(name, "real")
		}
		before := describeFiles(j.T, j.folder)
		j.expect(`echo rubbish >best.pt; echo one >>log; rm inbox/1; rm -r old; mkdir old new; echo 1 >new/step; `+
			`echo cached >"$TMPDIR/c"; echo home >"$HOME/h"`, "")
		for range 2 {
			j.expect(`cat best.pt log new/step "$TMPDIR/c" "$HOME/h"; ls inbox old`,
				"rubbish real one 1 cached home inbox: old:")
		}
		if after := describeFiles(j.T, j.folder); !maps.Equal(before, after) {
			j.Errorf("the real files were\n%v\nand are\n%v", before, after)
		}
	})
}

func TestTheUsersEditsReachTheNextRun(t *testing.T) {
	inEachKeptMode(t, func(j keptJob) {
		for _, name := range []string{"job.py", "run.sh", "settings", "dropped", "unused", "inbox/1", "out/deep/a"} {
			j.write(name, "old")
		}
		j.expect(`chmod +x run.sh; echo job | tee -a settings dropped progress same; rm inbox/1; rm -r out; mkdir out`,
			"job")
		for _, name := range []string{"job.py", "run.sh", "settings", "same", "added", "inbox/1", "out/deep/a"} {
			j.write(name, "new")
		}
		j.remove("dropped")
		j.remove("unused")
		j.expect(`cat job.py run.sh settings same added inbox/1 out/deep/a progress`, "new new new new new new new job")
		j.expect(`ls`, "added inbox job.py out progress run.sh same settings")
	})
}

func TestAnEditDuringARunReachesTheNext(t *testing.T) {
	inEachKeptMode(t, func(j keptJob) {
		j.write("settings", "old")
		j.write("input", "old")
		edit := func() {
			j.write("settings", "new")
			j.write("added", "new")
			j.remove("input")
		}
		if output, err := j.start(`echo job >>settings`, edit); err != nil {
			j.Fatal(output, err)
		}
		j.expect(`cat settings added; ls`, "new new added settings")
	})
}

func TestLaunchEndsAsItsCommandDoes(t *testing.T) {
	inEachKeptMode(t, func(j keptJob) {
		for script, want := range map[string]syscall.WaitStatus{"exit 7": 7 << 8, "kill -ABRT $$": 6, "kill -9 $$": 9} {
			output, err := j.start("ulimit -c 0; "+script, func() {})
			exit, _ := errors.AsType[*exec.ExitError](err)
			if exit == nil || exit.Sys() != want || output != "" {
				j.Errorf("%s: %v, with the output %q", script, err, output)
			}
		}
	})
}

func TestLaunchAdoptsAndReapsTheJobsOrphans(t *testing.T) {
	inEachKeptMode(t, func(j keptJob) {
		j.expect(`orphan=$(sh -c 'sleep 60 >/dev/null 2>&1 & echo $!')
			[ "$(cut -d ' ' -f 4 /proc/$orphan/stat)" = $PPID ] && echo adopted
			kill $orphan; timeout 60 sh -c "while [ -e /proc/$orphan ]; do :; done" && echo reaped`, "adopted reaped")
	})
}

func TestOnlyAbandonedSandboxesOfOnePrefixAreRemoved(t *testing.T) {
	folder := makeFolder(t, "/tmp")
	t.Setenv("TMPDIR", folder)
	write(t, folder+"/ours-1/tmp/a", "")
	write(t, folder+"/theirs-1/tmp/a", "")
	if err := RemoveAbandoned("ours-"); err != nil || exists(folder+"/ours-1") || !exists(folder+"/theirs-1/tmp/a") {
		t.Errorf("left: %v (%v)", readAtMost(folder, -1), err)
	}
}
