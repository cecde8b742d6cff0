package registry

// version11 is the version of commands and snapshots with anything that came with release 0.12.0.
const version11 = 11

// AllApplyVersion11 reports whether every coordinator has been upgraded to release 0.12.0 or later.
func AllApplyVersion11(members map[string]Member) bool {
	_, err := gate(version11, members)
	return err == nil
}
