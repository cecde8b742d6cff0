package caching

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// The two names under which torch reads the allocator's settings.
const (
	EnvConf    = "PYTORCH_CUDA_ALLOC_CONF"
	EnvConfNew = "PYTORCH_ALLOC_CONF"
)

var (
	// ErrBackend is returned for backend:cudaMallocAsync, which this model
	// does not describe: such a run cannot be replayed.
	ErrBackend = errors.New("backend:cudaMallocAsync is not the caching allocator and cannot be replayed")
	// ErrConflict is returned when both names of the setting are given with
	// different values: versions of torch disagree on which one wins.
	ErrConflict = errors.New(EnvConf + " and " + EnvConfNew + " are set to different values: set one, or both to the same")
)

// UnsupportedEnvError is returned for a variable that is not the allocator's:
// it may change the program itself, so a recording says nothing about it.
type UnsupportedEnvError struct{ Name string }

func (e *UnsupportedEnvError) Error() string {
	return fmt.Sprintf("%s is not a variable of the allocator: it can change what the job allocates, so record the job with it set; only %s and %s can be replayed", e.Name, EnvConf, EnvConfNew)
}

// SettingsFromEnv reads the settings of an environment that holds nothing but
// the allocator's own variables.
func SettingsFromEnv(env map[string]string) (Settings, error) {
	conf, err := confOf(env)
	if err != nil {
		return Settings{}, err
	}
	return ParseSettings(conf)
}

// confOf is the settings string of such an environment.
func confOf(env map[string]string) (string, error) {
	for _, name := range slices.Sorted(maps.Keys(env)) {
		if name != EnvConf && name != EnvConfNew {
			return "", &UnsupportedEnvError{name}
		}
	}
	old, hasOld := env[EnvConf]
	conf, hasNew := env[EnvConfNew]
	if hasOld && hasNew && old != conf {
		return "", ErrConflict
	}
	return cmp.Or(old, conf), nil
}

// token is one word of a settings string.
type tokens struct {
	words []string
	at    int
}

// scan splits at , : [ ] and drops white space everywhere, inside words too, as
// torch does.
func scan(conf string) *tokens {
	return &tokens{words: strings.Fields(spaceSeparators.Replace(strings.Join(strings.Fields(conf), "")))}
}

var spaceSeparators = strings.NewReplacer(",", " , ", ":", " : ", "[", " [ ", "]", " ] ")

func (t *tokens) peek() string {
	if t.at < len(t.words) {
		return t.words[t.at]
	}
	return ""
}

func (t *tokens) next() string {
	w := t.peek()
	t.at++
	return w
}

// shown is a key as an error has it: on one line, and not all of a long one.
func shown(key string) string {
	return strings.Trim(fmt.Sprintf("%.80q", key), `"`)
}

// ParseSettings reads a settings string of torch 2.11 ("key:value,key:value").
// An empty string is the defaults. Keys that concern pinned host memory, locks
// or graphs are accepted and change nothing here, as are those of later versions.
// ReadEnv tells versions apart.
func ParseSettings(conf string) (Settings, error) {
	p, err := parse(conf, false)
	return p.Settings, err
}

// parsed is a settings string as it was read.
type parsed struct {
	Settings
	keys         map[string]bool // those that it names
	throws       bool            // throw_on_cudamalloc_oom
	oldDivisions bool            // ">" overwrites the entry before it
}

func parse(conf string, oldDivisions bool) (parsed, error) {
	s := parsed{keys: map[string]bool{}, oldDivisions: oldDivisions}
	if at := strings.Index(conf, "large_segment_size_mb"); at >= 0 {
		// torch reads this key before the others, whose limits depend on it
		t := scan(conf[at:])
		t.at = 2
		if err := s.setSize("large_segment_size_mb", t.peek()); err != nil {
			return parsed{}, err
		}
	}
	for t := scan(conf); t.peek() != ""; {
		key := t.next()
		if strings.ContainsAny(key, ",:[]") {
			return parsed{}, fmt.Errorf("allocator setting %.200q has an empty item: write key:value pairs with single commas between them", conf)
		}
		if sep := t.next(); sep != ":" {
			return parsed{}, fmt.Errorf("allocator setting %.200q: %s needs a value: write %s:VALUE", conf, shown(key), shown(key))
		}
		if err := s.setKey(key, t); err != nil {
			return parsed{}, fmt.Errorf("allocator setting %.200q: %w", conf, err)
		}
		if w := t.next(); w != "," && w != "" {
			return parsed{}, fmt.Errorf("allocator setting %.200q: unexpected %.80q after %s", conf, w, shown(key))
		}
	}
	return s, nil
}

// Keys lists the settings that torch knows, up to 2.16, sorted.
func Keys() []string {
	return []string{
		"backend", "expandable_segments", "expandable_segments_reserve", "expandable_segments_reserve_by_class",
		"garbage_collection_threshold", "graph_capture_record_stream_reuse",
		"large_segment_size_mb", "max_non_split_rounding_mb", "max_split_size_mb", "per_process_memory_fraction",
		"pinned_free_catch_all", "pinned_max_cached_size_mb", "pinned_max_round_threshold_mb",
		"pinned_num_register_threads", "pinned_reserve_segment_size_mb", "pinned_use_background_threads",
		"pinned_use_cuda_host_register", "release_lock_on_cudamalloc", "roundup_power2_divisions",
		"throw_on_cudamalloc_oom",
	}
}

func (s *parsed) setKey(key string, t *tokens) (err error) {
	s.keys[key] = true
	switch key {
	case "expandable_segments_reserve_by_class":
		s.ClassReserve, err = parseClassReserves(key, t)
		return err
	case "roundup_power2_divisions":
		return s.setDivisions(t)
	}
	value := t.next()
	if value == "" || strings.ContainsAny(value, ",:[]") {
		return fmt.Errorf("%s needs a value: write %s:VALUE", shown(key), shown(key))
	}
	switch key {
	case "max_split_size_mb", "max_non_split_rounding_mb", "large_segment_size_mb":
		return s.setSize(key, value)
	case "garbage_collection_threshold", "per_process_memory_fraction":
		return s.setShare(key, value)
	case "expandable_segments":
		return setBool(key, value, &s.Expandable)
	case "backend":
		switch value {
		case "native":
			return nil
		case "cudaMallocAsync":
			return ErrBackend
		}
		return fmt.Errorf("backend must be native or cudaMallocAsync, not %.80q", value)
	case "release_lock_on_cudamalloc", "graph_capture_record_stream_reuse", "pinned_use_cuda_host_register",
		"pinned_use_background_threads", "pinned_free_catch_all":
		return setBool(key, value, new(bool))
	case keyThrow:
		return setBool(key, value, &s.throws)
	case "pinned_num_register_threads", "pinned_reserve_segment_size_mb", "pinned_max_round_threshold_mb", "pinned_max_cached_size_mb":
		return checkPinned(key, value)
	case "expandable_segments_reserve":
		s.Reserve, err = parseReserve(key, value)
		return err
	}
	return fmt.Errorf("unknown key %.80q; valid keys: %s", key, strings.Join(Keys(), ", "))
}

// checkPinned refuses the numbers for pinned host memory that torch refuses.
func checkPinned(key, value string) error {
	n, err := prefixInt(key, value)
	switch {
	case err != nil:
		return err
	case key == "pinned_num_register_threads" && (n < 1 || n > 128 || n&(n-1) != 0):
		return fmt.Errorf("%s must be a power of two from 1 to 128, not %d", key, n)
	case key == "pinned_reserve_segment_size_mb" && n == 0:
		return fmt.Errorf("%s must be more than 0", key)
	}
	return nil
}

func setBool(key, value string, to *bool) error {
	if value != "True" && value != "False" {
		return fmt.Errorf("%.80s must be True or False (capitalized), not %.80q", key, value)
	}
	*to = value == "True"
	return nil
}

// prefixInt reads the digits at the front, as torch does ("128abc" is 128).
func prefixInt(key, value string) (int64, error) {
	rest := strings.TrimLeft(strings.TrimPrefix(value, "-"), "0123456789")
	n, err := strconv.ParseInt(value[:len(value)-len(rest)], 10, 64)
	if err != nil {
		return 0, fmt.Errorf("%.80s needs a whole number, not %.80q", key, value)
	}
	return n, nil
}

// largestSegment bounds large_segment_size. torch takes more, and then refuses
// every request of 1 to 10 MiB.
const largestSegment = 1 << 40

func (s *Settings) setSize(key, value string) error {
	n, err := prefixInt(key, value)
	if err != nil {
		return err
	}
	if n < 0 || n > 1<<40 { // wraps to a huge unsigned number: unlimited
		if key == "max_split_size_mb" {
			s.MaxSplit = 0
			return nil
		}
		return fmt.Errorf("%s of %.80s MiB is out of range", key, value)
	}
	least := s.largeSegment() >> 20
	if n < least && key != "large_segment_size_mb" {
		return fmt.Errorf("%s must be at least %d, not %d", key, least, n)
	}
	switch key {
	case "large_segment_size_mb":
		if n <= 10 {
			return fmt.Errorf("large_segment_size_mb must be more than 10, not %d", n)
		}
		if n > largestSegment>>20 {
			return fmt.Errorf("large_segment_size_mb of %d is more than any card has: at most %d", n, largestSegment>>20)
		}
		s.LargeSegment = n << 20
	case "max_split_size_mb":
		s.MaxSplit = n << 20
	case "max_non_split_rounding_mb":
		s.MaxNonSplit = n << 20
	}
	return nil
}

func (s *Settings) setShare(key, value string) error {
	f, err := strconv.ParseFloat(value, 64)
	if err != nil || f != f {
		return fmt.Errorf("%.80s needs a number, not %.80q", key, value)
	}
	if key == "garbage_collection_threshold" {
		if f <= 0 || f >= 1 {
			return fmt.Errorf("garbage_collection_threshold must be between 0 and 1, both excluded, not %.80s", value)
		}
		s.GCThreshold = f
		return nil
	}
	if f < 0 || f > 1 {
		return fmt.Errorf("per_process_memory_fraction must be between 0 and 1, not %.80s", value)
	}
	s.Fraction, s.ZeroFraction = f, f == 0
	return nil
}
