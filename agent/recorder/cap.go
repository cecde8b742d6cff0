package recorder

import (
	"crypto/rand"
	"embed"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/agent/runner"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// EnvCap is the variable that gives CapHook its cap, in bytes. Empty is no cap.
const EnvCap = jobreport.EnvCap

// CapHook returns a sitecustomize.py that needs no other file. With its folder first on
// PYTHONPATH, it caps PyTorch's allocator at EnvCap on every GPU that a process uses. It
// works from Python 3.7 and torch 1.12 on, and loads the sitecustomize that it hides.
// When a process ends, it explains a refusal of memory, and reports to the fleet.
func CapHook() string { return runner.InlineErrorWatch(inlineParts(hook)) }

//go:embed oomfleet_*.py
var hookParts embed.FS

// wrappedImport matches an import from a part of the hook that the formatter has spread over several lines.
var wrappedImport = regexp.MustCompile(`(?m)^(from oomfleet_\w+ import )\([^)]*\)`)

// inlineParts replaces the first import from each part of the hook with that part's text, and drops later ones.
func inlineParts(source string) string { return inlineNewParts(source, map[string]bool{}) }

func inlineNewParts(source string, inlined map[string]bool) string {
	var whole strings.Builder
	for line := range strings.Lines(wrappedImport.ReplaceAllString(source, "$1")) {
		module, _, _ := strings.Cut(strings.TrimPrefix(line, "from "), " import ")
		if inlined[module] {
			continue
		}
		if part, err := hookParts.ReadFile(module + ".py"); err == nil {
			inlined[module] = true
			line = inlineNewParts(strings.Replace(string(part), "from __future__ import annotations\n", "", 1), inlined)
		}
		whole.WriteString(line)
	}
	return whole.String()
}

// CapEnviron returns an environment in which the CapHook in a folder sets a cap. A job that is within another's share
// stays in that, and any other gets one of its own.
func CapEnviron(environ []string, folder string, bytes int64) []string {
	env := append(withHook(environ, folder, EnvCap), EnvCap+"="+strconv.FormatInt(bytes, 10))
	hasShare := slices.ContainsFunc(env, func(entry string) bool {
		name, value, _ := strings.Cut(entry, "=")
		return name == jobreport.EnvShare && value != ""
	})
	if hasShare {
		return env
	}
	env = slices.DeleteFunc(env, func(entry string) bool { return entry == jobreport.EnvShare+"=" })
	return append(env, jobreport.EnvShare+"="+rand.Text()+"-%g")
}

// withHook returns an environment whose PYTHONPATH begins with a folder, without the
// variables named in drop.
func withHook(environ []string, folder string, drop ...string) (env []string) {
	path := folder
	for _, entry := range environ {
		switch name, value, _ := strings.Cut(entry, "="); {
		case name == pythonPath && value != "":
			path = folder + ":" + value
		case name != pythonPath && !slices.Contains(drop, name):
			env = append(env, entry)
		}
	}
	return append(env, pythonPath+"="+path)
}
