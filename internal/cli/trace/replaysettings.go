package trace

import (
	"errors"
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
)

// replaySettings are the allocator's settings of a recording, and those asked about.
type replaySettings struct {
	recorded allocator.Settings
	wanted   allocator.Settings
	Torch    string   // the recording's version; empty where it names none
	Notes    []string // what that version makes of the wanted settings
}

// Want reads --env pairs; without any the recording's own settings hold.
func (s *replaySettings) Want(pairs []string) error {
	if len(pairs) == 0 {
		s.wanted = s.recorded
		return nil
	}
	env := map[string]string{}
	for _, pair := range pairs {
		name, value, ok := strings.Cut(pair, "=")
		if !ok || name == "" {
			return fmt.Errorf("--env takes KEY=VALUE, not %q", pair)
		}
		if old, twice := env[name]; twice && old != value {
			return fmt.Errorf("--env names %s twice with different values", name)
		}
		env[name] = value
	}
	read, err := allocator.ReadEnv(env, s.Torch)
	if f := read.Settings.Fraction; f > 0 && f < 1 {
		return errFraction
	}
	s.wanted, s.Notes = read.Settings, read.Notes
	return err
}

// wantConf is want for a value of PYTORCH_CUDA_ALLOC_CONF.
func (s *replaySettings) wantConf(conf string) error {
	return s.Want([]string{allocator.EnvConf + "=" + conf})
}

// errFraction refuses a second quota beside the one that is asked about.
var errFraction = errors.New("per_process_memory_fraction is a quota of its own: leave it out, and give its bytes to `trace replay` as --quota")
