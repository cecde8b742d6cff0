package jobspec

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestAJobIsToldOnlyTheParametersThatItAskedWith(t *testing.T) {
	r := answerOn("NVIDIA H200", 1000, 1700, 140000)
	r.Workload = "fold"
	r.Params = map[string]string{
		proto.ParamCommand: "python fold.py {precision} --key={key}",
		"precision":        "bf16",
		"key":              "secret",
	}
	if got := DescribeJob(r); !strings.HasSuffix(got, " with key=secret precision=bf16") {
		t.Errorf("whoever reads the answer is told %q", got)
	}
	reporting := &Reporting{Params: map[string]string{"precision": "bf16"}}
	spec, err := Enforce(r, Options{Format: Kubernetes, Torch: "2.11", Reporting: reporting}, true)
	if err != nil {
		t.Fatal(err)
	}
	handed := fmt.Sprint(spec.Vars, spec.Annotations, spec.Comments)
	if strings.Contains(handed, "secret") || !strings.Contains(handed, " with precision=bf16") {
		t.Errorf("the job gets %s", handed)
	}
}
