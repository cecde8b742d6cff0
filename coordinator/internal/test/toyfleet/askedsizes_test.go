package toyfleet

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

var shortMatrix = Matrix{Name: "a", Axes: "seq_len: [40, 64]"}

func toyQuestion(length, batch int) answer.Question {
	return answer.Question{
		Subject: answer.Subject{Workload: Workload}, SeqLen: length, Batch: batch, Kind: proto.QuotaAllocator,
	}
}

func withEnv(q answer.Question, name, value string) answer.Question {
	q.Env = map[string]string{name: value}
	return q
}

func withParam(q answer.Question, name, value string) answer.Question {
	q.Params = map[string]string{name: value}
	return q
}

// listOtherSettings returns a question with each kind of setting that no matrix has.
func listOtherSettings(q answer.Question) []answer.Question {
	return []answer.Question{
		withEnv(q, allocator.EnvConf, "expandable_segments:True"),
		withEnv(q, "MODE", "eval"),
		withParam(q, "depth", "3"),
	}
}

func (r *Rig) submitQuestion(q answer.Question) (coordinator.SubmitReply, error) {
	return r.Leader.Submit(r.T.Context(), coordinator.SubmitRequest{Question: &q})
}

// measure returns the answer to a question once the fleet has measured it.
func (r *Rig) measure(q answer.Question) answer.Recommendation {
	r.T.Helper()
	_, err := r.submitQuestion(q)
	r.Must(err)
	r.Settle()

	a, err := r.FullAdviser().Recommend(q)
	r.Must(err)
	return a
}

func (r *Rig) wantTested(q answer.Question) {
	r.T.Helper()
	a, err := r.FullAdviser().Recommend(q)
	if err != nil || !a.Trusted || a.Basis != answer.BasisBoundary {
		r.T.Fatalf("%+v gets a %s with the reasons %q, and the error %v", q, a.Basis, a.Messages(), err)
	}
}

// findWayOn returns the command with which the fleet advises measuring a question, or "".
func (r *Rig) findWayOn(q answer.Question) string {
	q.Advise = true
	a, err := r.FullAdviser().Answer(answer.Job{Question: q})
	if err != nil {
		_, command, _ := strings.Cut(err.Error(), "measure it, run: ")
		return command
	}
	if a.Advice.Measure == nil {
		return ""
	}
	return a.Advice.Measure.Command
}

func TestWhatWasAskedIsMeasuredOnceAndNoOtherAnswerLosesItsTrust(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver, NextDriver)
	r.SweepToy(shortMatrix)
	r.AfterCommand = func(registry.Command, registry.View) {
		r.WantTrusted(fmt.Sprint("at raft index ", r.Replica.Index), LengthsBetween(41, 63, 11))
	}

	beyond := []answer.Question{toyQuestion(90, 1), toyQuestion(20, 1), toyQuestion(50, 3)}
	for _, q := range append(beyond, listOtherSettings(toyQuestion(50, 1))...) {
		if way := r.findWayOn(q); !strings.HasSuffix(way, " --measure") {
			t.Errorf("%+v has the way on %q", q, way)
		}
		if reply, err := r.submitQuestion(q); err != nil || len(reply.Sweeps) != 2 {
			t.Fatalf("%+v starts the sweeps %q, want one for each driver: %v", q, reply.Sweeps, err)
		}
		r.measure(q)
		r.wantTested(q)

		before := r.Replica.Index
		reply, err := r.submitQuestion(q)
		if err != nil || reply.Settled != 2 || r.Replica.Index != before || r.findWayOn(q) != "" {
			t.Errorf("%+v is measured or advised again: %+v, %v", q, reply, err)
		}
	}
	r.WantBehind("")
}

func TestAMeasuredSizeTakesTheParametersThatItsQuestionLeavesOut(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 40, params: {depth: [1, 2], width: [8]}", Search: "checks: 0"})

	a := r.measure(withParam(toyQuestion(50, 1), "depth", "3"))
	if got := proto.EnvString(a.Params); got != "depth=3 width=8" {
		t.Errorf("the cell has %s", got)
	}

	withWidth := withParam(toyQuestion(50, 1), "width", "9")
	if _, err := r.submitQuestion(withWidth); !answer.IsRefusal(err, answer.Ambiguous) {
		t.Errorf("a question that names none of two depths gives %v", err)
	}
}

func TestWhatNoMatrixCouldHaveIsNeitherMeasuredNorAdvised(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 40", Search: "checks: 0"})
	q := toyQuestion(40, 1)
	otherDriver := q
	otherDriver.Driver = "999.1"
	otherGPU := q
	otherGPU.GPU = "Tesla T4"

	for words, q := range map[string]answer.Question{
		"LD_PRELOAD":   withEnv(q, "LD_PRELOAD", "x.so"),
		"credential":   withEnv(q, "HF_TOKEN", "hf_0123456789abcdefghij"),
		"job_version":  withParam(q, proto.ParamJobVersion, "x"),
		"driver 999.1": otherDriver,
		"Tesla T4":     otherGPU,
	} {
		before := r.Replica.Index
		_, err := r.submitQuestion(q)
		if err == nil || !strings.Contains(err.Error(), words) || r.Replica.Index != before {
			t.Errorf("%+v gives %v, want a refusal with %q", q, err, words)
		}
		if way := r.findWayOn(q); way != "" {
			t.Errorf("%+v is advised: %s", q, way)
		}
	}
}

func TestNoRunIsAdvisedThatIsUnderWayOrCannotFit(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(shortMatrix)
	r.SubmitToy(Matrix{Name: "b", Axes: "seq_len: [64, 96]"})

	for _, q := range []answer.Question{toyQuestion(80, 1), toyQuestion(90_000, 1), toyQuestion(50, 1)} {
		if way := r.findWayOn(q); way != "" {
			t.Errorf("length %d is advised: %s", q.SeqLen, way)
		}
	}
}

func TestAnUntestedHintSaysHowToMeasureIt(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [200, 300], batch: [4, 8]"})
	q := toyQuestion(277, 4)
	q.Advise = true

	a, err := r.FullAdviser().Answer(answer.Job{Question: q})
	r.Must(err)
	hint := a.Advice.Remedies[0]
	if !strings.Contains(hint.Flags, "expandable_segments") || !strings.Contains(hint.MeasureCommand, hint.Flags) {
		t.Fatalf("the remedies are %+v", a.Advice.Remedies)
	}

	r.measure(withEnv(q, allocator.EnvConf, "expandable_segments:True"))
	a, err = r.FullAdviser().Answer(answer.Job{Question: q})
	r.Must(err)
	if tested := a.Advice.Remedies[0]; tested.Flags != hint.Flags || tested.MeasureCommand != "" {
		t.Errorf("once it is measured, the remedies are %+v", a.Advice.Remedies)
	}
}

func TestAMeasuredSizeKeepsTheDoubtAboutAnUnusedAxis(t *testing.T) {
	t.Parallel()
	r := padWithDigests(NewToyRig(t, sim.Driver), toOneLength)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: [1, 4]", Search: "checks: 0"})

	for _, q := range append(listOtherSettings(toyQuestion(40, 1)), toyQuestion(40, 1)) {
		if a := r.measure(q); a.Trusted || !a.HasReason(warning.UnusedSize) {
			t.Errorf("%+v has the reasons %q", q, a.Messages())
		}
	}
	if way := r.findWayOn(toyQuestion(44, 1)); way != "" {
		t.Errorf("a run cannot end that doubt, but is advised: %s", way)
	}

	// A size that allocates otherwise does not show that the swept ones were used.
	r.Toy.Shape = nil
	if a := r.measure(toyQuestion(16, 1)); !a.HasReason(warning.UnusedSize) {
		t.Errorf("a short length has the reasons %q", a.Messages())
	}
}

func TestAMeasuredSizeIsNotSweptAlone(t *testing.T) {
	t.Parallel()
	r := padWithDigests(NewToyRig(t, sim.Driver), toOneLength)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 48, batch: [1, 4]", Search: "checks: 0"})

	if a := r.measure(toyQuestion(200, 1)); !a.HasReason(warning.UnusedSize) {
		t.Errorf("a length that changes nothing has the reasons %q", a.Messages())
	}
	r.wantTested(toyQuestion(48, 1))
}

func TestAMeasuredSizeKeepsTheMarginForNoise(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.Toy.Noise = func() proto.Bytes { return proto.Bytes(r.Random.IntN(31)) * MostNoise / 30 }
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [40, 52, 64]", Search: "checks: 0"})
	r.Toy.Noise = nil // the few runs of a size may well agree

	for _, q := range listOtherSettings(toyQuestion(70, 1)) {
		a := r.measure(q)
		if sizing.Margins(a.Margins).Total(sizing.OtherRuns) < MostNoise/2 || !a.HasReason(warning.Noisy) {
			t.Errorf("%+v has the margins %s", q, a.DescribeMargins())
		}
	}
}

func TestMeasuredSizesFollowTheirMatrix(t *testing.T) {
	t.Parallel()
	asked := append(listOtherSettings(toyQuestion(50, 1)), toyQuestion(90, 1))
	for name, more := range map[string]string{"a policy": WithPolicy, "an operator": ""} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := NewToyRig(t, sim.Driver)
			r.SweepToy(Matrix{Name: "a", Axes: shortMatrix.Axes, Search: "checks: 0", More: more})
			for _, q := range asked {
				r.measure(q)
			}

			for _, change := range []func(*GPU){func(g *GPU) { g.Driver = NextDriver }, WithNewTorch} {
				r.ChangeAll(change)
				if more == "" {
					r.Night()
				}
				r.RestLong()
				for _, q := range asked {
					r.wantTested(q)
				}
			}

			runs := len(r.Toy.Runs)
			r.Elect()
			r.RestLong()
			if len(r.Toy.Runs) != runs {
				t.Errorf("a new leader makes %d more runs", len(r.Toy.Runs)-runs)
			}
		})
	}
}

func TestMeasuredSizesAreMeasuredAgainAfterTheJobHasGrown(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(Matrix{Name: "a", Axes: shortMatrix.Axes, Search: "checks: 0"})
	q := withParam(toyQuestion(50, 1), "depth", "3")
	before := r.measure(q)

	r.Toy.Weights += proto.GiB
	r.measure(toyQuestion(30, 1))
	if r.CountIncreases() == 0 {
		t.Fatal("the anchor has not shown the growth")
	}

	r.Night()
	r.wantTested(q)
	if after := r.measure(q); after.Boundary < before.Boundary+proto.GiB/2 {
		t.Errorf("the boundary went from %s to %s", before.Boundary, after.Boundary)
	}
}

func TestMeasuredSizesStayUntilTheLastMatrixOfTheirWorkloadIsRemoved(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	first := r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 40", Search: "checks: 0"})
	second := r.SweepToy(Matrix{Name: "b", Axes: "seq_len: 48", Search: "checks: 0"})
	q := withParam(toyQuestion(50, 1), "depth", "3")
	r.measure(q)

	r.RemoveSweep(first)
	r.wantTested(q)

	r.RemoveSweep(second)
	if left := r.Replica.View().SweepList(); len(left) > 0 {
		t.Errorf("these sweeps are left: %+v", left)
	}
}

func TestAMeasuredSizeThatHasCrashedIsTriedAgain(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	r.SweepToy(shortMatrix)
	q := toyQuestion(90, 1)

	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Cell.SeqLen == q.SeqLen {
			Crash(task, result)
		}
	}
	_, err := r.submitQuestion(q)
	r.Must(err)
	r.Settle()
	r.WantTrusted("after a crash beyond the sweep", LengthsBetween(40, 64, 6))
	if way := r.findWayOn(q); way != "" {
		t.Errorf("the run that has crashed is advised: %s", way)
	}

	r.Toy.Spoil = nil
	r.measure(q)
	r.wantTested(q)
}

func TestAnyValueOfAnUpperLimitIsMeasuredExactly(t *testing.T) {
	t.Parallel()
	r := newWritingRig(t, 1000)
	sweepLimit(r, "a", "seq_len: [32, 48], params: {new_tokens: [48]}")
	swept := wantLimit(r, "new_tokens=30", 48)

	for _, tokens := range []int{30, 100} {
		q := withParam(toyQuestion(44, 1), "new_tokens", fmt.Sprint(tokens))
		if a := r.measure(q); tokensOf(a.SweptParams()) != tokens {
			t.Errorf("%d tokens get the answer for %v", tokens, a.SweptParams())
		}
		r.wantTested(q)
	}

	// Neither takes the place of the swept value at other sizes, or for a question that names none.
	if after := wantLimit(r, "new_tokens=30", 48); after.Quota != swept.Quota {
		t.Errorf("the quota at another size went from %s to %s", swept.Quota, after.Quota)
	}
	if a := r.measure(toyQuestion(44, 1)); tokensOf(a.Params) != 48 {
		t.Errorf("a question that names no value is measured with %v", a.Params)
	}
}

// newWatchedToyRig has a job whose agent watches its files.
func newWatchedToyRig(t *testing.T, more string) *Rig {
	r := NewToyRig(t, sim.Driver)
	r.Install(SmallScript)
	r.SweepToy(Matrix{Name: "a", Axes: shortMatrix.Axes, More: more})
	r.RestLong()
	return r
}

func TestATrustedSizeOfAWatchedJobRunsOldSizesOnlyIfItNeedsMore(t *testing.T) {
	t.Parallel()
	r := newWatchedToyRig(t, "")
	listLengths := func(q answer.Question) []int {
		r.Toy.Runs = nil
		r.measure(q)
		r.RestLong()
		return lists.Distinct(r.Toy.Runs, func(run *Run) int { return run.Cell.SeqLen })
	}

	if ran := listLengths(toyQuestion(51, 1)); !slices.Equal(ran, []int{51}) {
		t.Errorf("the lengths %v ran for a trusted size", ran)
	}

	r.Toy.Weights += proto.GiB
	if ran := listLengths(toyQuestion(53, 1)); !slices.Contains(ran, 64) {
		t.Errorf("only the lengths %v ran after the job had grown", ran)
	}
	r.Survey("after the job has grown", LengthsBetween(40, 64, 3))
}

func TestMeasuredSizesFollowAChangedJob(t *testing.T) {
	t.Parallel()
	r := newWatchedToyRig(t, WithPolicy)
	asked := []answer.Question{toyQuestion(90, 1), withParam(toyQuestion(50, 1), "depth", "3")}
	for _, q := range asked {
		r.measure(q)
	}

	for _, more := range []proto.Bytes{0, proto.GiB} { // the first edit changes only a comment
		r.Toy.Weights += more
		r.Install(fmt.Sprint(SmallScript, "#", more))
		r.RestLong()
		for _, q := range asked {
			r.wantTested(q)
			if a := r.measure(q); a.Boundary < r.Toy.Weights {
				t.Errorf("%+v has the boundary %s", q, a.Boundary)
			}
		}
		r.wantFinding()
	}
}

func TestASizeThatAMatrixSharesDoesNotMarkItsJobAsChanged(t *testing.T) {
	t.Parallel()
	r := newWatchedToyRig(t, "")
	r.AfterCommand = func(registry.Command, registry.View) { r.wantTested(toyQuestion(40, 1)) }
	wantTrusted := func() { r.WantTrusted("while both wait", LengthsBetween(41, 63, 11)) }

	r.SubmitToy(Matrix{Name: "before", Axes: "seq_len: 70", Search: "checks: 0"})
	for _, length := range []int{70, 80} {
		_, err := r.submitQuestion(toyQuestion(length, 1))
		r.Must(err)
	}
	wantTrusted()

	r.SubmitToy(Matrix{Name: "after", Axes: "seq_len: 80", Search: "checks: 0"})
	wantTrusted()
	r.Settle()
	r.wantTested(toyQuestion(70, 1))
	r.wantTested(toyQuestion(80, 1))
}

// The job pads to 32, 48, 80 or 128, so it jumps just after the matrix's last length.
func TestAMeasuredSizeBeyondTheMatrixVouchesForNoOther(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ swept, measured int }{{48, 79}, {48, 60}, {80, 100}, {32, 41}} {
		r := NewJumpRig(t, Jump{Kind: HasBuckets, At: 16})
		axes := fmt.Sprintf("seq_len: [%d, %d], batch: [2, 4]", c.swept-14, c.swept)
		r.SweepToy(Matrix{Name: "a", Axes: axes, Search: Uncertified})
		r.measure(toyQuestion(c.measured, 4))
		r.wantTested(toyQuestion(c.measured, 4))

		if a, err := r.FullAdviser().Recommend(toyQuestion(c.swept+1, 2)); err == nil && a.Trusted {
			t.Errorf("%+v: the next length is trusted with %s", c, a.Quota)
		}
	}
}
