package registry

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

func TestARestoreBringsBackNoForgottenGPU(t *testing.T) {
	see := func(l *log, id proto.AgentID, at time.Time) {
		l.apply(Command{UpdateInventory: &UpdateInventory{Seen: []Sighting{{ID: id, Seen: at}}}})
	}
	fleet := newLog(t)
	fleet.apply(Command{NameFleet: &NameFleet{ID: "fleet"}})
	withoutGPUs := fleet.View()
	signedOff := fleet.View().AppliedTime
	see(fleet, "kept", signedOff)
	withOne := fleet.View()
	see(fleet, "forgotten", signedOff)
	withBoth := fleet.View()
	fleet.apply(Command{UpdateInventory: &UpdateInventory{Forget: []proto.AgentID{"forgotten"}}})

	// The queue still has the sign-off when the coordinators start empty.
	emptied := newLog(t)
	see(emptied, "forgotten", signedOff)
	see(emptied, "new", fleet.View().AppliedTime.Add(time.Hour))

	for name, c := range map[string]struct {
		backup, now View
		want        []proto.AgentID
	}{
		"forgotten before the backup":  {fleet.View(), emptied.View(), []proto.AgentID{"kept", "new"}},
		"forgotten after the backup":   {withBoth, fleet.View(), []proto.AgentID{"kept"}},
		"unknown to the backup":        {withoutGPUs, fleet.View(), []proto.AgentID{"kept"}},
		"only lost by another restore": {withOne, withoutGPUs.Replacing(New().View(), 100), []proto.AgentID{"kept"}},
	} {
		restored := c.backup.Replacing(c.now, 1000).Inventory
		if got := slices.Sorted(maps.Keys(restored.GPUs)); !slices.Equal(got, c.want) {
			t.Errorf("%s: the GPUs are %v, want %v", name, got, c.want)
		}
		hasForgotten := !c.backup.Inventory.Forgot.IsZero() || !c.now.Inventory.Forgot.IsZero()
		if hasForgotten && restored.Takes(Sighting{ID: "forgotten", Seen: signedOff}) {
			t.Errorf("%s: its sign-off would bring it back", name)
		}
	}
}
