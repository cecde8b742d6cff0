package registry

import "reflect"

// version10 is the version of commands and snapshots with anything that came with release 0.11.0.
const version10 = 10

// AllApplyVersion10 reports whether every coordinator has been upgraded to release 0.11.0 or later.
func AllApplyVersion10(members map[string]Member) bool {
	_, err := gate(version10, members)
	return err == nil
}

// needsVersion10 reports whether a command has anything that version 9 does not know.
func (c Command) needsVersion10() bool {
	return !reflect.DeepEqual(c, c.withoutVersion10Fields())
}

// withoutVersion10Fields drops what a command can do without while a coordinator still runs 0.10.0.
func (c Command) withoutVersion10Fields() Command {
	return c
}

func (v View) hasVersion10Fields() bool {
	return false
}
