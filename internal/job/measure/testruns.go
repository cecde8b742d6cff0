package measure

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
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
	"github.com/oomfleet/oomfleet/internal/job/memprofile"
	"github.com/oomfleet/oomfleet/internal/job/virtualgpu"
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
	// doubt says why the job gets no cap; it gets one without any.
	doubt string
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
	testResult
}

// testValues runs the tests that a dry run needs. An error or a signal leaves a doubt.
func (j Job) testValues(ctx context.Context, first run) testResult {
	tests := first.planTests()
	if outcome, _ := j.judge(first); outcome != Passed && (outcome != Failed || !first.Stopped()) {
		return testResult{}
	}
	if len(tests) == 0 {
		return testResult{doubt: first.describeSteering(nil, nil)}
	}
	if first.findLast(unsafeGuesses...) != "" { // no test could win the cap back
		return testResult{doubt: "the made-up values at " + first.findMadeUp() + " were not tested, since another guess already rules out a cap"}
	}
	t := tester{job: j, first: first, testResult: testResult{boundaries: map[processKey]proto.Bytes{}, profiles: map[processKey]memprofile.Profile{}}}
	if err := t.runRounds(ctx, tests); err != nil {
		t.addDoubt(fmt.Sprintf("the made-up values at %s were not tested (%v)", first.findMadeUp(), err))
	}
	return t.testResult
}

// describeSteering says where made-up values may steer the job's use of the card; "" if nowhere.
// An early exit, of this run or an earlier one, is harmless if it was left out.
func (f dryRunFindings) describeSteering(earlier, leftOut []string) string {
	if lines := f.list(virtualgpu.Steers); len(lines) > 0 {
		return shortenPath(lines[0]) + " may use the GPU in a way that depends on made-up values"
	}
	for _, line := range append(f.list(virtualgpu.EarlyExit), earlier...) {
		if !slices.Contains(leftOut, line) {
			return shortenPath(line) + " may end the work early, depending on made-up values"
		}
	}
	if len(f.list(virtualgpu.Following)) > len(f.list(virtualgpu.Followed)) {
		return "the made-up values at " + cmp.Or(f.findMadeUp(), "a line that prints them") + " could not be followed through the job's source"
	}
	return ""
}

// unsafeGuesses are the kinds of guess that leave an estimate and no cap.
var unsafeGuesses = []virtualgpu.Kind{virtualgpu.Value, virtualgpu.Workspace, virtualgpu.Unsupported}

// planTests returns the runs with other values. Numbers that are read one by one have no winners to mix.
func (f dryRunFindings) planTests() (tests []*testRun) {
	add := func(values virtualgpu.Values, after ...virtualgpu.Kind) {
		if f.findLast(after...) != "" {
			tests = append(tests, &testRun{Test: virtualgpu.Test{Values: values, LeftOut: f.list(virtualgpu.EarlyExit)}})
		}
	}
	add(virtualgpu.Small, virtualgpu.Number, virtualgpu.Array)
	add(virtualgpu.Large, virtualgpu.Number, virtualgpu.Array)
	add(virtualgpu.Mixed, virtualgpu.Array)
	add(virtualgpu.Empty, virtualgpu.Most)
	return tests
}

func (f dryRunFindings) findMadeUp() string { return cmp.Or(f.findRead(), f.findLast(virtualgpu.Most)) }

func (t *tester) runRounds(ctx context.Context, tests []*testRun) (err error) {
	if t.first.Interrupted && t.first.Code == 128+int(syscall.SIGTERM) { // a scheduler does not wait for further runs
		return errInterrupted
	}
	t.job.reportProgress(t.first.findMadeUp() + " uses made-up values, so the job runs again with others (Ctrl-C skips that, and gives an estimate)")
	if t.reference, err = t.findReference(ctx); err != nil {
		return err
	}
	steering := t.first.describeSteering(nil, t.first.list(virtualgpu.EarlyExit))
	for len(tests) > 0 { // even without a cap, they make the estimate better
		if err := t.runSideBySide(ctx, tests); err != nil {
			return err
		}
		var milder []*testRun
		for _, r := range tests {
			t.compare(ctx, r)
			switch {
			case r.failure == "":
				steering = cmp.Or(steering, r.describeSteering(r.LeftOut, r.list(virtualgpu.LeftOut)))
			case !r.Mild && !r.TimedOut && steering == "":
				milder = append(milder, &testRun{Test: virtualgpu.Test{Values: r.Values, Mild: true, LeftOut: r.LeftOut}})
			case r.Values != virtualgpu.Empty || len(r.LeftOut) > 0: // a job need not survive masks that select nothing
				t.addDoubt(fmt.Sprintf("%s, the job %s, so the made-up values at %s could not be tested", r.describe(), r.failure, t.first.findMadeUp()))
			}
		}
		tests = milder
	}
	if t.highest == 0 {
		t.doubt = cmp.Or(steering, t.doubt)
	}
	t.addDoubt(steering)
	return nil
}

// findReference returns what the tests are compared with. A run that fills torch.compile's cache allocates
// differently from all later ones, so it is repeated first.
func (t *tester) findReference(ctx context.Context) (usage, error) {
	if !slices.ContainsFunc(t.first.reports, func(r recorder.Report) bool { return r.ColdCompile != nil && *r.ColdCompile }) {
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
	errs, slots := make([]error, len(tests)), make(chan struct{}, t.countSlots())
	var running sync.WaitGroup
	for i, r := range tests {
		slots <- struct{}{}
		if ctx.Err() == nil {
			t.runs++
			t.job.reportProgress(fmt.Sprintf("test run %d, %s", t.runs, r.describe()))
		}
		running.Go(func() {
			errs[i] = t.runOne(ctx, r)
			<-slots
		})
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
	if difference != "" && (t.doubt == "" || highest > t.highest) {
		t.doubt, t.highest = fmt.Sprintf("%s reads made-up values, and %s, %s", t.first.findMadeUp(), r.describe(), difference), highest
	}
	// A run may meet what the first one did not.
	for _, g := range r.guesses {
		if slices.Contains(unsafeGuesses, g.Kind) {
			t.addDoubt(fmt.Sprintf("%s, the virtual GPU has to guess at %s", r.describe(), shortenPath(g.What)))
		}
	}
	r.usage = nil
}

func (t *tester) addDoubt(doubt string) { t.doubt = cmp.Or(t.doubt, doubt) }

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
