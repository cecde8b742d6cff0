package facts

import "github.com/oomfleet/oomfleet/proto"

// Many scripts set PYTORCH_CUDA_ALLOC_CONF themselves. Some replace what they find there, some add to it, and some
// leave it alone, so only a recording says what a job makes of its variables.

// ReplayedCell returns the cell with the allocator settings that were in force in its recording.
func (f *Fact) ReplayedCell() proto.Cell { return f.record.ReplayedCell() }

// OwnSettings returns the allocator settings that the job chooses itself when it is given its variables, or "" if it
// keeps those. They are not known if its recordings differ in them, or if it has read or set them under other variables
// and has not been recorded under these.
func (k *Knowledge) OwnSettings() (conf string, isKnown bool) {
	isRecorded := func(t *Traits) bool { return t.IsRecorded && k.MatchesTorch(t) }
	recorded := k.own.Overview().Keep(isRecorded)
	if len(recorded) == 0 {
		return "", !k.Cells.Overview().Any(func(t *Traits) bool { return t.settingsEvidence == touchedSettings })
	}
	conf = recorded[0].traits.ownSettings
	if recorded.Any(func(t *Traits) bool { return t.ownSettings != conf }) {
		return "", false
	}
	return conf, true
}

// AllocatorEnv returns the variables that the job's allocator goes by, as far as OwnSettings knows them.
func (k *Knowledge) AllocatorEnv() (env map[string]string, isKnown bool) {
	conf, isKnown := k.OwnSettings()
	return proto.Cell{Env: k.Env}.WithOwnSettings(conf).AllocatorEnv(), isKnown
}
