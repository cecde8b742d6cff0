package webhook

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
)

func TestGPUTypesChooseAsHAMiDoes(t *testing.T) {
	const a100, l40s, h200 = "NVIDIA A100-SXM4-80GB", "NVIDIA L40S", "NVIDIA H200"
	fleet := []string{a100, l40s, h200}
	for _, c := range []struct {
		use, avoid string
		want       []string
	}{
		{want: fleet},
		{use: "h200", want: []string{h200}},
		{use: "A100,H200", want: []string{a100, h200}},
		{use: "NVIDIA", want: fleet},
		{use: "T4", want: []string{"T4"}},
		{use: "L4", want: []string{l40s, "L4"}},
		{use: "H200,Z9", want: []string{h200, "Z9"}},
		{avoid: "A10,L40", want: []string{h200}},
		{use: "H200", avoid: "H200"},
	} {
		var p pod
		p.Metadata.Annotations = map[string]string{hamiUseType: c.use, hamiAvoidType: c.avoid}
		got, err := p.readGPUTypes().Choose(fleet)
		if !slices.Equal(got, c.want) || (err != nil) != (c.want == nil) {
			t.Errorf("%+v: got %q, %v", c, got, err)
		}
	}
}

func TestAContainersOwnHAMiLimitStaysAndIsChecked(t *testing.T) {
	h := Handler{Timeout: time.Minute, Answer: func(context.Context, Question) (jobspec.Spec, error) {
		return jobspec.Spec{Pod: jobspec.Pod{GPUMem: 12000, CardMiB: 40000}}, nil
	}}
	for _, c := range []struct {
		name, limit string
		isTooSmall  bool
	}{
		{hamiMemory, "11999", true},
		{hamiMemory, "7k", true},
		{hamiMemory, "12k", false},
		{hamiMemory, "16Ki", false},
		{hamiPercentage, "29", true},
		{hamiPercentage, "30", false},
	} {
		var own container
		own.Resources.Limits = map[string]string{c.name: c.limit}
		err := h.checkOwnHAMiLimit(t.Context(), own, Question{})
		if err == nil || strings.Contains(err.Error(), "needs 12000 MiB") != c.isTooSmall {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
