package registry

import "slices"

// version9 is the version of commands and snapshots with anything that came with release 0.10.0.
const version9 = 9

// AllApplyVersion9 reports whether every coordinator has been upgraded to release 0.10.0 or later.
func AllApplyVersion9(members map[string]Member) bool {
	_, err := gate(version9, members)
	return err == nil
}

// needsVersion9 reports whether a command has anything that version 8 does not know.
func (c Command) needsVersion9() bool {
	switch {
	case c.NoteNoFormula != nil:
		return true
	case c.AddSweep != nil:
		return c.AddSweep.Reported != nil || c.AddSweep.KeepVariation
	case c.UpdateSuspicions != nil:
		return len(c.UpdateSuspicions.Sizes) > 0
	case c.UpdateJobs != nil:
		return slices.ContainsFunc(c.UpdateJobs.Confirm, func(c Confirmation) bool { return len(c.Runs) > 0 })
	}
	return false
}

// withoutVersion9Fields drops what a command can do without.
func (c Command) withoutVersion9Fields() Command {
	if c.AddSweep != nil && c.AddSweep.KeepVariation {
		c.AddSweep = new(*c.AddSweep)
		c.AddSweep.KeepVariation = false
	}
	return c
}

func (v View) hasVersion9Fields() bool {
	hasVariation := func(r *Record) bool { return r.Variation != nil }
	for _, r := range v.Records.All() {
		if hasVariation(r) || slices.ContainsFunc(r.Earlier, hasVariation) {
			return true
		}
	}
	for _, sweep := range v.Sweeps {
		if sweep.IsForReport() {
			return true
		}
	}
	return len(v.NoFormulas) > 0
}
