package health

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// clockLimit is more than an announcement is old, and far less than the 15 minutes at which S3 refuses a machine.
const clockLimit = time.Minute

// HasWrongClock reports whether an online agent's last announcement is dated far from now.
func HasWrongClock(a proto.AgentInfo, now time.Time) bool {
	return a.SeenUnixMS != 0 && now.Sub(time.UnixMilli(a.SeenUnixMS)).Abs() > clockLimit
}

// AgentClocks reports the online agents whose clock differs from that of a coordinator.
func AgentClocks(online []proto.AgentInfo, coordinator string, now time.Time) []Finding {
	wrong := lists.Keep(online, func(a proto.AgentInfo) bool { return HasWrongClock(a, now) })
	if len(wrong) == 0 {
		return nil
	}
	offsets := lists.Map(wrong, func(a proto.AgentInfo) time.Duration {
		return now.Sub(time.UnixMilli(a.SeenUnixMS)).Abs()
	})
	message := fmt.Sprintf("the clock on %s differs from that of coordinator %s by up to %s",
		statustext.ListHosts(wrong), coordinator, inMinutes(slices.Max(offsets)))
	f := New(ClockDiffers, "agents", message, "check NTP on both").Of(len(wrong))
	f.Part = PartAgents
	return []Finding{f}
}

// OwnClock reports a coordinator whose clock differs from those of all others, given their offsets by id.
func OwnClock(id string, offsets map[string]time.Duration) []Finding {
	distances := lists.Map(slices.Collect(maps.Values(offsets)), time.Duration.Abs)
	if len(distances) == 0 || slices.Min(distances) <= clockLimit {
		return nil
	}
	message := fmt.Sprintf("the clock of coordinator %s differs from that of %s by %s",
		id, joinIDs(slices.Sorted(maps.Keys(offsets))), inMinutes(slices.Min(distances)))
	return []Finding{New(ClockDiffers, "coordinator "+id, message, "check NTP on its machine")}
}

func inMinutes(d time.Duration) string {
	return lists.Counted(int(d.Round(time.Minute).Minutes()), "minute")
}
