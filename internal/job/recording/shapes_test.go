package recording

import (
	"reflect"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// callsOf returns a call of one module for each batch of tokens.
func callsOf(gradients bool, shapes ...[2]int) (calls []Call) {
	for _, shape := range shapes {
		input := proto.StepInput{Name: "ids", IsInteger: true, Shape: shape[:]}
		calls = append(calls, Call{Class: "Net", Gradients: gradients, Inputs: []proto.StepInput{input}})
	}
	return calls
}

func TestWhichAxesOfAJobsInputsVary(t *testing.T) {
	type shapes = [][2]int
	for name, c := range map[string]struct {
		shapes           shapes
		largest, varying []int
	}{
		"dynamic padding":        {shapes{{16, 140}, {16, 301}, {16, 96}}, []int{16, 301}, []int{1}},
		"a long batch first":     {shapes{{16, 301}, {16, 96}}, []int{16, 301}, []int{1}},
		"a smaller last batch":   {shapes{{16, 64}, {5, 64}, {16, 64}, {5, 64}}, []int{16, 64}, nil},
		"the end of a long text": {shapes{{8, 64}, {8, 64}, {8, 9}, {8, 64}, {8, 64}, {8, 9}}, []int{8, 64}, nil},
		"lengths first":          {shapes{{140, 16}, {301, 16}, {96, 16}}, []int{301, 16}, []int{0}},
		"training that grows":    {shapes{{1, 7}, {1, 8}, {1, 9}, {1, 10}}, []int{1, 10}, []int{1}},
	} {
		steps := DescribeSteps(nil, Watched{Calls: callsOf(true, c.shapes...)})
		want := []proto.StepInput{{Name: "0.ids", IsInteger: true, Shape: c.largest, Varying: c.varying}}
		if got := steps.Kinds[0].Inputs; !reflect.DeepEqual(got, want) || steps.Rises {
			t.Errorf("%s: got %+v", name, steps)
		}
	}
}

func TestTheTokensOfAReplyAreOneStep(t *testing.T) {
	for name, shapes := range map[string][][2]int{
		"with a cache": {{2, 30}, {2, 1}, {2, 1}, {2, 1}, {2, 50}, {1, 1}},
		"without":      {{2, 30}, {2, 31}, {2, 32}, {2, 33}, {2, 50}, {2, 51}},
	} {
		steps := DescribeSteps(nil, Watched{Calls: callsOf(false, shapes...)})
		want := proto.StepKind{
			Module: "Net", Count: 2, Tokens: 4, WithPrompt: 52,
			Inputs: []proto.StepInput{{Name: "0.ids", IsInteger: true, Shape: []int{2, 50}, Varying: []int{1}}},
		}
		if !steps.Rises || !reflect.DeepEqual(steps.Kinds, []proto.StepKind{want}) {
			t.Errorf("%s: got %+v", name, steps)
		}
	}
}

func TestStepsWithEqualInputsDifferByTheirBytes(t *testing.T) {
	for want, sizes := range map[bool][]int64{true: {90, 140, 70, 120}, false: {900, 100, 110, 100}} {
		var steps []step
		for _, bytes := range sizes {
			steps = append(steps, step{calls: callsOf(true, [2]int{16, 512}), trains: true, bytes: bytes})
		}
		if got := sortIntoKinds(steps)[0].describe(); got.Differs != want {
			t.Errorf("%v: got %+v", sizes, got)
		}
	}
}

func TestTrainingAndEvaluationAreDifferentKinds(t *testing.T) {
	calls := append(callsOf(true, [2]int{16, 301}), callsOf(false, [2]int{8, 512}, [2]int{8, 512})...)
	steps := DescribeSteps(nil, Watched{Calls: calls})
	if len(steps.Kinds) != 2 || steps.Kinds[0].Inputs[0].Shape[1] != 301 || steps.Rises {
		t.Errorf("got %+v", steps)
	}
}
