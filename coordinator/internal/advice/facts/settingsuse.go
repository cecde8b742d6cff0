package facts

import (
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// settingsEvidence is what runs show of a job's use of the allocator's settings. Each value overrules those before it.
type settingsEvidence int

const (
	// noRuns is for imported and predicted results.
	noRuns settingsEvidence = iota
	// blindRuns could have hidden an assignment: of any value before release 0.15.0, and since then of the cell's own.
	blindRuns
	// keptDefaults is a recording of release 0.15.0 that began and ended without settings, so the job assigned none.
	keptDefaults
	leftSettingsAlone
	touchedSettings
)

func readSettingsEvidence(record *registry.Record) (most settingsEvidence) {
	for i := range record.Runs {
		run := &record.Runs[i]
		switch {
		case run.TouchesSettings():
			return touchedSettings
		case run.Outcome.Verdict() != proto.VerdictPass: // it may have ended before it came to them
		case run.Meters.SettingsUse == proto.SettingsUntouched:
			most = max(most, leftSettingsAlone)
		case run.Steps != nil && len(record.Cell.AllocatorEnv()) == 0: // steps came with that release
			most = max(most, keptDefaults)
		default:
			most = max(most, blindRuns)
		}
	}
	return most
}

// FindSettingsUse returns what the runs in some tables of one job show. It is empty if they were not watched, but give
// no reason to doubt that the job leaves the allocator's settings alone.
func FindSettingsUse(tables []*Table) proto.SettingsUse {
	most := noRuns
	for _, t := range tables {
		for _, cells := range t.Cells.Overview() {
			most = max(most, cells.traits.settingsEvidence)
		}
	}

	switch most {
	case touchedSettings:
		return proto.SettingsTouched
	case leftSettingsAlone:
		return proto.SettingsUntouched
	case blindRuns:
		return proto.SettingsUnknown
	}
	return ""
}
