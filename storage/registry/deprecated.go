package registry

// Changes returns the latest change of everything in the view, oldest first.
//
// Deprecated: Use Tally.Changes, which reads only the records that changed.
func (v View) Changes() []Change { return new(Tally).Changes(v, 0, Records{}) }

// Summary returns the state and counts of a sweep.
//
// Deprecated: Use Tally.Summary, which does not count every cell again.
func (v View) Summary(sweep *Sweep) Summary { return new(Tally).Summary(v, sweep) }
