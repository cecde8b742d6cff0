package matrix

import "slices"

// HasDriverRules reports whether a rule under exclude or include names a driver, so that the matrix may have other
// cells under one driver than under another.
func (s *Spec) HasDriverRules() bool {
	namesDriver := func(rule selection) bool { return rule.values[driverAxis] != nil }
	return slices.ContainsFunc(s.exclude, namesDriver) || slices.ContainsFunc(s.include, namesDriver)
}
