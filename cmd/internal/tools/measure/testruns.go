package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
)

// A job gets no cap if made-up values may steer what its own code does on the card: flow.py in package virtualgpu has
// the rule. What libraries do with them is tested instead. The job is repeated with other values and without its early
// exits, and the cap stands if no run holds more or allocates other sizes than the first.

// A test run may take so many times as long as the first run, and a minute more.
const testTimeFactor = 10

// testResult is what the test runs showed.
type testResult struct {
	runs int
	// lines are those that the runs have tested, at this size of the job or at another.
	lines []string
	// doubts say why the job gets no cap; it gets one without any.
	doubts []string
	// vouched has the lines that the user has vouched for and that removed a doubt, and needless the other ones.
	vouched, needless []string
	// toVouch has the lines that would remove the remaining doubts.
	toVouch []string
	// isInterrupted says that the only doubt is a signal that ended the runs.
	isInterrupted bool
	// boundaries has each process's highest in the runs that allocated differently.
	boundaries map[processKey]proto.Bytes
	// profiles has what held the memory in those runs.
	profiles map[processKey]memprofile.Profile
}

// testRun is one further run of the job.
type testRun struct {
	virtualgpu.Test
	run
	usage usage
	// failure says why it did not pass; empty if it did.
	failure string
}

// tester runs the tests of one dry run.
type tester struct {
	job       Job
	first     run
	reference usage
	// highest is the boundary of the run that the doubt is about.
	highest proto.Bytes
	// planned counts the runs that have been made or are to come.
	planned int
	// caught is an error that the job caught in every run so far.
	caught string
	testResult
}

// testValues runs the tests that a dry run needs, unless it cannot get a cap anyway.
// An error or a signal leaves a doubt. earlier is what they have shown at another size of the job, if anything.
func (j Job) testValues(ctx context.Context, first run, earlier testResult) testResult {
	outcome, _ := j.judge(first)
	hasEndedWell := outcome == Passed || (outcome == Failed && first.Stopped())
	if j.DryRun == nil || !hasEndedWell {
		return testResult{}
	}
	t := tester{job: j, first: first, caught: first.findCaughtAfterRead()}
	t.noteVouched(first)
	tests := first.planTests()
	var leftOut []string
	if len(tests) > 0 {
		leftOut = tests[0].LeftOut
	}
	t.checkSteering(first, nil, leftOut)
	switch {
	case first.findLast(unsafeGuesses...) != "":
		t.toVouch = nil // that would not win the cap back
		if len(tests) > 0 {
			t.addDoubt(t.describeUntested() + ", since another guess already rules out a cap")
		}
	case len(t.doubts) == 0 && earlier.coversRun(first):
		t.lines = earlier.lines
	case len(tests) > 0 && len(t.doubts) == 0:
		t.lines = first.listTestedLines()
		err := t.runTests(ctx, tests)
		if err != nil {
			t.isInterrupted = errors.Is(err, errInterrupted)
			t.addDoubt(fmt.Sprintf("%s (%v)", t.describeUntested(), err))
		}
	}
	return t.testResult
}

func (t *tester) describeUntested() string {
	return "the made-up values at " + t.first.findMadeUp() + " were not tested"
}

// noteVouched keeps the vouched lines that a run has relied on.
func (t *tester) noteVouched(r run) {
	reliedOn := r.list(virtualgpu.ReliedOn)
	var needless []string
	for i, line := range t.job.DryRun.Vouched {
		switch {
		case slices.Contains(t.vouched, line):
		case slices.Contains(reliedOn, strconv.Itoa(i)):
			t.vouched = append(t.vouched, line)
		default:
			needless = append(needless, line)
		}
	}
	t.needless = needless
}

// checkSteering takes over what a run found in the job's source, unless there is a doubt already.
func (t *tester) checkSteering(r run, earlierExits, leftOut []string) {
	if len(t.doubts) == 0 {
		t.doubts = r.describeSteering(earlierExits, leftOut)
		t.toVouch = r.listToVouch()
	}
}

// unsafeGuesses are the kinds of guess that leave an estimate and no cap.
var unsafeGuesses = []virtualgpu.Kind{virtualgpu.Value, virtualgpu.Workspace, virtualgpu.Unsupported}

func (f dryRunFindings) findMadeUp() string { return cmp.Or(f.findRead(), f.findLast(virtualgpu.Most)) }

// runTests makes as many runs at once as fit, and no more after one has ruled out a cap.
func (t *tester) runTests(ctx context.Context, tests []*testRun) (err error) {
	if t.first.Interrupted && t.first.Code == 128+int(syscall.SIGTERM) { // a scheduler does not wait for further runs
		return errInterrupted
	}
	t.boundaries = map[processKey]proto.Bytes{}
	t.profiles = map[processKey]memprofile.Profile{}
	slots := t.countSlots()
	t.announce(len(tests), slots)
	t.reference, err = t.findReference(ctx)
	if err != nil {
		return err
	}
	for len(tests) > 0 && len(t.doubts) == 0 {
		batch := tests[:min(slots, len(tests))]
		err = t.runSideBySide(ctx, batch)
		if err != nil {
			return err
		}
		for _, r := range batch {
			t.compare(ctx, r)
		}
		if ctx.Err() != nil { // the replays were cut short, and gave only upper bounds
			clear(t.boundaries)
			clear(t.profiles)
			return errInterrupted
		}
		milder := t.checkEnds(batch)
		t.planned += len(milder)
		tests = slices.Concat(tests[len(batch):], milder)
	}
	if t.caught != "" {
		t.addDoubt(t.caught + ", and no test run got by without an error")
	}
	return nil
}

// announce says how many runs will follow, and how long they should take.
func (t *tester) announce(tests, slots int) {
	t.planned = tests
	rounds := (tests + slots - 1) / slots
	if t.first.filledCompileCache() {
		t.planned++
		rounds++
	}
	length := time.Duration(math.Ceil(float64(rounds)*t.first.Seconds)) * time.Second
	const mostNamed = 3
	lines := lists.JoinFirst(lists.Distinct(t.first.list(virtualgpu.ToTest), shortenPath), mostNamed)
	t.job.reportProgress(fmt.Sprintf("%s may act on made-up values, so a cap needs %s with others, "+
		"which take about %s (Ctrl-C skips that, and gives an estimate)",
		cmp.Or(lines, t.first.findMadeUp()), lists.Counted(t.planned, "test run"), length))
	if len(t.job.DryRun.Vouched) > 0 {
		t.job.reportProgress("the lines that you have vouched for do not spare these runs")
	}
}

// checkEnds looks at how runs have ended, and returns those to repeat with milder values.
func (t *tester) checkEnds(batch []*testRun) (milder []*testRun) {
	for _, r := range batch {
		t.noteVouched(r.run)
		switch {
		case r.failure == "":
			t.checkSteering(r.run, r.LeftOut, r.list(virtualgpu.LeftOut))
			if r.findCaughtAfterRead() == "" {
				t.caught = ""
			}
		case !r.Mild && !r.TimedOut:
			milder = append(milder, &testRun{Test: virtualgpu.Test{Values: r.Values, Mild: true, LeftOut: r.LeftOut}})
		case r.Values != virtualgpu.Empty || len(r.LeftOut) > 0: // a job need not survive masks that select nothing
			t.addDoubt(fmt.Sprintf("%s, the job %s, so the made-up values at %s could not be tested",
				r.describe(), r.failure, t.first.findMadeUp()))
		}
	}
	return milder
}

func (r run) filledCompileCache() bool {
	return slices.ContainsFunc(r.reports, func(r recorder.Report) bool {
		return r.ColdCompile != nil && *r.ColdCompile
	})
}

// findReference returns what the tests are compared with. A run that fills torch.compile's cache allocates
// differently from all later ones, so it is repeated first.
func (t *tester) findReference(ctx context.Context) (usage, error) {
	if !t.first.filledCompileCache() {
		return readUsage(t.first)
	}
	warm := &testRun{Test: virtualgpu.Test{Values: virtualgpu.Usual}}
	err := t.runSideBySide(ctx, []*testRun{warm})
	if err == nil && warm.failure != "" {
		err = errors.New("run again, the job " + warm.failure)
	}
	return warm.usage, err
}

func (t *tester) runSideBySide(ctx context.Context, tests []*testRun) error {
	errs := make([]error, len(tests))
	var running sync.WaitGroup
	for i, r := range tests {
		if ctx.Err() == nil {
			t.runs++
			t.job.reportProgress(fmt.Sprintf("test run %d of %d, %s", t.runs, t.planned, r.describe()))
		}
		running.Go(func() { errs[i] = t.runOne(ctx, r) })
	}
	running.Wait()
	return cmp.Or(errs...)
}

var availableMemory = regexp.MustCompile(`MemAvailable:\s*(\d+) kB`)

// countSlots returns how many runs can go side by side: one if they would share ports, files or their input.
func (t *tester) countSlots() int {
	text, _ := os.ReadFile("/proc/meminfo") // without it, nothing is known to be free
	found := availableMemory.FindSubmatch(text)
	if !t.first.isolated || found == nil || isRegularInput(t.job.Stdin) {
		return 1
	}
	kib, _ := strconv.ParseInt(string(found[1]), 10, 64) // it is digits
	free := kib << 10
	text, _ = os.ReadFile("/sys/fs/cgroup/memory.max") // without it, there is no limit
	if limit, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64); err == nil {
		free = min(free, limit)
	}
	processes := max(1, len(t.first.reports))
	return max(1, min(runtime.GOMAXPROCS(0), int(free/max(1, 2*t.first.hostMemory)))/processes)
}

func isRegularInput(in io.Reader) bool {
	file, ok := in.(*os.File)
	if !ok {
		_, seeks := in.(io.Seeker)
		return seeks
	}
	info, err := file.Stat()
	return err == nil && info.Mode().IsRegular()
}

func (t *tester) runOne(ctx context.Context, r *testRun) (err error) {
	j, took := t.job, time.Duration(t.first.Seconds*float64(time.Second))
	if j.test, j.Limit = &r.Test, 0; t.first.Stopped() {
		j.Limit = 2 * took // it must get as far as the first run did
	}
	r.run, err = j.watchAgain(ctx, recorder.Order{Stacks: true}, testTimeFactor*took+time.Minute)
	defer os.RemoveAll(r.folder)
	if err != nil {
		return err
	}
	switch outcome, text := j.judge(r.run); {
	case outcome == Failed && r.TimedOut:
		r.failure = fmt.Sprintf("had not ended after %.0f s", r.Seconds)
	case outcome != Passed:
		r.failure = "failed (" + shorten(cmp.Or(text, string(outcome))) + ")"
	case r.findMadeUp() == "":
		r.failure = "skipped its work"
	}
	r.usage, err = readUsage(r.run)
	if err != nil && r.TimedOut { // it was stopped while it wrote its recording
		return fmt.Errorf("%s, the job had not ended after %.0f s", r.describe(), r.Seconds)
	}
	return err
}

// compare notes where a run parts from the reference.
func (t *tester) compare(ctx context.Context, r *testRun) {
	if t.first.Stopped() {
		r.usage.cutTo(t.reference)
	}
	var highest proto.Bytes
	for key, boundary := range r.usage.findBoundaries(t.reference, func() bool { return ctx.Err() != nil }) {
		if highest = max(highest, boundary); boundary > t.boundaries[key] {
			t.boundaries[key], t.profiles[key] = boundary, memprofile.Top(r.usage[key])
		}
	}
	// Masks that select less are expected to allocate smaller sizes.
	difference := r.usage.describeDifference(t.reference, r.Values != virtualgpu.Empty)
	if difference != "" && (len(t.doubts) == 0 || highest > t.highest) {
		doubt := fmt.Sprintf("%s reads made-up values, and %s, %s", t.first.findMadeUp(), r.describe(), difference)
		t.doubts = []string{doubt}
		t.highest = highest
	}
	// A run may meet what the first one did not.
	for _, g := range r.guesses {
		if slices.Contains(unsafeGuesses, g.Kind) {
			t.addDoubt(fmt.Sprintf("%s, the virtual GPU has to guess at %s", r.describe(), shortenPath(g.What)))
		}
	}
	r.usage = nil
}

// addDoubt keeps the first reason against a cap.
func (t *tester) addDoubt(doubt string) {
	if len(t.doubts) == 0 {
		t.doubts = []string{doubt}
	}
}

func (r *testRun) describe() string {
	switch {
	case r.Values == virtualgpu.Usual:
		return "with torch.compile's cache filled"
	case r.Values == virtualgpu.Empty && r.Mild:
		return "with masks that select one element"
	case r.Values == virtualgpu.Empty:
		return "with masks that select nothing"
	case r.Mild:
		return fmt.Sprintf("with %s values between 0 and 1", r.Values)
	}
	return fmt.Sprintf("with %s values", r.Values)
}
