package matrix

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func TestModelsThatCannotRunTheMatrixAreLeftOut(t *testing.T) {
	const source = "apiVersion: oomfleet/v1\nname: jobs\nworkload: {command: fold}\naxes: {seq_len: 64}\nquota: {kind: process}\n"
	expand := func(change func(h200, l4 *proto.AgentInfo)) (*Expansion, error) {
		h200, l4 := agentWith("a", "580.1", "fold {seq_len}"), agentWith("b", "570.1", "fold --small {seq_len}")
		l4.Stack.GPU = "NVIDIA L4"
		change(&h200, &l4)
		return Expand([]byte(source), Options{Agents: []proto.AgentInfo{h200, l4}, Installed: []proto.Stack{h200.Stack, l4.Stack}})
	}
	e, err := expand(func(_, _ *proto.AgentInfo) {})
	if err != nil || len(e.Cells) != 2 || len(e.Notices) != 0 {
		t.Fatalf("%+v, %v", e, err)
	}
	for _, c := range e.Cells {
		if text, _ := c.Workload.Command(); strings.Contains(text, "--small") != (c.GPU == "NVIDIA L4") {
			t.Errorf("the %s runs %q", c.GPU, text)
		}
	}
	for want, change := range map[string]func(_, l4 *proto.AgentInfo){
		"no agent for these cells has the command fold": func(_, l4 *proto.AgentInfo) { l4.Commands = nil },
		"its agents cannot enforce a process quota":     func(_, l4 *proto.AgentInfo) { l4.QuotaKinds = []proto.QuotaKind{proto.QuotaAllocator} },
		"its agents are draining":                       func(_, l4 *proto.AgentInfo) { l4.State = proto.AgentDraining },
	} {
		e, err := expand(change)
		if err != nil || len(e.Cells) != 1 || e.Cells[0].GPU != "NVIDIA H200" || !strings.Contains(e.Notices.Error(), "the NVIDIA L4 is left out: "+want) {
			t.Errorf("want %q, got %+v, %v", want, e, err)
		}
	}
	if _, err := expand(func(h200, l4 *proto.AgentInfo) { h200.Commands, l4.Commands = nil, nil }); err == nil || strings.Count(err.Error(), "is left out") != 2 {
		t.Errorf("with no model left: %v", err)
	}
}

func TestAPolicyMayExcludeADriverThatAModelLacks(t *testing.T) {
	source := []byte(head + "axes: {seq_len: [1, 2]}\nexclude: [{driver: 570.1, seq_len: 2}]")
	options := Options{Installed: []proto.Stack{{GPU: "NVIDIA H200", Driver: "580.1"}}}
	if _, err := Expand(source, options); err == nil {
		t.Error("a submission may have a rule that matches nothing")
	}
	options.Automatic = true
	if e, err := Expand(source, options); err != nil || len(e.Cells) != 2 {
		t.Errorf("%+v, %v", e, err)
	}
}
