package inventory

import (
	"cmp"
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
	maxOfflineVirtual = 4
)

// Tracker compares the inventory with the agents that are online. The zero value is ready.
// One goroutine at a time may use it.
type Tracker struct {
	records registry.Records
	// ran is the newest run of each GPU that the inventory may lack.
	ran  map[proto.AgentID]registry.Sighting
	last map[proto.AgentID]heartbeat
}

type heartbeat struct {
	at time.Time
	// signsOff is false for an agent before 0.6.0, whose orderly exit cannot be told from a crash.
	signsOff bool
}

// Changes returns what the inventory lacks, or false if it is up to date. A GPU that has gone offline
// is marked as missing; the caller clears that for those that signed off.
func (t *Tracker) Changes(v registry.View, online []proto.AgentInfo, now time.Time) (registry.UpdateInventory, bool) {
	gpus, seen := v.Inventory.GPUs, t.findUnseenRuns(v)
	beats := make(map[proto.AgentID]heartbeat, len(online))
	for _, a := range online {
		beats[a.ID] = heartbeat{now, a.TakesChecks}
		delete(seen, a.ID)
	}
	for _, s := range Sightings(v, online, now) {
		seen[s.ID] = s
	}
	for id, gpu := range gpus {
		if _, isOnline := beats[id]; isOnline || !gpu.Online {
			continue
		}
		gone := gpu.Sighting
		gone.Online, gone.Missing, gone.Seen = false, true, now // it went while there was no leader to see it
		if beat, ok := t.last[id]; ok {
			gone.Missing, gone.Seen = beat.signsOff, beat.at
			beats[id] = beat // kept until the change is committed
		}
		seen[id] = gone
	}
	t.last = beats
	if len(seen) == 0 {
		return registry.UpdateInventory{}, false
	}
	update := registry.UpdateInventory{Forget: findSurplus(gpus, seen)}
	for _, id := range slices.Sorted(maps.Keys(seen)) {
		update.Seen = append(update.Seen, seen[id])
	}
	return update, true
}

// Sightings returns the entries of those online agents that the inventory lacks, or describes otherwise.
func Sightings(v registry.View, online []proto.AgentInfo, now time.Time) (out []registry.Sighting) {
	for _, a := range online {
		if gpu := v.Inventory.GPUs[a.ID]; gpu == nil || !gpu.Online || gpu.Origin != a.Origin || gpu.Host != a.Host || gpu.Stack != a.Stack || gpu.Card != a.Card {
			out = append(out, registry.Sighting{ID: a.ID, Origin: a.Origin, Host: a.Host, Stack: a.Stack, Card: a.Card, Online: true, Seen: now})
		}
	}
	return out
}

// findUnseenRuns returns the GPUs that ran a cell since the inventory was last written, and that it lacks or has under
// another driver. That covers agents that lived between two audits, and fills the inventory after an upgrade.
func (t *Tracker) findUnseenRuns(v registry.View) map[proto.AgentID]registry.Sighting {
	if t.ran == nil {
		t.ran = map[proto.AgentID]registry.Sighting{}
	}
	for _, record := range v.Records.Since(t.records) {
		if record == nil {
			continue
		}
		for i := range record.Runs {
			run := &record.Runs[i]
			if run.Index > v.Inventory.Index && run.Agent != "" && run.Stack.GPU != "" && !run.AppliedTime.Before(t.ran[run.Agent].Seen) {
				t.ran[run.Agent] = registry.Sighting{ID: run.Agent, Origin: record.Key.Origin, Stack: run.Stack, Card: run.Card, Seen: run.AppliedTime}
			}
		}
	}
	t.records = v.Records
	for id, run := range t.ran {
		switch known := v.Inventory.GPUs[id]; {
		case known == nil:
		case known.Online || known.Stack.Driver == run.Stack.Driver || known.Seen.After(run.Seen):
			delete(t.ran, id)
		default:
			run.Host = known.Host
			t.ran[id] = run
		}
	}
	return maps.Clone(t.ran)
}

// Committed tells the tracker that the last changes are in the registry.
func (t *Tracker) Committed() { clear(t.ran) }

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
