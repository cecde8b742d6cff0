package catchup

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/proto"
)

func TestNoRemeasureIsAdvisedWhereNoAgentHasTheJob(t *testing.T) {
	agentOn := func(host, driver string) proto.AgentInfo {
		stack := proto.Stack{GPU: "NVIDIA H200", Driver: driver}
		return proto.AgentInfo{ID: proto.AgentID(host), Host: host, Origin: proto.OriginMeasured, Stack: stack}
	}
	var j judge
	j.Agents = []proto.AgentInfo{agentOn("has-job", "580.1"), agentOn("same-driver", "580.1"), agentOn("bare", "590.2")}
	withJob := []*hosts{{stack: j.Agents[0].Stack, agents: j.Agents[:1]}}
	l := lag{
		doubts:     warning.List{warning.New(warning.NotCovered, "run fleetctl matrix submit --remeasure")},
		withoutJob: j.listWithoutJob(proto.OriginMeasured, withJob),
	}
	message := l.listReasons()[0].Message
	namesCause := strings.Contains(message, "590.2, because no agent there has the job")
	if !namesCause || strings.Contains(message, "--remeasure") {
		t.Errorf("the cause is %q", message)
	}
	if !strings.Contains(message, "bare") || strings.Contains(message, "same-driver") {
		t.Errorf("it names the wrong hosts: %q", message)
	}
}
