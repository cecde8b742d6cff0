package matrix

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/proto"
)

// command reads a workload that is a command. Its text is Installed until
// resolveCommand has asked the agents.
func (r *reader) command(s section, at *yaml.Node) proto.Workload {
	if other := cmp.Or(s.value("name"), s.value("params")); other != nil {
		r.fail(follow(other), "workload.command cannot be combined with name or params: a command's arguments are in the agents' configuration")
	}
	if follow(at).Kind == yaml.SequenceNode || strings.Contains(follow(at).Value, " ") {
		r.fail(follow(at), "workload.command is a name, like fold: the program and its arguments belong under commands in the agents' configuration")
		return proto.Workload{}
	}
	name, ok := r.word(at, "workload.command")
	if !ok {
		return proto.Workload{}
	}
	if err := proto.CheckCommandName(name); err != nil {
		r.fail(follow(at), "workload.command: %v", err)
		return proto.Workload{}
	}
	return proto.Workload{Name: name, Params: map[string]string{proto.ParamCommand: Installed}}
}

// resolveCommand puts the text of the command into the workload. Any agent of a GPU
// and driver may take a task of theirs, so all of them must have the same text.
func (r *reader) resolveCommand(spec *Spec, agents []proto.AgentInfo) {
	if _, ok := spec.Workload.Command(); !ok {
		return
	}
	name := spec.Workload.Name
	asked := slices.DeleteFunc(slices.Clone(agents), func(a proto.AgentInfo) bool { return a.State == proto.AgentDraining || !spec.runsOn(a.Stack) })
	if len(asked) == 0 { // its cells wait for agents to come, which will be like these
		asked = slices.DeleteFunc(slices.Clone(agents), func(a proto.AgentInfo) bool { return a.Commands[name] == "" })
	}
	who := map[string][]string{} // by text
	for _, a := range asked {
		who[a.Commands[name]] = append(who[a.Commands[name]], cmp.Or(a.Host, string(a.ID)))
	}
	switch texts := slices.Sorted(maps.Keys(who)); {
	case len(texts) > 1:
		for i, text := range texts {
			texts[i] = fmt.Sprintf("%s has %.200s", slices.Min(who[text]), cmp.Or(text, "none"))
		}
		r.fail(spec.commandAt, "agents differ in the command %s (%s): start them all with the same configuration", name, strings.Join(texts[:min(3, len(texts))], "; "))
	case len(texts) == 0 || texts[0] == "":
		r.fail(spec.commandAt, "no agent for these cells has the command %s: %s", name, commandAdvice(name, agents))
	default:
		spec.Workload.Params[proto.ParamCommand] = texts[0]
		r.idleAxes(spec, texts[0])
	}
}

// commandAdvice says how to come by a command that is missing.
func commandAdvice(name string, agents []proto.AgentInfo) string {
	if len(agents) > 0 && strings.HasSuffix(agents[0].Stack.Driver, "virtual") {
		return "give it to the virtual agents with --command; they run none from the configuration"
	}
	if len(agents) > 0 && agents[0].Origin == proto.OriginSimulated {
		return "simulated agents run no commands; use an agent with a real GPU"
	}
	known := map[string]string{}
	for _, a := range agents {
		maps.Copy(known, a.Commands)
	}
	delete(known, name)
	return "add it under commands in their configuration, and start them again" + suggestion(name, slices.Sorted(maps.Keys(known)))
}

// runsOn reports whether the spec has cells for a stack; its drivers are resolved.
func (s *Spec) runsOn(stack proto.Stack) bool {
	return stack.GPU == s.GPU && slices.ContainsFunc(append([]selection{s.axes}, s.include...), func(sel selection) bool { return sel.hasDriver(stack.Driver) })
}

// idleAxes refuses several values of an axis that the command is not told: the answer
// would be that memory does not grow with it.
func (r *reader) idleAxes(spec *Spec, text string) {
	for axis, name := range axisNames()[:driverAxis] {
		var values []entry
		for _, sel := range append([]selection{spec.axes}, spec.include...) {
			values = append(values, sel.values[axis]...)
		}
		other := slices.IndexFunc(values, func(e entry) bool { return e.number != values[0].number })
		if other >= 0 && !strings.Contains(text, "{"+name+"}") {
			r.fail(values[other].at, "%s has several values, and the command %s has no {%[1]s}: keep one value, or add it to the command", name, spec.Workload.Name)
		}
	}
}
