package allocator

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"

// Settings are the allocator settings that decide where blocks go. The zero value is torch's default.
type Settings = caching.Settings

// The two environment variables from which torch reads the settings.
const (
	EnvConf    = caching.EnvConf
	EnvConfNew = caching.EnvConfNew
)

// Keys lists the settings that torch knows, sorted.
func Keys() []string { return caching.Keys() }

// ParseSettings reads a string of the form "key:value,key:value".
func ParseSettings(conf string) (Settings, error) { return caching.ParseSettings(conf) }

// SettingsFromEnv reads an environment that holds only the allocator's own variables.
func SettingsFromEnv(env map[string]string) (Settings, error) {
	return caching.SettingsFromEnv(env)
}

// Reading is what one version of torch makes of the allocator's variables.
type Reading = caching.Reading

// ReadEnv reads the allocator's variables as a version of torch does; an empty version is any.
func ReadEnv(env map[string]string, torch string) (Reading, error) {
	return caching.ReadEnv(env, torch)
}

// UnsupportedEnvError is returned for a variable that is not the allocator's, and so may change the job itself.
type UnsupportedEnvError = caching.UnsupportedEnvError

// ErrBackend is returned for backend:cudaMallocAsync, which is not modelled.
var ErrBackend = caching.ErrBackend

// ErrConflict is returned when EnvConf and EnvConfNew have different values.
var ErrConflict = caching.ErrConflict

// TieRules is a set of rules for choosing among free blocks of equal size. Releases of torch differ in that.
type TieRules = caching.TieRules

// The rules of torch up to 2.11, from 2.13 on, of 2.12, and of an unknown version.
const (
	TiesByAddress    = caching.TiesByAddress
	TiesBySegmentAge = caching.TiesBySegmentAge
	TiesByBlockAge   = caching.TiesByBlockAge
	AllTieRules      = caching.AllTieRules
)

// TieRulesOf returns the rule of a version of torch, or all rules if the model does not know the version.
func TieRulesOf(torch string) TieRules { return caching.TieRulesOf(torch) }

// SharedTieRules returns the rules that several recordings all follow, or else the rules of all of them.
func SharedTieRules(ofEach []TieRules) TieRules { return caching.SharedTieRules(ofEach) }

// IsNewerTorch reports whether a version of torch is known and newer than the model.
func IsNewerTorch(torch string) bool { return caching.IsNewerTorch(torch) }

// TorchBefore reports whether a version of torch is known and older than major.minor.
func TorchBefore(version string, major, minor int) bool {
	return caching.TorchBefore(version, major, minor)
}
