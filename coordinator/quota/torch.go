package quota

import (
	"maps"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// BeforeTorch210 is whether a version of torch is known and before 2.10, the first
// that reads PYTORCH_ALLOC_CONF and has a key for a memory fraction.
func BeforeTorch210(version string) bool {
	major, rest, ok := strings.Cut(version, ".")
	minor, _, _ := strings.Cut(rest, ".")
	x, errX := strconv.Atoi(major)
	y, errY := strconv.Atoi(minor)
	return ok && errX == nil && errY == nil && (x < 2 || x == 2 && y < 10)
}

// torch is the version of the scope's newest run; empty where none names one.
func (s scope) torch() string {
	if run := s.cells.summary().torch; run != nil {
		return run.Stack.Torch
	}
	return ""
}

// allocatorEnv are the question's variables that this version of torch reads.
func (d *draft) allocatorEnv() map[string]string {
	env := proto.Cell{Env: d.scope.subject.Env}.AllocatorEnv()
	if env[allocator.EnvConfNew] == "" || !BeforeTorch210(d.scope.torch()) {
		return env
	}
	env = maps.Clone(env)
	delete(env, allocator.EnvConfNew)
	return env
}
