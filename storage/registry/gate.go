package registry

import (
	"errors"
	"fmt"
	"maps"
	"reflect"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// ErrOldMember is returned by Gate for a command that a coordinator of the
// cluster could not apply. Nothing was proposed; the same goes once it is upgraded.
var ErrOldMember = errors.New("a coordinator in the cluster runs an older build")

// OldMemberError is ErrOldMember with the coordinator that it is about, and the command versions.
type OldMemberError struct {
	ID         string
	Needs, Has int
}

func (e *OldMemberError) Error() string {
	const form = "%s: this needs command version %d and %s supports up to %d; " +
		"upgrade it, or remove it if it is gone for good"
	return fmt.Sprintf(form, ErrOldMember, e.Needs, e.ID, e.Has)
}

// Unwrap returns ErrOldMember.
func (e *OldMemberError) Unwrap() error { return ErrOldMember }

// Needs is the lowest command version in which c can be written. Everything up
// to the first release is version 1. Whoever adds an order, a field that changes
// what Apply does, or a word to a set that Apply looks at (outcomes, cell states)
// raises NewestCommandVersion after a release, and says here what needs it.
func (c Command) Needs() int {
	if c.needsVersion11() || c.AddSweep.needsVersion11() || c.startsNoisyChecks() {
		return version11
	}
	if c.needsVersion10() {
		return version10
	}
	if c.needsVersion9() {
		return version9
	}
	if c.needsVersion8() {
		return version8
	}
	if c.needsJobs() || !reflect.DeepEqual(c, c.withoutVersion7Fields()) {
		return version7
	}
	return c.needsUpToVersion6()
}

func (c Command) needsUpToVersion6() int {
	if c.AddRevisions != nil || c.Acknowledge != nil && c.Acknowledge.Lapse || !reflect.DeepEqual(c, c.withoutVersion6Fields()) {
		return baselineVersion
	}
	if c.Acknowledge != nil || c.UpdateInventory != nil || c.Retract != nil || c.NoteBackup != nil {
		return inventoryVersion
	}
	if add := c.AddSweep; add != nil && (add.By != "" || add.Remeasure || hasVersion5Fields(add.Rollout)) {
		return inventoryVersion
	}
	if c.AddSweep != nil && c.AddSweep.Search.Checks != 0 || c.SetCoefficients != nil && len(c.SetCoefficients.Checks) > 0 {
		return checkRunVersion
	}
	if set := c.SetCoefficients; set != nil && (set.KeepAll || slices.ContainsFunc(set.Models, hasAnswerFields)) {
		return keepAllVersion
	}
	if c.AddSweep != nil && slices.ContainsFunc(c.AddSweep.Cells, func(cell proto.Cell) bool { return cell.Torch != "" }) {
		return torchCellVersion
	}
	if c.TakeResult != nil && c.TakeResult.Result.Evidence.Meters.ForwardSeconds != 0 {
		return forwardTimeVersion
	}
	return CommandVersion
}

// withoutVersion7Fields drops the fields of version 7 that a cluster can do without during an upgrade.
func (c Command) withoutVersion7Fields() Command {
	c = c.withoutJobFields().withoutSeriesFields()
	if c.AddSweep != nil {
		c.AddSweep = new(*c.AddSweep)
		c.AddSweep.MergeEqual = false
	}
	if c.UpdateInventory != nil {
		c.UpdateInventory = c.UpdateInventory.withoutVersion7Fields()
	}
	return c
}

// AllApplyVersion7 reports whether every coordinator has been upgraded to release 0.8.0 or later.
func AllApplyVersion7(members map[string]Member) bool {
	_, err := gate(version7, members)
	return err == nil
}

// withoutVersion6Fields drops the fields of version 6 that a cluster can do without during an upgrade.
func (c Command) withoutVersion6Fields() Command {
	switch {
	case c.Settle != nil:
		c.Settle = new(*c.Settle)
		c.Settle.KeepResults = false
	case c.Retract != nil:
		c.Retract = new(*c.Retract)
		c.Retract.KeepResults, c.Retract.Lost = false, false
	case c.UpdateInventory != nil:
		c.UpdateInventory = c.UpdateInventory.withoutVersion6Fields()
	case c.TakeResult != nil:
		c.TakeResult = new(*c.TakeResult)
		c.TakeResult.Result.Evidence.Meters.BaselineContext = 0
	}
	return c
}

// AllApplyVersion6 reports whether every coordinator has been upgraded to release 0.7.0 or later.
func AllApplyVersion6(members map[string]Member) bool {
	_, err := gate(baselineVersion, members)
	return err == nil
}

func hasAnswerFields(c proto.Coefficients) bool {
	return c.Revision != 0 || len(c.Margins) > 0 || c.Checked != nil
}

// TrimFor returns the command without the optional parts that one of these members could
// not read, so that sweeps go on during an upgrade.
func (c Command) TrimFor(members map[string]Member) Command {
	if !AllApplyVersion11(members) {
		c = c.withoutVersion11Fields().withoutNoise()
	}
	if !AllApplyVersion10(members) {
		c = c.withoutVersion10Fields()
	}
	if !AllApplyVersion9(members) {
		c = c.withoutVersion9Fields()
	}
	if !AllApplyVersion8(members) {
		c = c.withoutVersion8Fields()
	}
	if !AllApplyVersion7(members) {
		c = c.withoutVersion7Fields()
	}
	if !AllApplyVersion6(members) {
		c = c.withoutVersion6Fields()
	}
	if _, err := Gate(c, members); err == nil {
		return c
	}
	if c.AddSweep != nil {
		c.AddSweep = new(*c.AddSweep)
		c.AddSweep.By = ""
		if _, err := gate(checkRunVersion, members); err != nil {
			c.AddSweep.Search.Checks = 0
		}
	}
	if c.SetCoefficients != nil {
		_, err := gate(keepAllVersion, members)
		c.SetCoefficients = new(*c.SetCoefficients)
		c.SetCoefficients.KeepAll, c.SetCoefficients.Checks = c.SetCoefficients.KeepAll && err == nil, nil
	}
	if c.TakeResult != nil {
		c.TakeResult = new(*c.TakeResult)
		c.TakeResult.Result.Evidence.Meters.ForwardSeconds = 0
	}
	return c
}

// Gate is the version under which a command goes into the log of these members:
// the lowest that it can be written in, so that every build which can read it
// does. It fails with ErrOldMember when a member has announced less.
func Gate(c Command, members map[string]Member) (version int, err error) {
	return gate(c.Needs(), members)
}

func gate(needs int, members map[string]Member) (version int, err error) {
	for _, id := range slices.Sorted(maps.Keys(members)) {
		// One that has announced none is of the first build that had members.
		if has := max(members[id].CommandVersion, 1); has < needs {
			return 0, &OldMemberError{ID: id, Needs: needs, Has: has}
		}
	}
	return needs, nil
}
