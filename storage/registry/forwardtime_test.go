package registry

import "testing"

func TestForwardTimeWaitsForOldMembers(t *testing.T) {
	c := Command{TakeResult: &TakeResult{}}
	c.TakeResult.Result.Evidence.Meters.ForwardSeconds = 1.5
	for _, oldest := range []int{1, 2} {
		members := map[string]Member{"a": {CommandVersion: NewestCommandVersion()}, "b": {CommandVersion: oldest}}
		trimmed := c.TrimFor(members)
		meters := trimmed.TakeResult.Result.Evidence.Meters
		if version, err := Gate(trimmed, members); err != nil || version != oldest || (meters.ForwardSeconds > 0) != (oldest == 2) {
			t.Errorf("beside a member of version %d: version %d, %g seconds, %v", oldest, version, meters.ForwardSeconds, err)
		}
		if v := (View{Records: Records{}.With(&Record{Runs: []Run{{Meters: meters}}})}); v.header().Version != oldest {
			t.Errorf("a member of version %d would get a snapshot of version %d", oldest, v.header().Version)
		}
	}
}
