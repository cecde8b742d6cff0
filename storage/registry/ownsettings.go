package registry

import "github.com/oomfleet/oomfleet/proto"

// OwnSettings returns the allocator settings that the job has chosen itself in the cell's recording, or "".
func (r *Record) OwnSettings() string {
	if run := r.Recording(); run != nil {
		return run.Meters.OwnSettings
	}
	return ""
}

// ReplayedCell returns the cell with the allocator settings that were in force. It is for replays, and has another id.
func (r *Record) ReplayedCell() proto.Cell { return r.Cell.WithOwnSettings(r.OwnSettings()) }

// TouchesSettings reports whether a run has shown that its job reads or sets the allocator's settings.
func (r *Run) TouchesSettings() bool {
	return r.Meters.SettingsUse == proto.SettingsTouched || r.Meters.OwnSettings != ""
}

func dropSettingsUse(c *Command) { edit(&c.TakeResult).Result.Evidence.Meters.SettingsUse = "" }
