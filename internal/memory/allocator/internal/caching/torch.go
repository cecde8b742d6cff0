package caching

import (
	"fmt"
	"maps"
	"slices"
)

// TorchBefore reports whether a version of torch ("2.9.1+cu128") is older than
// major.minor. A version that is empty or cannot be read is older than none.
func TorchBefore(version string, major, minor int) bool {
	if version == "" { // most questions name none, and Sscanf is slow
		return false
	}
	var have [2]int
	if _, err := fmt.Sscanf(version, "%d.%d", &have[0], &have[1]); err != nil {
		return false
	}
	return slices.Compare(have[:], []int{major, minor}) < 0
}

// newKey is a setting that older versions of torch refuse.
type newKey struct {
	since int // the minor version of torch 2 in which it was first seen
	// moves is whether it changes the quota. The others are answered for any torch,
	// with a note.
	moves bool
}

var newKeys = map[string]newKey{
	"expandable_segments":                  {1, true},
	"max_non_split_rounding_mb":            {6, true},
	"per_process_memory_fraction":          {10, true},
	"large_segment_size_mb":                {11, true},
	keyThrow:                               {12, true},
	"pinned_free_catch_all":                {12, false},
	"pinned_max_round_threshold_mb":        {13, false},
	"pinned_max_cached_size_mb":            {13, false},
	"expandable_segments_reserve":          {15, true},
	"expandable_segments_reserve_by_class": {15, true},
}

const keyThrow = "throw_on_cudamalloc_oom"

// modelledMinor is the minor version of torch 2 that the model was held to on a card.
const modelledMinor = 11

// Reading is what one version of torch makes of the allocator's variables.
type Reading struct {
	Settings Settings
	// Ignored is whether this torch does not read the variable that is set, so
	// that Settings are the defaults.
	Ignored bool
	// Throws is throw_on_cudamalloc_oom. Under a cap it changes nothing. Without one,
	// torch does not retry a request that exceeds the GPU's memory: set Settings.NoRetry.
	Throws bool
	// Notes tell people where the settings do not do what they seem to say, or
	// depend on a version that is not known.
	Notes []string
}

// ReadEnv reads the allocator's variables of a job as a version of torch does; an
// empty version is any. It fails as SettingsFromEnv does, and for a key that would
// change the quota and that this torch refuses. It leaves Settings.Ties to the caller.
func ReadEnv(env map[string]string, torch string) (Reading, error) {
	conf, err := confOf(env)
	if err != nil {
		return Reading{}, err
	}
	p, err := parse(conf, TorchBefore(torch, 2, 10))
	if err != nil {
		return Reading{}, err
	}
	r := Reading{Settings: p.Settings}
	if _, named := env[EnvConf]; !named && conf != "" {
		switch {
		case TorchBefore(torch, 2, 10):
			r = Reading{Ignored: true}
			r.note("torch %s ignores %s (read from 2.10 on), so the default settings hold: set %s", shown(torch), EnvConfNew, EnvConf)
			return r, nil
		case torch == "":
			r.note("torch before 2.10 ignores %s; every version reads %s", EnvConfNew, EnvConf)
		}
	}
	if err := r.checkKeys(p.keys, torch); err != nil {
		return Reading{}, err
	}
	r.checkDivisions(conf, torch)
	if p.throws {
		r.Throws = true
		r.note("with %s and no cap, torch fails on a full GPU without emptying its cache first; under a cap it retries as usual", keyThrow)
	}
	return r, nil
}

func (r *Reading) note(format string, args ...any) {
	r.Notes = append(r.Notes, fmt.Sprintf(format, args...))
}

// checkKeys holds the keys against those that a torch knows.
func (r *Reading) checkKeys(keys map[string]bool, torch string) error {
	for _, key := range slices.Sorted(maps.Keys(keys)) {
		k, isNew := newKeys[key]
		switch refused := isNew && TorchBefore(torch, 2, k.since); {
		case refused && k.moves:
			return fmt.Errorf("torch %s does not start with %s, which needs torch 2.%d or later: leave it out", shown(torch), key, k.since)
		case refused:
			r.note("%s does not change the quota, but needs torch 2.%d or later: torch %s does not start with it", key, k.since, shown(torch))
		case torch == "" && k.since > modelledMinor:
			r.note("%s needs torch 2.%d or later: older versions do not start with it", key, k.since)
		}
	}
	return nil
}

// checkDivisions notes a list that versions of torch read differently. The old
// reading is that of the source of 2.6, the new one was seen from 2.10 on.
func (r *Reading) checkDivisions(conf, torch string) {
	old, _ := parse(conf, true) // both refuse the same texts, and this one was read
	now, _ := parse(conf, false)
	const differs = `in torch 2.6 the ">" of roundup_power2_divisions also overwrites the entry before it, from 2.10 on it does not`
	switch {
	case old.Divisions == now.Divisions:
	case TorchBefore(torch, 2, 10):
		r.note("%s; torch %s is replayed as 2.6", differs, shown(torch))
	case torch == "":
		r.note("%s; it is replayed as 2.10", differs)
	}
}
