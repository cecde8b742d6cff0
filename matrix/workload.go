package matrix

import (
	"path"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// The names of the built-in workloads.
const (
	ESMFold  = workloads.ESMFold
	ESMFold2 = workloads.ESMFold2
)

// The values of the built-in workloads' parameters; the defaults stand first.
func esmfoldModels() []string { return []string{"esmfold_v1", "esmfold_8b"} }
func stemTypes() []string     { return []string{"bfloat16", "float16", "float32"} }
func trunkTypes() []string    { return []string{"float32", "bfloat16", "float16"} }
func convertPlaces() []string { return []string{"cpu", "gpu"} }
func esmfold2Types() []string { return []string{"bfloat16", "float32"} }

var residueCodes = regexp.MustCompile(`^[ACDEFGHIKLMNPQRSTVWY]+$`)

// ownProgram is the form module:function, with dots in either.
var ownProgram = regexp.MustCompile(`^[A-Za-z_]\w*(\.[A-Za-z_]\w*)*:[A-Za-z_]\w*(\.[A-Za-z_]\w*)*$`)

// maxParams and maxParamText bound what a user's own program is given.
const (
	maxParams    = 64
	maxParamText = 4096
)

// workload reads the program and its parameters. Parameters that are left out
// get their defaults here, so that a file which spells a default out names the
// same cells as one which does not.
func (r *reader) workload(n *yaml.Node, spec *Spec) proto.Workload {
	s, ok := r.section(n, "workload", reflect.TypeFor[FileWorkload]())
	if !ok {
		return proto.Workload{}
	}
	spec.IgnoreEnv = r.ignoredVariables(s.value("ignore_env"))
	spec.limitTests.at = s.value("upper_limits")
	l := &spec.layout
	w := r.program(s, l)
	before := len(r.problems)
	l.given = r.workloadParams(s.value("params"), w)
	l.given.isBroken = w.Name == "" || len(r.problems) > before
	return withParams(w, newVariant(w, l.given))
}

// program reads the name of the workload or of its command. It returns the zero value after a problem.
func (r *reader) program(s section, l *layout) proto.Workload {
	if at := s.value("command"); at != nil {
		l.commandAt = follow(at)
		return r.command(s, at)
	}
	at := s.value("name")
	if at == nil {
		r.fail(s.node, "workload.name is missing: write esmfold, esmfold2, or module:function for a program of your own; or name a command of the agents in workload.command")
		return proto.Workload{}
	}
	name, ok := r.word(at, "workload.name")
	switch {
	case !ok:
		return proto.Workload{}
	case name == ESMFold || name == ESMFold2 || ownProgram.MatchString(name):
		return proto.Workload{Name: name}
	}
	r.fail(follow(at), "workload.name: %q is neither esmfold, esmfold2 nor module:function%s", name, suggestion(name, []string{ESMFold, ESMFold2}))
	return proto.Workload{}
}

// workloadParams reads workload.params, which gives each parameter one value. n may be nil.
func (r *reader) workloadParams(n *yaml.Node, w proto.Workload) paramSet {
	const path = "workload.params"
	set := paramSet{at: n, choices: map[string]choice{}}
	if n == nil || !r.mapping(follow(n), path) {
		return set
	}
	for _, p := range r.paramKeys(follow(n), path, w) {
		param := parameter{workload: w, name: p.name, place: path + "." + p.name, isFixed: true}
		value := unwrapValues(p.value)
		isSeveral := value.Kind == yaml.SequenceNode || param.split(value) != nil
		switch {
		case isSeveral && isQuoted(value):
			r.refuseQuotedSeveral(param, value)
		case isSeveral:
			r.fail(value, "%s is a list; to try several values, move it to axes.params%s",
				param.place, param.explainParts())
		default:
			if text, ok := r.paramValue(param, value); ok {
				set.choices[p.name] = choice{value: value, text: text}
			}
		}
	}
	return set
}

// namedNode is a key of a mapping with its value.
type namedNode struct {
	name       string
	key, value *yaml.Node
}

// paramKeys returns those keys of a mapping that the workload can have as parameters, and reports the others.
func (r *reader) paramKeys(n *yaml.Node, path string, w proto.Workload) (keys []namedNode) {
	if len(n.Content)/2 > maxParams {
		r.fail(n, "%s has %d keys; at most %d are allowed", path, len(n.Content)/2, maxParams)
		return nil
	}
	known := builtInParamNames(w.Name)
	_, isCommand := w.Command()
	// A function has always been able to have a fixed parameter with the name of an axis.
	allowsReserved := path == "workload.params" && !isCommand
	seen := map[string]bool{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		name, ok := r.key(key)
		switch {
		case !ok:
		case seen[name]:
			r.fail(key, "%s.%s is set twice", path, name)
		case name == proto.ParamJobVersion:
			r.fail(key, "%s.%s is set by the fleet: give your parameter another name", path, name)
		case proto.IsReservedParam(name) && !allowsReserved:
			r.fail(key, "%s.%s is a reserved name: %s", path, name, explainReserved(name))
		case known != nil && !slices.Contains(known, name):
			r.unknown(key, section{path: path}, name, known)
		case name == "" || strings.ContainsFunc(name, isControl):
			r.fail(key, "%s: %q is not a valid parameter name", path, name)
		case isCommand && !commandline.IsName(name):
			r.fail(key, "%s: %.80q cannot name a command's parameter: %s", path, name, explainCommandName(name))
		default:
			keys = append(keys, namedNode{name, key, n.Content[i+1]})
		}
		seen[name] = true
	}
	return keys
}

func explainReserved(name string) string {
	if name == proto.ParamCommand {
		return "give your parameter another name"
	}
	return "list its values under axes." + name
}

// builtInParamNames returns nil for a workload that is not built in.
func builtInParamNames(workload string) []string {
	switch workload {
	case ESMFold:
		return keysOf(reflect.TypeFor[FileESMFold]())
	case ESMFold2:
		return keysOf(reflect.TypeFor[FileESMFold2]())
	}
	return nil
}

// paramValue reads one value of a workload's parameter.
func (r *reader) paramValue(p parameter, n *yaml.Node) (string, bool) {
	before := len(r.problems)
	text, ok := r.text(n, p.place)
	switch {
	case !ok || r.refuseSeveral(p, n, text):
	case p.isBuiltIn():
		text = r.builtInValue(p.name, n, p.place)
	case p.isOfCommand():
		if err := commandline.CheckValue(text); err != nil {
			r.fail(n, "%s: %v. %s", p.place, err, p.explainCommandValue(text))
		}
	case strings.ContainsRune(text, 0) || len(text) > maxParamText:
		r.fail(n, "%s: a value must have no NUL character and at most %d bytes", p.place, maxParamText)
	default:
		r.noticeOneText(p, n)
	}
	return text, len(r.problems) == before
}

// builtInValue reads a parameter of a built-in workload, and returns it as cells spell it.
func (r *reader) builtInValue(name string, n *yaml.Node, place string) string {
	switch name {
	case "recycles":
		if !isDigits(strings.TrimPrefix(n.Value, "-")) {
			r.fail(n, "%s: %.80q is not a whole number from 0 to %d; for several, list them under axes.params, "+
				"as in [1, 3]", place, n.Value, MaxRecycles)
			return ""
		}
		count, _ := r.number(n, place, 0, MaxRecycles)
		return strconv.Itoa(count)
	case "weights":
		return r.weights(n, place)
	case "residues":
		text, ok := r.word(n, place)
		if ok && (!residueCodes.MatchString(text) || len(text) > maxParamText) {
			r.fail(n, "%s must be up to %d one-letter codes of the 20 amino acids, in capitals", place, maxParamText)
		}
		return text
	}
	choices := map[string][]string{
		"model": esmfoldModels(), "stem": stemTypes(), "trunk": trunkTypes(), "convert": convertPlaces(),
		"dtype": esmfold2Types(),
	}
	return r.oneOf(n, place, choices[name])
}

// weights reads "random" or the path of a checkpoint. The path is cleaned, so
// that two spellings of one path are one cell.
func (r *reader) weights(at *yaml.Node, place string) string {
	text, ok := r.word(at, place)
	switch {
	case !ok || text == "random":
	case !path.IsAbs(text):
		r.fail(at, "%s: %q is neither random nor an absolute path; give the checkpoint's full path on the agents",
			place, text)
	case strings.ContainsFunc(text, isControl):
		r.fail(at, "%s: a control character in the path", place)
	}
	return path.Clean(text)
}

func isControl(c rune) bool { return c < ' ' || c == 0x7f }
