package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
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
	// seeded says that the inventory has every GPU that ran a cell.
	seeded bool
	last   map[proto.AgentID]heartbeat
}

type heartbeat struct {
	at time.Time
	// signsOff is false for an agent before 0.6.0, whose orderly exit cannot be told from a crash.
	signsOff bool
}

// Changes returns what the inventory lacks, given the agents that are online and those that have lately signed off.
func (t *Tracker) Changes(v registry.View, online, signedOff []proto.AgentInfo, now time.Time) registry.UpdateInventory {
	gpus, seen := v.Inventory.GPUs, map[proto.AgentID]registry.Sighting{}
	if !t.seeded {
		seen = findInRuns(v)
		t.seeded = len(seen) == 0
	}
	for id, gpu := range gpus {
		if gpu.Online {
			seen[id] = t.vanished(gpu.Sighting, now)
		}
	}
	for _, a := range signedOff {
		seen[a.ID] = sightingOf(a, false, time.UnixMilli(a.SeenUnixMS).UTC())
	}
	for _, a := range online {
		seen[a.ID] = sightingOf(a, true, now)
	}
	maps.DeleteFunc(t.last, func(id proto.AgentID, _ heartbeat) bool { return gpus[id] == nil || !gpus[id].Online })
	if t.last == nil {
		t.last = make(map[proto.AgentID]heartbeat, len(online))
	}
	for _, a := range online {
		t.last[a.ID] = heartbeat{now, a.TakesChecks}
	}
	maps.DeleteFunc(seen, func(_ proto.AgentID, s registry.Sighting) bool { return !isNews(v.Inventory, s) })
	var update registry.UpdateInventory
	for _, id := range slices.Sorted(maps.Keys(seen)) {
		update.Seen = append(update.Seen, seen[id])
	}
	if len(seen) > 0 {
		update.Forget = findSurplus(gpus, seen)
	}
	return update
}

// vanished returns a GPU's entry for the case that its agent is gone without a word.
func (t *Tracker) vanished(s registry.Sighting, now time.Time) registry.Sighting {
	s.Online, s.Missing, s.Seen = false, true, now // it went while there was no leader to see it
	if beat, ok := t.last[s.ID]; ok {
		s.Missing, s.Seen = beat.signsOff, beat.at
	}
	return s
}

func sightingOf(a proto.AgentInfo, online bool, at time.Time) registry.Sighting {
	return registry.Sighting{ID: a.ID, Origin: a.Origin, Host: a.Host, Stack: a.Stack, Card: a.Card, Online: online, Seen: at}
}

// isNews reports whether a sighting belongs in the inventory, and is not there yet.
func isNews(inv registry.Inventory, s registry.Sighting) bool {
	if known := inv.GPUs[s.ID]; known != nil {
		same := known.Sighting
		if same.Seen = s.Seen; same == s && (s.Online || known.Seen.Equal(s.Seen)) {
			return false
		}
	}
	return s.ID != "" && s.Stack.GPU != "" && len(fmt.Sprint(s.ID, s.Origin, s.Host, s.Stack, s.Card.UUID)) <= maxNames && inv.Takes(s)
}

// Sightings returns the entries of those online agents that the inventory lacks, or describes otherwise.
func Sightings(v registry.View, online []proto.AgentInfo, now time.Time) (out []registry.Sighting) {
	for _, a := range online {
		if s := sightingOf(a, true, now); isNews(v.Inventory, s) {
			out = append(out, s)
		}
	}
	return out
}

// findInRuns returns the GPUs that ran a cell and that the inventory lacks, each as of its newest run.
// That fills the inventory after an upgrade, and after an older build's backup was restored.
func findInRuns(v registry.View) map[proto.AgentID]registry.Sighting {
	seen, newest := map[proto.AgentID]registry.Sighting{}, map[proto.AgentID]uint64{}
	for key, record := range v.Records.All() {
		for i := range record.Runs {
			if run := &record.Runs[i]; v.Inventory.GPUs[run.Agent] == nil && run.Index > newest[run.Agent] {
				newest[run.Agent] = run.Index
				seen[run.Agent] = registry.Sighting{ID: run.Agent, Origin: key.Origin, Stack: run.Stack, Card: run.Card, Seen: run.AppliedTime}
			}
		}
	}
	maps.DeleteFunc(seen, func(_ proto.AgentID, s registry.Sighting) bool { return !isNews(v.Inventory, s) })
	return seen
}

// findSurplus returns the offline GPUs beyond the limit of their model and driver.
func findSurplus(gpus map[proto.AgentID]*registry.GPU, seen map[proto.AgentID]registry.Sighting) (surplus []proto.AgentID) {
	offline := map[poolKey][]registry.Sighting{}
	add := func(s registry.Sighting) {
		if !s.Online {
			offline[poolOf(s.Origin, s.Stack)] = append(offline[poolOf(s.Origin, s.Stack)], s)
		}
	}
	for id, gpu := range gpus {
		if _, changed := seen[id]; !changed {
			add(gpu.Sighting)
		}
	}
	for _, s := range seen {
		add(s)
	}
	for pool, all := range offline {
		limit := maxOffline
		if pool.origin == proto.OriginSimulated && strings.HasSuffix(pool.driver, "virtual") {
			limit = maxOfflineVirtual
		}
		slices.SortFunc(all, func(a, b registry.Sighting) int { return cmp.Or(b.Seen.Compare(a.Seen), cmp.Compare(a.ID, b.ID)) })
		for _, s := range all[min(limit, len(all)):] {
			surplus = append(surplus, s.ID)
		}
	}
	slices.Sort(surplus)
	return surplus
}

// poolKey names the GPUs that are compared with each other.
type poolKey struct {
	origin      proto.Origin
	gpu, driver string
}

func poolOf(origin proto.Origin, s proto.Stack) poolKey { return poolKey{origin, s.GPU, s.Driver} }

func poolOfRecord(r *registry.Record) poolKey {
	return poolKey{r.Key.Origin, r.Cell.GPU, r.Cell.Driver}
}

// List returns the online agents and the remembered GPUs that have none, each with its verdict, sorted by id.
func List(v registry.View, online []proto.AgentInfo, now time.Time) []proto.AgentInfo {
	verdicts, isOnline := Judge(v), make(map[proto.AgentID]bool, len(online))
	list := make([]proto.AgentInfo, 0, max(len(online), len(v.Inventory.GPUs)))
	for _, a := range online {
		isOnline[a.ID] = true
		a.Missing, a.Check = false, nil
		if gpu := v.Inventory.GPUs[a.ID]; gpu != nil && gpu.Stack == a.Stack && gpu.Card == a.Card {
			a.Check = &verdicts[a.ID].GPUCheck
		}
		list = append(list, a)
	}
	for id, gpu := range v.Inventory.GPUs {
		if isOnline[id] {
			continue
		}
		seen := gpu.Seen
		if gpu.Online { // it has only just gone
			seen = now
		}
		list = append(list, proto.AgentInfo{ID: id, Origin: gpu.Origin, Stack: gpu.Stack, Card: gpu.Card, Host: gpu.Host, State: proto.AgentOffline,
			SeenUnixMS: seen.UnixMilli(), Missing: gpu.Missing, Check: &verdicts[id].GPUCheck})
	}
	slices.SortFunc(list, func(a, b proto.AgentInfo) int { return cmp.Compare(a.ID, b.ID) })
	return list
}
