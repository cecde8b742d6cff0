package recorder

import (
	"crypto/rand"
	"embed"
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
func CapHook() string { return runner.Inline(hook, hookParts) }

//go:embed oomfleet_*.py
var hookParts embed.FS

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
