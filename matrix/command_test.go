package matrix

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

func agentWith(host, driver, text string) proto.AgentInfo {
	a := proto.AgentInfo{Host: host, Stack: proto.Stack{GPU: "NVIDIA H200", Driver: driver}}
	if text != "" {
		a.Commands = map[string]string{"fold": text}
	}
	return a
}

func commandMatrix(workload string) []byte {
	return []byte("apiVersion: oomfleet/v1\nname: jobs\ntarget: {gpu: NVIDIA H200}\naxes: {seq_len: [64, 128], driver: '580.1'}\nworkload: " + workload)
}

func TestCommandIsPartOfTheCell(t *testing.T) {
	id := func(agents ...proto.AgentInfo) proto.CellID {
		t.Helper()
		e, err := Expand(commandMatrix("{command: fold}"), Options{Agents: agents})
		if err != nil {
			t.Fatal(err)
		}
		return e.Cells[0].ID()
	}
	one := agentWith("a", "580.1", "fold {seq_len}")
	if id(one) == id(agentWith("a", "580.1", "fold --half {seq_len}")) {
		t.Error("an edited command is the same cell")
	}
	if id(one) != id(one, agentWith("b", "590.1", "other")) || id(one) != id(agentWith("b", "590.1", "fold {seq_len}")) {
		t.Error("the cell depends on who else is there")
	}
	if e, err := Expand(commandMatrix("{command: fold}"), Options{Placeholder: true}); err != nil || len(e.Cells) != 2 || len(e.Notices) != 1 {
		t.Errorf("without a fleet: %+v, %v", e, err)
	}
}

func TestCommandRefused(t *testing.T) {
	one := agentWith("a", "580.1", "fold {seq_len}")
	for _, c := range []struct {
		workload string
		agents   []proto.AgentInfo
		want     string
	}{
		{"{command: fold}", nil, "add it under commands"},
		{"{command: folds}", []proto.AgentInfo{one}, "did you mean"},
		{"{command: fold}", []proto.AgentInfo{{Origin: proto.OriginSimulated}}, "simulated agents run no commands"},
		{"{command: fold}", []proto.AgentInfo{one, agentWith("b", "580.1", "")}, "b has none; a has fold {seq_len}"},
		{"{command: fold}", []proto.AgentInfo{agentWith("a", "580.1", "fold")}, "has no {seq_len}"},
		{"{command: [python, fold.py]}", nil, "is a name"},
		{"{command: /bin/true}", nil, "not a valid command name"},
		{"{command: fold, params: {command: other}}", []proto.AgentInfo{one}, "is a reserved name"},
		{"{command: fold, name: esmfold}", []proto.AgentInfo{one}, "cannot be combined"},
		{"{name: fold, params: {command: other}}", []proto.AgentInfo{one}, "neither esmfold"},
	} {
		if _, err := Expand(commandMatrix(c.workload), Options{Agents: c.agents}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.workload, err, c.want)
		}
	}
}

func TestSchemaKnowsCommands(t *testing.T) {
	schema := compile(t)
	for other, good := range map[string]bool{"": true, "name": false, "params": true} {
		workload := map[string]any{"command": "fold"}
		if other != "" {
			workload[other] = map[string]any{"name": "esmfold", "params": map[string]any{}}[other]
		}
		err := schema.Validate(map[string]any{"apiVersion": APIVersion, "name": "jobs", "axes": map[string]any{"seq_len": "64"}, "workload": workload})
		if (err == nil) != good {
			t.Errorf("%v: %v", workload, err)
		}
	}
}

func TestAVariableThatAgentsRefuseForACommandIsRefusedAtOnce(t *testing.T) {
	for _, c := range []struct {
		workload, rest   string
		isNew, isRefused bool
	}{
		{aCommand, "  env: {UV_FROZEN: [0, 1]}", true, true},
		{aCommand, "include: [{env: CC=clang}]", true, true},
		{aCommand, "  env: {UV_FROZEN: 1}", false, false},
		{aCommand, "  env: {OMP_NUM_THREADS: 1}", true, false},
		{aFunction, "  env: {UV_FROZEN: 1}", true, false},
	} {
		_, err := Parse(append(paramsMatrix(c.workload, ""), c.rest...), Options{New: c.isNew})
		isReportedOnce := err != nil && strings.Count(err.Error(), "put it into the agents' command") == 1
		if isReportedOnce != c.isRefused || (err != nil) != c.isRefused {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}
