package matrix

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// command reads a workload that is a command. Its text is Installed until
// resolveCommand has asked the agents.
func (r *reader) command(s section, at *yaml.Node) proto.Workload {
	if other := s.value("name"); other != nil {
		r.fail(follow(other), "workload.command cannot be combined with name: keep one of them")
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

// refuseSteeringVariables reports the variables with which agents would refuse to run a command. A stored matrix keeps
// its other cells.
func (r *reader) refuseSteeringVariables(spec *Spec) {
	if _, isCommand := spec.Workload.Command(); !isCommand || !r.isNew {
		return
	}
	environments := slices.Clone(spec.axes.values[envAxis])
	for _, rule := range spec.include {
		environments = append(environments, rule.values[envAxis]...)
	}
	isReported := map[string]bool{}
	for _, env := range environments {
		for _, name := range slices.Sorted(maps.Keys(env.vars)) {
			if commandline.IsSteeredBy(name) && !isReported[name] {
				r.fail(env.at, "env: %s changes what a command runs, so a matrix may not set it: "+
					"put it into the agents' command, as in [env, %[1]s=VALUE, python, ...]", name)
			}
			isReported[name] = true
		}
	}
}

// resolveCommand returns the workload with the text of its command, or why there is none. Any agent of a GPU
// and driver may take a task of theirs, so all that are asked must have the same text.
func resolveCommand(w proto.Workload, asked, all []proto.AgentInfo) (resolved proto.Workload, why string) {
	if _, ok := w.Command(); !ok {
		return w, ""
	}
	name, others := w.Name, asked
	if len(asked) == 0 { // its cells wait for agents to come, which will be like these
		asked, others = slices.DeleteFunc(slices.Clone(all), func(a proto.AgentInfo) bool { return a.Commands[name] == "" }), all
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
		return w, fmt.Sprintf("agents differ in the command %s (%s): give them all the same configuration",
			name, strings.Join(texts[:min(3, len(texts))], "; "))
	case len(texts) == 0 || texts[0] == "":
		return w, fmt.Sprintf("no agent for these cells has the command %s: %s", name, commandAdvice(name, others))
	default:
		return w.WithCommand(texts[0]), ""
	}
}

// refuseCommandParams says why some cells would not give a command the parameters that it has, or "".
func refuseCommandParams(w proto.Workload, spec *Spec) string {
	if spec.axes.broken[paramsAxis] {
		return ""
	}
	for _, params := range spec.listParams() {
		if err := withParams(w, params).CheckCommandParams(); err != nil {
			return err.Error() + "; a matrix gives their values under axes.params, " +
				"and the agents' command names each as {name}, or a switch as {--name}"
		}
	}
	for _, p := range findOptionalPlaceholders(w) {
		if given := spec.countGiven(p.Name); given > 0 && given < len(spec.listParams()) {
			return fmt.Sprintf("the command %s needs a value for %s in each combination of axes.params", w.Name, p)
		}
	}
	return ""
}

// noticeUnfilled names the braces in a command that may be a forgotten parameter, and are left to the program.
func (r *reader) noticeUnfilled(spec *Spec) {
	isNoticed := map[string]bool{}
	for _, t := range spec.targets {
		for _, p := range findOptionalPlaceholders(t.workload) {
			if !isNoticed[p.Name] && spec.countGiven(p.Name) == 0 {
				r.notice(spec.commandAt, "the command %s gets %s as it is, braces included; "+
					"if that is a parameter, give its values under axes.params", t.workload.Name, p)
			}
			isNoticed[p.Name] = true
		}
	}
}

func findOptionalPlaceholders(w proto.Workload) []commandline.Placeholder {
	text, isCommand := w.Command()
	if !isCommand {
		return nil
	}
	return lists.Keep(commandline.Find(commandline.Split(text)[1:]...), commandline.Placeholder.IsOptional)
}

// countGiven returns how many combinations of parameters have a value for a name.
func (s *Spec) countGiven(name string) int {
	return len(lists.Keep(s.listParams(), func(params entry) bool { return params.vars[name] != "" }))
}

// commandAdvice says how to come by a command that is missing.
func commandAdvice(name string, agents []proto.AgentInfo) string {
	isVirtual := len(agents) > 0 && agents[0].Stack.GPUKind() == proto.GPUVirtual
	if len(agents) > 0 && agents[0].Origin == proto.OriginSimulated && !isVirtual {
		return "simulated agents run no commands; use an agent with a real GPU"
	}
	known := map[string]string{}
	for _, a := range agents {
		maps.Copy(known, a.Commands)
	}
	delete(known, name)
	advice := "add it under commands in their configuration, which they take up within seconds"
	if isVirtual {
		advice += ", or start them with --command"
	}
	return advice + suggestion(name, slices.Sorted(maps.Keys(known)))
}

// idleAxes refuses several values of an axis that the command is not told: the answer
// would be that memory does not grow with it.
func (r *reader) idleAxes(spec *Spec) {
	for axis, name := range axisNames()[:driverAxis] {
		var values []entry
		for _, sel := range append([]selection{spec.axes}, spec.include...) {
			values = append(values, sel.values[axis]...)
		}
		other := slices.IndexFunc(values, func(e entry) bool { return e.number != values[0].number })
		if other >= 0 && slices.ContainsFunc(spec.targets, func(t target) bool {
			text, isCommand := t.workload.Command()
			return isCommand && !slices.Contains(proto.Placeholders(text), name)
		}) {
			r.fail(values[other].at, "%s has several values, and the command %s has no {%[1]s}: keep one value, or add it to the command", name, spec.Workload.Name)
		}
	}
}
