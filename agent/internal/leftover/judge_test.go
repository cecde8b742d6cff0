package leftover

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

const checkpoint = "out/last.pt"

// script stands for a job. It gets the number of runs before this one, and the length.
type script func(runs, length int) Run

func passing(mebibytes int, files Files) Run {
	peak := proto.Bytes(mebibytes) * proto.MiB
	return Run{Files: files, HasPassed: true, Allocations: fmt.Sprint(mebibytes), Events: 10, Peak: peak}
}

func leaves(names ...string) Files { return Files{Left: names} }
func reads(name string) Files      { return Files{Found: map[string]bool{name: true}} }
func tests(name string) Files      { return Files{Found: map[string]bool{name: false}} }

func rewrites(name string) Files {
	return Files{Left: []string{name}, Found: map[string]bool{name: true}}
}

// firstThen is a script whose first run differs from all others.
func firstThen(first, later Run) script {
	return func(runs, _ int) Run {
		if runs == 0 {
			return first
		}
		return later
	}
}

func taskAt(length int) proto.Task {
	job := proto.Workload{Name: "job"}.WithCommand("python job.py {seq_len}")
	return proto.Task{Kind: proto.TaskRecord, Cell: proto.Cell{Workload: job, SeqLen: length}}
}

// sweep records ten lengths as an agent does, and returns the files that were blamed and the number of runs.
// A removed file has "no" before its name.
func sweep(job script) (blamed []string, runs int) {
	var judge Judge
	run := func(task proto.Task) Run {
		runs++
		return job(runs-1, task.Cell.SeqLen)
	}
	for length := 100; length < 110; length++ {
		task := taskAt(length)
		first := run(task)
		for trial := judge.Begin(task, "copy", first); trial.NeedsRun(); {
			trial.Add(run(trial.Task))
		}
		left, removed := judge.End(task, first)
		blamed = append(blamed, left...)
		for _, name := range removed {
			blamed = append(blamed, "no "+name)
		}
	}
	return slices.Compact(blamed), runs
}

func TestAJobThatItsOutputChangesIsFound(t *testing.T) {
	first := passing(1000, leaves(checkpoint, "train.log"))
	cold := first
	cold.HasCompiled = true
	warmAndResumed := passing(300, reads(checkpoint))
	warmAndResumed.UsedCompiled = true
	for name, job := range map[string]script{
		"it resumes":               firstThen(first, passing(300, reads(checkpoint))),
		"it skips":                 firstThen(first, passing(300, tests(checkpoint))),
		"it refuses to start":      firstThen(first, Run{Files: tests(checkpoint)}),
		"it needs more to resume":  firstThen(first, passing(1002, rewrites(checkpoint))),
		"it compiles, and skips":   firstThen(cold, passing(300, tests(checkpoint))),
		"it compiles, and resumes": firstThen(cold, warmAndResumed),
		"it is noisy, and resumes": func(runs, _ int) Run {
			return firstThen(first, passing(300+runs*7%40, reads(checkpoint)))(runs, 0)
		},
		"it loads all earlier results": func(runs, _ int) Run { return passing(1000+10*runs, rewrites(checkpoint)) },
		"it saves at only one size": func() script {
			isSaved := false
			return func(_, length int) Run {
				if isSaved {
					return passing(300, reads(checkpoint))
				}
				if isSaved = length == 105; isSaved {
					return first
				}
				return passing(1000, leaves("train.log"))
			}
		}(),
		"it finishes in its fifth run": func(runs, length int) Run {
			if runs < 5 {
				return passing(1000+length, rewrites(checkpoint))
			}
			return passing(300, reads(checkpoint))
		},
	} {
		if blamed, _ := sweep(job); !slices.Equal(blamed, []string{checkpoint}) {
			t.Errorf("%s: %q are blamed", name, blamed)
		}
	}
}

func removes(name string, left ...string) Files {
	return Files{Left: append(left, name), Removed: []string{name}}
}

func TestAJobThatTakesFilesAwayIsFound(t *testing.T) {
	for name, c := range map[string]struct {
		job  script
		want []string
	}{
		"it deletes its input": {
			firstThen(passing(1000, removes("in/a")), passing(300, tests("in"))), []string{"no in/a"},
		},
		"it moves its input": {
			firstThen(passing(1000, removes("in/a", "done/a")), passing(300, tests("done/a"))),
			[]string{"done/a", "no in/a"},
		},
		"it replaces its checkpoint": {
			firstThen(passing(1000, removes("out/1", "out/2")), passing(300, reads("out/2"))), []string{"out/2"},
		},
		"it takes one input in each run": {func(runs, length int) Run {
			if runs < 6 {
				return passing(1000+length, removes(fmt.Sprint("in/", runs)))
			}
			return passing(300, tests("in"))
		}, []string{"no in/0"}},
		"it clears up": {firstThen(passing(1000, removes("old.log")), passing(1000, Files{})), nil},
	} {
		if blamed, _ := sweep(c.job); !slices.Equal(blamed, c.want) {
			t.Errorf("%s: %q are blamed, want %q", name, blamed, c.want)
		}
	}
}

func TestAMendedJobMayReadWhatItOnceRemoved(t *testing.T) {
	var judge Judge
	first := passing(1000, removes("in/a"))
	for trial := judge.Begin(taskAt(100), "copy", first); trial.NeedsRun(); {
		trial.Add(passing(300, tests("in")))
	}
	judge.End(taskAt(100), first)
	if left, removed := judge.End(taskAt(100), passing(1000, reads("in/a"))); len(left)+len(removed) > 0 {
		t.Errorf("%q and %q are blamed", left, removed)
	}
}

func TestHarmlessFilesCostFewRuns(t *testing.T) {
	cold := passing(1200, leaves("results"))
	cold.HasCompiled = true
	warm := passing(1000, tests("results"))
	warm.UsedCompiled = true
	for name, c := range map[string]struct {
		job  script
		runs int
	}{
		"no file":           {func(runs, _ int) Run { return passing(1000+runs, Files{}) }, 10},
		"a cache of tokens": {firstThen(passing(1000, leaves("tokens")), passing(1000, reads("tokens"))), 11},
		"a compiler":        {firstThen(cold, warm), 11},
		"a folder for each run": {func(runs, length int) Run {
			return passing(length, leaves(fmt.Sprint("logs/version_", runs)))
		}, 12},
		"a cache that is named by a hash": {func(runs, length int) Run {
			if runs == 0 {
				return passing(length, leaves("datasets/csv", "datasets/csv.lock"))
			}
			return passing(length, leaves(fmt.Sprintf("datasets/csv/cache-%c.arrow", 'a'+length%10)))
		}, 12},
		"a folder with a random name": {func(runs, length int) Run {
			return passing(length, leaves(fmt.Sprintf("runs/%c-otter", 'a'+runs)))
		}, 12},
	} {
		if blamed, runs := sweep(c.job); len(blamed) > 0 || runs != c.runs {
			t.Errorf("%s: %q are blamed after %d runs, want none after %d", name, blamed, runs, c.runs)
		}
	}
}

func TestNoiseIsSeldomBlamedOnAFile(t *testing.T) {
	const sweeps = 1000
	for name, c := range map[string]struct{ values, step, mostAlarms int }{
		"many values": {values: 40, step: 10, mostAlarms: 2},
		"two values":  {values: 2, step: 100, mostAlarms: 30},
	} {
		random := rand.New(rand.NewPCG(1, 2))
		alarms := 0
		for range sweeps {
			noisy := func(int, int) Run { return passing(1000+c.step*random.IntN(c.values), rewrites("log")) }
			if blamed, _ := sweep(noisy); len(blamed) > 0 {
				alarms++
			}
		}
		if alarms > c.mostAlarms {
			t.Errorf("%s: %d of %d sweeps raise an alarm", name, alarms, sweeps)
		}
	}
}

func TestAnInterruptedTrialGoesOnWithTheNextTask(t *testing.T) {
	var judge Judge
	judge.Begin(taskAt(100), "", passing(1000, leaves(checkpoint)))
	idle := passing(300, tests(checkpoint))
	for trial := judge.Begin(taskAt(200), "copy", idle); trial.NeedsRun(); {
		if trial.Task.Cell.SeqLen != 100 {
			t.Fatalf("it repeats length %d", trial.Task.Cell.SeqLen)
		}
		trial.Add(idle)
	}
	if blamed, _ := judge.End(taskAt(200), idle); !slices.Equal(blamed, []string{checkpoint}) {
		t.Errorf("%q are blamed", blamed)
	}
}

func TestANewAgentBlamesTheFilesThatItsTaskNames(t *testing.T) {
	const oldCommand = "python job.py --old {seq_len}"
	command, _ := taskAt(100).Cell.Workload.Command()
	both := []string{checkpoint, "tokens"}
	readsBoth := Files{Found: map[string]bool{checkpoint: true, "tokens": true}}
	for name, c := range map[string]struct {
		command string
		named   []string
		files   Files
		want    []string
	}{
		"the same command":      {command, both, reads(checkpoint), []string{checkpoint}},
		"a cache for each size": {oldCommand, []string{"x_100", "x_200"}, reads("x_100"), []string{"x_100"}},
		"an edit in vain":       {oldCommand, both, readsBoth, both},
		"a mended command":      {oldCommand, both, reads("tokens"), nil},
	} {
		var judge Judge
		task := taskAt(100)
		task.Leftovers = map[string][]string{c.command: c.named}
		if blamed, _ := judge.End(task, passing(300, c.files)); !slices.Equal(blamed, c.want) {
			t.Errorf("%s: %q are blamed, want %q", name, blamed, c.want)
		}
	}
}

func TestAnEditedJobIsBlamedAsLongAsItReadsTheFile(t *testing.T) {
	var judge Judge
	first := passing(1000, leaves(checkpoint))
	resumed := passing(300, reads(checkpoint))
	for trial := judge.Begin(taskAt(100), "copy", first); trial.NeedsRun(); {
		trial.Add(resumed)
	}
	judge.End(taskAt(100), first)
	for want, run := range []Run{passing(1000, tests(checkpoint)), resumed} {
		trial := judge.Begin(taskAt(100), "edited", run)
		if blamed, _ := judge.End(taskAt(100), run); trial != nil || len(blamed) != want {
			t.Errorf("%q are blamed, want %d", blamed, want)
		}
	}
}
