package toyfleet

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// unsweptLength lies between the lengths of these tests' matrices.
const unsweptLength = 40

func tokensOf(params map[string]string) int {
	tokens, _ := proto.ParseUpperLimit(params["new_tokens"])
	return tokens
}

// newWritingRig returns a fleet whose job writes tokens up to its limit, but at most some number. Each takes 4 MiB.
func newWritingRig(t *testing.T, most int) *Rig {
	r := NewToyRig(t, sim.Driver)
	written := func(params map[string]string) int { return min(most, tokensOf(params)) }
	r.Toy.ForParams = func(params map[string]string) proto.Bytes { return proto.Bytes(written(params)) * 4 * proto.MiB }
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		if task.Kind != proto.TaskRecord {
			return
		}
		cell := task.Cell
		prompt := proto.StepInput{Name: "0.0", IsInteger: true, Shape: []int{cell.Batch, cell.SeqLen}}
		kind := proto.StepKind{Module: "Net", Count: 2, Inputs: []proto.StepInput{prompt}}
		if tokens := written(cell.Workload.Params); tokens > 1 {
			kind.Tokens = tokens
		}
		result.Evidence.Steps = &proto.Steps{Kinds: []proto.StepKind{kind}}
		result.Evidence.Allocations = fmt.Sprint(cell.SeqLen, cell.Batch, kind.Tokens)
		result.Evidence.Meters.Weights = new(r.Toy.Weights)
	}
	return r
}

func submitWithLimits(r *Rig, name, axes, limits string) coordinator.SubmitReply {
	r.T.Helper()
	const form = "apiVersion: oomfleet/v1\nname: %s\nworkload: {name: %q, upper_limits: [%s]}\naxes: {%s}"
	source := fmt.Sprintf(form, name, Workload, limits, axes)
	reply, err := r.Leader.Submit(r.T.Context(),
		coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
	r.Must(err)
	return reply
}

func sweepLimit(r *Rig, name, axes string) proto.MatrixID {
	r.T.Helper()
	reply := submitWithLimits(r, name, axes, "new_tokens")
	r.Settle()
	return reply.Matrix.ID
}

func paramsOf(pairs string) map[string]string {
	params := map[string]string{}
	for pair := range strings.FieldsSeq(pairs) {
		name, value, _ := strings.Cut(pair, "=")
		params[name] = value
	}
	return params
}

func askForParams(r *Rig, length int, pairs string) (answer.Recommendation, error) {
	q := QuestionAbout(length)
	q.Workload = Workload
	q.Params = paramsOf(pairs)
	return r.FullAdviser().Recommend(q)
}

func findFormulas(r *Rig, pairs string, env map[string]string) *formulalookup.Found {
	r.T.Helper()
	request := formulalookup.Request{Workload: Workload, Params: paramsOf(pairs),
		Origin: proto.OriginSimulated, Env: env}
	request.Targets = []string{proto.TargetCap}
	found, err := formulalookup.Find(r.FullAdviser(), request, nil)
	r.Must(err)
	return found
}

// wantLimit expects that the quota and the formula for some parameters come from a swept number of tokens. They must
// have a doubt with some code, or be trusted if there is none.
func wantLimit(r *Rig, pairs string, swept int, doubts ...warning.Code) answer.Recommendation {
	r.T.Helper()
	a, err := askForParams(r, unsweptLength, pairs)
	r.Must(err)
	found := findFormulas(r, pairs, map[string]string{})
	piece, hasPiece := PieceAt(found.Coefficients, ofLength(unsweptLength))
	if !hasPiece || found.RequireOne(proto.TargetCap) != nil {
		r.T.Fatalf("%q has no formula: %v", pairs, found.RequireOne(proto.TargetCap))
	}

	if tokensOf(a.SweptParams()) != swept || tokensOf(piece.Group.Workload.Params) != swept {
		r.T.Errorf("%q gets the quota of %v and the formula of %v", pairs, a.SweptParams(), piece.Group.Workload.Params)
	}
	for _, list := range []warning.List{a.WarningList(), formulaset.Warnings(piece)} {
		if list.Trusted() != (len(doubts) == 0) || list.Has(doubts...) != (len(doubts) > 0) {
			r.T.Errorf("%q has the warnings %q, want the doubts %v", pairs, list.Messages(), doubts)
		}
	}
	return a
}

func TestASmallerValueOfAnUpperLimitGetsTheNextLargerAnswer(t *testing.T) {
	t.Parallel()
	const axes = "seq_len: [32, 48], params: {new_tokens: [12, 48]}"
	r := newWritingRig(t, 1000)
	submitWithLimits(r, "a", axes, "")
	r.Settle()
	without := wantLimit(r, "new_tokens=48", 48)

	wantStanding(r, sweepLimit(r, "a", axes), "are trusted")
	largest := wantLimit(r, "", 48)
	wantMarginForSteps(t, largest, without.Quota)
	for asked, swept := range map[int]int{1: 12, 6: 12, 12: 12, 13: 48, 30: 48, 48: 48} {
		a := wantLimit(r, fmt.Sprint("new_tokens=", asked), swept)
		if tokensOf(a.Params) != asked || a.UpperLimits["new_tokens"] != swept ||
			(a.Quota == largest.Quota) != (swept == 48) {
			t.Errorf("%d tokens get %s for %v, with the limits %v", asked, a.Quota, a.Params, a.UpperLimits)
		}
	}
	for _, value := range []string{"49", "0", "-1", "many"} {
		if _, err := askForParams(r, unsweptLength, "new_tokens="+value); !answer.IsRefusal(err, answer.NotCovered) {
			t.Errorf("%s tokens get the error %v", value, err)
		}
	}

	listed := lists.Distinct(findFormulas(r, "", nil).Coefficients, func(c proto.Coefficients) int {
		return tokensOf(c.Group.Workload.Params)
	})
	if fmt.Sprint(listed) != "[12 48]" {
		t.Errorf("the list has formulas for %v", listed)
	}

	submitWithLimits(r, "a", axes, "")
	if _, err := askForParams(r, unsweptLength, "new_tokens=13"); err == nil {
		t.Error("a smaller value has an answer after the matrix has taken back its claim")
	}
}

func TestAnotherSweepOfAnUpperLimitTakesNoAnswerAway(t *testing.T) {
	t.Parallel()
	r := newWritingRig(t, 1000)
	sweepLimit(r, "a", "seq_len: [32, 48], params: {new_tokens: 48}")

	reply := submitWithLimits(r, "b", "seq_len: [32, 36], params: {new_tokens: 32}", "new_tokens")
	if notices := reply.Notices; strings.Contains(fmt.Sprint(notices), "first swept") {
		t.Errorf("the notices are %v", notices)
	}
	wantLimit(r, "new_tokens=30", 48)

	r.Settle()
	for length, swept := range map[int]int{34: 32, 44: 48} {
		a, err := askForParams(r, length, "new_tokens=30")
		if err != nil || !a.Trusted || a.UpperLimits["new_tokens"] != swept {
			t.Errorf("length %d gets the answer for %v with %v: %v", length, a.UpperLimits, a.Reasons, err)
		}
	}
}

func TestOtherParametersBesideAnUpperLimitMustStillBeNamed(t *testing.T) {
	t.Parallel()
	r := newWritingRig(t, 1000)
	sweepLimit(r, "a", "seq_len: [32, 48], params: [{model: a, new_tokens: 48}, {model: b, new_tokens: 20}]")
	wantLimit(r, "model=b", 20)
	wantLimit(r, "model=a new_tokens=15", 48)
	for _, pairs := range []string{"", "new_tokens=15"} {
		if _, err := askForParams(r, unsweptLength, pairs); !answer.IsRefusal(err, answer.Ambiguous) {
			t.Errorf("%q gets the error %v", pairs, err)
		}
	}
}

func TestASmallerValueThatNeedsMoreEndsTheTrustOfSmallerValues(t *testing.T) {
	t.Parallel()
	r := newWritingRig(t, 1000)
	r.Toy.ForParams = func(params map[string]string) proto.Bytes {
		return proto.Bytes(96-tokensOf(params)) * 2 * proto.MiB
	}
	sweepLimit(r, "a", "seq_len: [32, 48], params: {new_tokens: 48}")

	wantLimit(r, "new_tokens=30", 48, warning.SmallerNeedsMore)
	if a := wantLimit(r, "new_tokens=48", 48); len(a.UpperLimits) > 0 || !a.HasReason(warning.ExactValueOnly) {
		t.Errorf("the swept value has the limits %v and the reasons %v", a.UpperLimits, a.Reasons)
	}
}

func TestASmallerValueIsNotTrustedWithoutItsTest(t *testing.T) {
	t.Parallel()
	r := newWritingRig(t, 1000)
	write := r.Toy.Spoil
	r.Toy.Spoil = func(task proto.Task, result *proto.Result) {
		write(task, result)
		if tokensOf(task.Cell.Workload.Params) < 48 {
			Crash(task, result)
		}
	}
	submitWithLimits(r, "a", "seq_len: [32, 48], params: {new_tokens: 48}", "new_tokens")
	r.RestLong()

	wantLimit(r, "new_tokens=30", 48, warning.Untested)
	if a := wantLimit(r, "", 48); len(a.UpperLimits) > 0 {
		t.Errorf("the swept value has the limits %v", a.UpperLimits)
	}
}

func TestOnlyAsManyTokensAreTrustedAsWereWritten(t *testing.T) {
	t.Parallel()
	for _, written := range []int{1, 20} {
		r := newWritingRig(t, written)
		id := sweepLimit(r, "a", "seq_len: [32, 48], params: {new_tokens: 48}")
		wantLimit(r, "new_tokens=48", 48, warning.FellShort)
		wantLimit(r, "new_tokens=30", 48, warning.FellShort)
		wantStanding(r, id, "min_new_tokens")

		a, err := askForParams(r, unsweptLength, "new_tokens=15")
		if err != nil || a.Trusted != (written >= 15) {
			t.Errorf("after %d tokens, 15 have the reasons %v: %v", written, a.Reasons, err)
		}
	}
}

func TestTheQuotaOfALargerLimitSaysHowToMeasureTheAskedOne(t *testing.T) {
	t.Parallel()
	r := newWritingRig(t, 1000)
	sweepLimit(r, "a", "seq_len: [32, 48], params: {new_tokens: [48]}")

	for asked, isAdvised := range map[string]bool{"new_tokens=30": true, "new_tokens=48": false} {
		q := toyQuestion(48, 1)
		q.Params = paramsOf(asked)
		if command := r.findWayOn(q); strings.Contains(command, asked) != isAdvised {
			t.Errorf("for %s, the way on is %q", asked, command)
		}
	}
}
