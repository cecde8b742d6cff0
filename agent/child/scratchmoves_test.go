package child

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/internal/scratch"
)

// newInboxJob returns a job with two inputs from yesterday that look alike. It counts its runs in the file "runs".
func newInboxJob(t *testing.T, script string) shellJob {
	job := newShellJob(t, "printf . >>runs; echo result >{scratch}/result; "+script, func(*Config) {})
	yesterday := time.Now().Add(-24 * time.Hour)
	for _, name := range []string{"inbox/one", "inbox/two"} {
		job.write(t, name, "only copy")
		if err := os.Chtimes(filepath.Join(job.folder, name), yesterday, yesterday); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := job.Describe(t.Context()); err != nil { // this takes long enough for the files to be older than a run
		t.Fatal(err)
	}
	return job
}

// listFiles returns the names of the regular files in some folders, without their paths.
func listFiles(t *testing.T, folders ...string) (names []string) {
	for _, folder := range folders {
		err := filepath.WalkDir(folder, func(_ string, entry os.DirEntry, err error) error {
			if err == nil && entry.Type().IsRegular() {
				names = append(names, entry.Name())
			}
			return err
		})
		if err != nil && !os.IsNotExist(err) {
			t.Fatal(err)
		}
	}
	slices.Sort(names)
	return names
}

func TestInputsThatAreMovedIntoScratchAreKept(t *testing.T) {
	for name, script := range map[string]string{
		"files":                    "mv inbox/* {scratch}",
		"a folder":                 "mv inbox {scratch}; touch {scratch}/inbox/made",
		"in the folder's place":    "rm -r {scratch}; mv inbox {scratch}",
		"beside the folder":        "mv inbox {scratch}.done",
		"and then changed":         "mv inbox/* {scratch}; echo more >>{scratch}/one",
		"by a hard link":           "ln inbox/* {scratch}; rm inbox/*",
		"before a crash":           "mv inbox/* {scratch}; kill -9 $$",
		"from another file system": "cp -a inbox {scratch} && rm -r inbox",
		"one in each run":          `set -- inbox/*; cp -p "$1" {scratch} && rm "$1"`,
		"from there, and changed": `python3 -c 'import os, shutil, sys; ` +
			`[(shutil.copy("inbox/" + name, sys.argv[1]), os.remove("inbox/" + name)) ` +
			`for name in ("one", "two")]' {scratch}`,
	} {
		t.Run(name, func(t *testing.T) { checkInputsAreKept(t, script) })
	}
}

func checkInputsAreKept(t *testing.T, script string) {
	job := newInboxJob(t, script)
	seen := job.mustRun(t)
	kept := job.keptPath("job")
	if names := listFiles(t, kept); !slices.Equal(names, []string{"one", "two"}) {
		t.Errorf("kept %q", names)
	}
	e := seen.Evidence
	if e.Exception != "Unsupported" || !strings.Contains(e.Message, kept) || !e.Habits.ChangesNextRun() {
		t.Errorf("the run must fail, and say where the files are: %+v", e)
	}

	runs := job.read("runs")
	if e := job.mustRun(t).Evidence; !strings.Contains(e.Message, kept) || job.read("runs") != runs {
		t.Errorf("the job must not run without its inputs: %+v", e)
	}
	if !HoldsUsersFiles(job.cfg.WorkDir) {
		t.Error("the work folder seems to hold nothing of the user's")
	}
	if err := os.Rename(kept, filepath.Join(job.folder, "back")); err != nil {
		t.Fatal(err)
	}
	if job.mustRun(t); job.read("runs") == runs {
		t.Error("the job must run once the files are taken back")
	}
}

func TestCopiesInScratchAreRemoved(t *testing.T) {
	const copyTree = `python3 -c 'import shutil, sys; shutil.copytree("inbox", sys.argv[1] + "/in")' {scratch}`
	for script, wantRuns := range map[string]string{
		"cp -r inbox {scratch}":                  "..",
		"ln inbox/one {scratch}":                 "..",
		`ln -s "$PWD/inbox" {scratch}`:           "..",
		copyTree:                                 "..",
		"cp -a inbox {scratch}":                  "...",
		"tar cf - inbox | tar xf - -C {scratch}": "...",
	} {
		job := newInboxJob(t, script)
		for range 2 {
			if e := job.mustRun(t).Evidence; e.Exception == "Unsupported" || HoldsUsersFiles(job.cfg.WorkDir) {
				t.Errorf("%s: %+v", script, e)
			}
		}
		if runs := job.read("runs"); runs != wantRuns || len(listFiles(t, job.folder+"/inbox")) != 2 {
			t.Errorf("%s: %d runs for two tasks, and the inputs %q", script, len(runs), listFiles(t, job.folder))
		}
	}
}

func TestAJobThatBeginsToMoveWhatItCopiedLosesNothing(t *testing.T) {
	job := newInboxJob(t, "sh job.sh {scratch}")
	job.write(t, "job.sh", `cp -a inbox "$1"`)
	job.mustRun(t)
	job.write(t, "job.sh", `cp -a inbox "$1" && rm -r inbox`)
	job.mustRun(t)
	if names := listFiles(t, job.keptPath("job")); !slices.Equal(names, []string{"one", "two"}) {
		t.Errorf("kept %q", names)
	}
}

func TestAnAgentKeepsTheOlderFilesOfOneThatWasKilled(t *testing.T) {
	job := newInboxJob(t, "cp -p inbox/two {scratch}")
	moved, errMoved := scratch.New(job.scratchPath(), "another")
	copied, errCopied := scratch.New(job.scratchPath(), "job")
	two, errTwo := os.Stat(job.folder + "/inbox/two")
	if err := errors.Join(errMoved, errCopied, errTwo); err != nil {
		t.Fatal(err)
	}
	err := errors.Join(os.Rename(job.folder+"/inbox/one", moved.Given()+"/one"),
		os.WriteFile(moved.Given()+"/result", nil, 0o600),
		os.WriteFile(copied.Given()+"/two", []byte("only copy"), 0o600),
		os.Chtimes(copied.Given()+"/two", two.ModTime(), two.ModTime()))
	if _, errDescribe := job.Describe(t.Context()); err != nil || errDescribe != nil {
		t.Fatal(err, errDescribe)
	}
	if names := listFiles(t, job.keptPath("another"), copied.Given()); !slices.Equal(names, []string{"one", "two"}) {
		t.Errorf("kept %q", names)
	}
	job.mustRun(t)
	if names := listFiles(t, job.scratchPath()); len(names) > 0 {
		t.Errorf("the job has shown that it copies %q", names)
	}
}
