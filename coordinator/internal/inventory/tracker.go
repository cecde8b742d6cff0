package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// maxOffline is how many offline GPUs of one model and driver are remembered. Those seen longest ago go first.
	maxOffline = 2048
	// maxOfflineVirtual is the same for virtual GPUs, which have no hardware behind them and get a new id in each pod.
	maxOfflineVirtual = 8
)

// maxNames bounds the bytes of an announcement's names. Real ones have about 150.
const maxNames = 2048

// Tracker compares the inventory with the agents that are online. The zero value is ready.
// One goroutine at a time may use it.
type Tracker struct {
	// ForgetAfter is how long a GPU is offline before it is forgotten. 0 keeps it.
	ForgetAfter time.Duration

	// seeded says that the inventory has every GPU that ran a cell.
	seeded bool
	last   map[proto.AgentID]heartbeat
}

// heartbeat is an agent's latest announcement.
type heartbeat struct {
	// sentUnixMS is the agent's clock when it sent it, and heard the leader's when it first read it.
	sentUnixMS int64
	heard      time.Time
}

// Changes returns what the inventory lacks, given the agents that are online and those that have lately signed off.
func (t *Tracker) Changes(
	v registry.View, online, signedOff []proto.AgentInfo, now time.Time,
) (update registry.UpdateInventory) {
	gpus := v.Inventory.GPUs
	seen := map[proto.AgentID]registry.Sighting{}
	if !t.seeded {
		seen = findInRuns(v)
		t.seeded = len(seen) == 0
	}
	restored := restoreTime(v, now)
	for id, gpu := range gpus {
		if gpu.Online {
			seen[id] = t.vanished(gpu.Sighting, restored, now)
		}
	}
	o := newObserver(v)
	for _, a := range signedOff {
		seen[a.ID] = o.signOff(a)
	}
	for _, a := range online {
		seen[a.ID] = o.sight(a, true, now)
	}
	t.noteHeartbeats(gpus, online, now)
	maps.DeleteFunc(seen, func(id proto.AgentID, s registry.Sighting) bool {
		isBack := s.Online && gpus[id] != nil && gpus[id].Seen.Before(restored) // see lastOnline
		return !isBack && !isNews(v.Inventory, s)
	})
	for _, id := range slices.Sorted(maps.Keys(seen)) {
		update.Seen = append(update.Seen, seen[id])
	}
	if len(seen) > 0 || t.ForgetAfter > 0 {
		update.Forget = t.findExpired(listOffline(gpus, seen), restored, now)
	}
	return update
}

func (t *Tracker) noteHeartbeats(gpus map[proto.AgentID]*registry.GPU, online []proto.AgentInfo, now time.Time) {
	maps.DeleteFunc(t.last, func(id proto.AgentID, _ heartbeat) bool { return gpus[id] == nil || !gpus[id].Online })
	if t.last == nil {
		t.last = make(map[proto.AgentID]heartbeat, len(online))
	}
	for _, a := range online {
		// The queue lists a dead agent's last announcement for a while, and again after an outage.
		isRepeated := a.SeenUnixMS != 0 && a.SeenUnixMS == t.last[a.ID].sentUnixMS
		if !isRepeated {
			t.last[a.ID] = heartbeat{sentUnixMS: a.SeenUnixMS, heard: now}
		}
	}
}

// vanished returns a GPU's entry for the case that its agent is gone without a word.
func (t *Tracker) vanished(s registry.Sighting, restored, now time.Time) registry.Sighting {
	beat, known := t.last[s.ID]
	if !known { // it went while there was no leader to see it
		beat = heartbeat{heard: lastOnline(s, restored, now)}
	}
	s.Online = false
	s.Missing = true
	s.Seen = beat.heard
	return s
}

// restoreTime returns when a backup was last restored, or zero if a wrong clock has put that in the future.
func restoreTime(v registry.View, now time.Time) time.Time {
	if v.RestoreTime().After(now) {
		return time.Time{}
	}
	return v.RestoreTime()
}

// lastOnline returns when a GPU that is stored as online was last seen, if its agent is gone. Usually it has only just
// gone. But an agent that is heard after a restore gets a new entry, so an older one is all that is known.
func lastOnline(s registry.Sighting, restored, now time.Time) time.Time {
	if s.Seen.Before(restored) {
		return s.Seen
	}
	return now
}

// isNews reports whether a sighting belongs in the inventory, and is not there yet.
func isNews(inv registry.Inventory, s registry.Sighting) bool {
	if known := inv.GPUs[s.ID]; known != nil && isSameEntry(known.Sighting, s) {
		return false
	}
	isComplete := s.ID != "" && s.Stack.GPU != ""
	namesFit := len(fmt.Sprint(s.ID, s.Origin, s.Host, s.Stack, s.Card.UUID)) <= maxNames
	return isComplete && namesFit && inv.Takes(s)
}

// isSameEntry compares two entries. The time counts only for an offline GPU.
func isSameEntry(stored, s registry.Sighting) bool {
	sameTime := s.Online || stored.Seen.Equal(s.Seen)
	stored.Seen = s.Seen
	return sameTime && stored == s
}

// Sightings returns the entries of those online agents that the inventory lacks, or describes otherwise.
func Sightings(v registry.View, online []proto.AgentInfo, now time.Time) []registry.Sighting {
	o := newObserver(v)
	return findNews(v, online, func(a proto.AgentInfo) registry.Sighting { return o.sight(a, true, now) })
}

// SignOffs returns the entries of the agents that have signed off, if the inventory lacks them or says otherwise.
func SignOffs(v registry.View, signedOff []proto.AgentInfo) []registry.Sighting {
	return findNews(v, signedOff, newObserver(v).signOff)
}

func findNews(
	v registry.View, agents []proto.AgentInfo, sight func(proto.AgentInfo) registry.Sighting,
) (news []registry.Sighting) {
	for _, a := range agents {
		if s := sight(a); isNews(v.Inventory, s) {
			news = append(news, s)
		}
	}
	return news
}

// findInRuns returns the GPUs that ran a cell and that the inventory lacks, each as of its newest run.
// That fills the inventory after an upgrade, and after an older build's backup was restored.
func findInRuns(v registry.View) map[proto.AgentID]registry.Sighting {
	seen := map[proto.AgentID]registry.Sighting{}
	newest := map[proto.AgentID]uint64{}
	for key, record := range v.Records.All() {
		for i := range record.Runs {
			run := &record.Runs[i]
			if v.Inventory.GPUs[run.Agent] != nil || run.Index <= newest[run.Agent] {
				continue
			}
			newest[run.Agent] = run.Index
			seen[run.Agent] = registry.Sighting{
				ID:     run.Agent,
				Origin: key.Origin,
				Stack:  run.Stack,
				Card:   run.Card,
				Seen:   run.AppliedTime,
			}
		}
	}
	maps.DeleteFunc(seen, func(_ proto.AgentID, s registry.Sighting) bool { return !isNews(v.Inventory, s) })
	return seen
}

// listOffline returns the GPUs that are offline once some new entries are stored, by model and driver.
func listOffline(
	gpus map[proto.AgentID]*registry.GPU, seen map[proto.AgentID]registry.Sighting,
) map[poolKey][]registry.Sighting {
	all := maps.Clone(seen)
	for id, gpu := range gpus {
		if _, changed := seen[id]; !changed && !gpu.Online {
			all[id] = gpu.Sighting
		}
	}
	offline := map[poolKey][]registry.Sighting{}
	for _, s := range all {
		if !s.Online {
			pool := poolOf(s.Origin, s.Stack)
			offline[pool] = append(offline[pool], s)
		}
	}
	return offline
}

// findExpired returns the GPUs that have been offline for too long, or are beyond the limit of their model and driver.
// The time counts from a restore at the earliest, since nothing is known of the time between it and its backup.
func (t *Tracker) findExpired(
	offline map[poolKey][]registry.Sighting, restored, now time.Time,
) (expired []proto.AgentID) {
	mayForget := t.ForgetAfter > 0 && now.Sub(restored) > t.ForgetAfter
	for pool, gpus := range offline {
		limit := maxOffline
		if pool.origin == proto.OriginSimulated && proto.GPUKindOf(pool.driver) == proto.GPUVirtual {
			limit = maxOfflineVirtual
		}
		slices.SortFunc(gpus, func(a, b registry.Sighting) int {
			return cmp.Or(b.Seen.Compare(a.Seen), cmp.Compare(a.ID, b.ID))
		})
		for i, s := range gpus {
			isLongGone := mayForget && now.Sub(s.Seen) > t.ForgetAfter
			if i >= limit || isLongGone {
				expired = append(expired, s.ID)
			}
		}
	}
	slices.Sort(expired)
	return expired
}
