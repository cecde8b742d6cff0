package recording

import (
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// question is the quota kind and the settings that a run is replayed under.
type question struct {
	kind     proto.QuotaKind
	overhead proto.Bytes // what that kind counts outside the allocator
	wanted   allocator.Settings
	notes    []string
}

// With returns the run under another quota kind and KEY=VALUE allocator variables.
// Without variables the recorded settings apply.
func (r *Run) With(kind proto.QuotaKind, env []string) (*Run, error) {
	out := *r
	out.question = question{kind: kind, wanted: r.recorded}
	if kind != proto.QuotaAllocator {
		if r.outside == nil {
			return nil, unusablef("the recording does not say what the process held outside the allocator: only --kind allocator can be answered")
		}
		out.overhead = *r.outside
	}
	if len(env) > 0 {
		read, err := readEnv(env, r.Meta.Stack.Torch)
		if err != nil {
			return nil, err
		}
		out.wanted, out.notes = read.Settings.WithTies(r.recorded.Ties), read.Notes
		out.wanted.NoRetry = read.Throws && kind != proto.QuotaAllocator
	} else if kind != proto.QuotaAllocator {
		read, _ := allocator.ReadEnv(map[string]string{allocator.EnvConf: r.Conf()}, "") // New has checked it
		out.wanted.NoRetry = read.Throws
	}
	return &out, nil
}

// WithConf is With for a value of PYTORCH_CUDA_ALLOC_CONF.
func (r *Run) WithConf(conf string) (*Run, error) {
	if conf == r.Conf() {
		return r.With(r.kind, nil)
	}
	return r.With(r.kind, []string{allocator.EnvConf + "=" + conf})
}

// Conf returns the value of PYTORCH_CUDA_ALLOC_CONF that the run was recorded under.
func (r *Run) Conf() string { return r.Meta.AllocatorConf() }

// AllocatorSettings returns the settings that the run is replayed under.
func (r *Run) AllocatorSettings() allocator.Settings { return r.wanted }

// Notes says where the recorded version of torch reads those settings unexpectedly.
func (r *Run) Notes() []string { return r.notes }

// CheckEnv refuses KEY=VALUE pairs that no recording can be replayed under.
func CheckEnv(pairs []string) error {
	_, err := readEnv(pairs, "")
	return err
}

func readEnv(pairs []string, torch string) (allocator.Reading, error) {
	env := map[string]string{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return allocator.Reading{}, unusablef("--env takes KEY=VALUE, not %q", pair)
		}
		if old, twice := env[name]; twice && old != value {
			return allocator.Reading{}, unusablef("--env names %s twice with different values", name)
		}
		env[name] = value
	}
	read, err := allocator.ReadEnv(env, torch)
	if err != nil {
		return read, &UnusableError{err}
	}
	if f := read.Settings.Fraction; f > 0 && f < 1 {
		return read, unusablef("per_process_memory_fraction is a quota of its own: leave it out, and give its bytes to `trace replay` as --quota")
	}
	return read, nil
}
