package child

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// newSharingAgent is one of several that have the same job in folders of their own.
func newSharingAgent(t *testing.T, script string, changes ...func(*Config)) forkJob {
	t.Helper()
	job := newForkScript(t, script, changes...)
	job.span, job.isShared = spanOfEnds(), true
	writeFiles(t, job.site, map[string]string{"torch-2.dist-info/RECORD": "torch/__init__.py,sha256=same,1\n"})
	return job
}

// compareEnd records an end, and returns what the other agents will hear of it.
func (job forkJob) compareEnd(length int) proto.ForkComparison {
	job.t.Helper()
	comparison := job.expect(length, "fresh").Evidence.Fork
	if comparison == nil {
		job.t.Fatalf("the recording of length %d has no comparison", length)
	}
	return *comparison
}

func (job forkJob) expectRuns(length int, said string, want int) {
	job.t.Helper()
	if runs := job.expect(length, said).Evidence.Runs; runs != want {
		job.t.Errorf("length %d takes %d runs, want %d", length, runs, want)
	}
}

func TestAgentsThatShareASweepEachCompareOneSize(t *testing.T) {
	t.Parallel()
	inBothPlaces(t, func(t *testing.T, place func(*Config)) {
		small, large := newSharingAgent(t, forkScript, place), newSharingAgent(t, forkScript, place)
		first := small.expect(20, "fresh")
		if first.Evidence.Runs != 2 || first.Repeat == nil || first.Repeat.Evidence.StderrTail != "forked" {
			t.Fatalf("an end must be repeated in a fork at once: %+v", first)
		}
		third := newSharingAgent(t, forkScript, place)
		if e := third.expect(50, "fresh").Evidence; e.Runs != 1 || e.Fork != nil {
			t.Errorf("nobody waits for a size in between: %+v", e)
		}
		for _, comparison := range []proto.ForkComparison{*first.Evidence.Fork, large.compareEnd(80)} {
			for _, job := range []forkJob{small, large, third} {
				job.HearComparison(comparison)
			}
		}
		small.expectRuns(70, "forked", 1)
		large.expectRuns(30, "forked", 1)
		third.expectRuns(30, "forked", 2) // it must see a fork of its own equal a fresh run
		third.expectRuns(70, "forked", 1)
		small.expectRuns(90, "fresh", 1)
	})
}

func TestAnAgentAdoptsOnlyAComparisonOfItsOwnJob(t *testing.T) {
	t.Parallel()
	const importsMore = forkScript + "if length == 80: import more"
	for name, c := range map[string]struct {
		script, others string
		change         func(other *forkJob)
	}{
		"another script":  {script: forkScript, others: forkScript + "# edited"},
		"other imports":   {script: importsMore, others: importsMore},
		"other variables": {forkScript, forkScript, func(other *forkJob) { other.env = map[string]string{"A": "1"} }},
		"another package": {forkScript, forkScript, func(other *forkJob) {
			writeFiles(t, other.site, map[string]string{"library-1.dist-info/RECORD": "library.py,sha256=other,1\n"})
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			job, other := newSharingAgent(t, c.script), newSharingAgent(t, c.others)
			for _, site := range []string{job.site, other.site} {
				writeFiles(t, site, map[string]string{"more.py": "", "more-1.dist-info/RECORD": "more.py,sha256=a,1\n"})
			}
			if c.change != nil {
				c.change(&other)
			}
			job.compareEnd(20)
			job.HearComparison(other.compareEnd(80))
			job.expectRuns(40, "forked", 3)
		})
	}
}

func TestAForkThatDiffersAtAnotherAgentsEndMakesTheJobRunFresh(t *testing.T) {
	t.Parallel()
	const script = forkScript + "if length == 80 and library.how() == 'forked': torch.hold(10)"
	const why = "a forked run at length 80 and batch 1 allocated differently"
	job, other := newSharingAgent(t, script), newSharingAgent(t, script)
	job.compareEnd(20)
	e := other.expect(80, "fresh").Evidence
	if e.FreshBecause != why || *e.Meters.PeakAllocated != 80*proto.MiB {
		t.Fatalf("the recording must be the fresh one, and say why the next are fresh too: %+v", e)
	}
	job.HearComparison(*e.Fork)
	if got := job.expect(40, "fresh").Evidence.FreshBecause; got != why {
		t.Error(got)
	}
}

func TestAnAgentThatHearsNothingRecordsTheOtherEnd(t *testing.T) {
	t.Parallel()
	job := newSharingAgent(t, forkScript)
	job.compareEnd(20)
	job.expectRuns(40, "forked", 3)
	job.expectRuns(60, "forked", 1)
}

func TestMeasuringAnAdoptedEndAgainShowsAChangeThatNoAgentSees(t *testing.T) {
	t.Parallel()
	const library = forkLibrary + "CLASSES = int(subprocess.check_output('ls classes | wc -l', shell=True))"
	const script = forkScript + "torch.hold(10 * library.CLASSES)"
	job, other := newSharingAgent(t, script), newSharingAgent(t, script)
	for _, agent := range []forkJob{job, other} {
		writeFiles(t, agent.site, map[string]string{"library.py": library})
		writeFiles(t, agent.folder, map[string]string{"classes/cat": ""})
	}
	job.compareEnd(20)
	job.HearComparison(other.compareEnd(80))
	job.expectRuns(40, "forked", 1)
	job.fence++
	if comparison := job.compareEnd(80); comparison.Job != "" {
		t.Errorf("an agent vouches for a fork that it has not made: %+v", comparison)
	}
	job.expectRuns(40, "forked", 1)

	writeFiles(t, job.folder, map[string]string{"classes/dog": ""})
	job.fence++
	job.compareEnd(80)
	e := job.expect(40, "forked").Evidence
	if *e.Meters.PeakAllocated != 60*proto.MiB || e.Runs != 3 {
		t.Errorf("after %d runs, the fork's tensors took %s", e.Runs, e.Meters.PeakAllocated.InMiB())
	}
}

func TestAnAgentWaitsForAComparisonUntilItComesOrTheTimeIsUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		heard := heardComparisons{arrived: make(chan struct{}, 1)}
		wanted := proto.ForkComparison{Group: "group", SeqLen: 80, Batch: 1, Job: "job"}
		began := time.Now()
		time.AfterFunc(time.Second, func() { heard.add(proto.ForkComparison{Group: "group", SeqLen: 20, Batch: 1}) })
		time.AfterFunc(2*time.Second, func() { heard.add(wanted) })
		got, isHeard := heard.await(t.Context(), wanted, began.Add(time.Minute))
		if !isHeard || got != wanted || time.Since(began) != 2*time.Second {
			t.Errorf("after %v, it has heard %+v", time.Since(began), got)
		}
		_, isHeard = heard.await(t.Context(), wanted, began.Add(time.Minute))
		if isHeard || time.Since(began) != time.Minute {
			t.Errorf("a second wait ends after %v, with a comparison: %t", time.Since(began), isHeard)
		}
	})
}
