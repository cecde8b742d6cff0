package proto

// SettingsUse says whether a job concerns itself with the settings of PyTorch's allocator. The cap of such a job cannot
// be put into the allocator's variable: the job would replace it, or take it for a choice of its user's.
type SettingsUse string

const (
	// SettingsTouched is a job that looks up, sets or removes one of the allocator's variables, even without changing
	// a value, or that calls torch's functions for those settings or for the memory fraction.
	SettingsTouched SettingsUse = "touched"
	// SettingsUntouched is a job that was watched, and did none of that.
	SettingsUntouched SettingsUse = "untouched"
	// SettingsUnknown is only found in answers. The job's runs were not watched, and it could have set the allocator's
	// variable in them without a trace.
	SettingsUnknown SettingsUse = "unknown"
)
