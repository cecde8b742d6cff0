package matrix

import (
	"path"
	"reflect"
	"regexp"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/advice/workloads"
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
func (r *reader) workload(n *yaml.Node, l *layout) proto.Workload {
	s, ok := r.section(n, "workload", reflect.TypeFor[FileWorkload]())
	if !ok {
		return proto.Workload{}
	}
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
	case name == ESMFold:
		return proto.Workload{Name: name, Params: r.builtInParams(s.value("params"), name, reflect.TypeFor[FileESMFold]())}
	case name == ESMFold2:
		return proto.Workload{Name: name, Params: r.builtInParams(s.value("params"), name, reflect.TypeFor[FileESMFold2]())}
	case ownProgram.MatchString(name):
		return proto.Workload{Name: name, Params: r.freeParams(s.value("params"))}
	}
	r.fail(follow(at), "workload.name: %q is neither esmfold, esmfold2 nor module:function%s", name, suggestion(name, []string{ESMFold, ESMFold2}))
	return proto.Workload{}
}

// builtInParams reads the parameters of a built-in workload, which are the fields of keys.
func (r *reader) builtInParams(n *yaml.Node, workload string, keys reflect.Type) map[string]string {
	params := workloads.Defaults(workload)
	s, _ := r.section(n, "workload.params", keys)
	choices := map[string][]string{"model": esmfoldModels(), "stem": stemTypes(), "trunk": trunkTypes(), "convert": convertPlaces(), "dtype": esmfold2Types()}
	for _, key := range []string{"model", "stem", "trunk", "convert", "dtype"} {
		if text := r.choice(s, key, choices[key]...); text != "" {
			params[key] = text
		}
	}
	if params["convert"] == "cpu" || params["stem"] == "float32" {
		delete(params, "convert") // so these cells have the ids that they have without it
	}
	if at := s.value("residues"); at != nil {
		text, ok := r.word(at, s.name("residues"))
		if params["residues"] = text; ok && (!residueCodes.MatchString(text) || len(text) > maxParamText) {
			r.fail(follow(at), "workload.params.residues must be up to %d one-letter codes of the 20 amino acids, in capitals", maxParamText)
		}
	}
	if at := s.value("recycles"); at != nil {
		if count, ok := r.number(at, s.name("recycles"), 0, MaxRecycles); ok {
			params["recycles"] = strconv.Itoa(count)
		}
	}
	if at := s.value("weights"); at != nil {
		if text, ok := r.word(at, s.name("weights")); ok {
			params["weights"] = r.weights(follow(at), text)
		}
	}
	return params
}

// weights reads "random" or the path of a checkpoint. The path is cleaned, so
// that two spellings of one path are one cell.
func (r *reader) weights(at *yaml.Node, text string) string {
	switch {
	case text == "random":
	case !path.IsAbs(text):
		r.fail(at, "workload.params.weights: %q is neither random nor an absolute path; give the checkpoint's full path on the agents", text)
	case strings.ContainsFunc(text, isControl):
		r.fail(at, "workload.params.weights: a control character in the path")
	}
	return path.Clean(text)
}

// freeParams reads the parameters of a user's own program: any names, each with
// one plain value that is passed on as text.
func (r *reader) freeParams(n *yaml.Node) map[string]string {
	if n == nil {
		return nil
	}
	n = follow(n)
	if !r.mapping(n, "workload.params") {
		return nil
	}
	if len(n.Content)/2 > maxParams {
		r.fail(n, "workload.params has %d keys; at most %d are allowed", len(n.Content)/2, maxParams)
		return nil
	}
	params := map[string]string{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key, ok := r.key(n.Content[i])
		if !ok {
			continue
		}
		text, ok := r.text(n.Content[i+1], "workload.params."+key)
		_, twice := params[key]
		switch {
		case twice:
			r.fail(n.Content[i], "workload.params.%s is set twice", key)
		case key == proto.ParamJobVersion:
			r.fail(n.Content[i], "workload.params.%s is set by the fleet: give your parameter another name", key)
		case key == "" || strings.ContainsFunc(key, isControl):
			r.fail(n.Content[i], "workload.params: %q is not a valid parameter name", key)
		case strings.ContainsRune(text, 0) || len(text) > maxParamText:
			r.fail(n.Content[i+1], "workload.params.%s: a value must have no NUL character and at most %d bytes", key, maxParamText)
		case ok:
			params[key] = text
		}
	}
	if len(params) == 0 {
		return nil
	}
	return params
}

func isControl(c rune) bool { return c < ' ' || c == 0x7f }
