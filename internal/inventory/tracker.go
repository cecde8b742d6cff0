package inventory

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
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
	o := newObserver(v)
	for _, a := range signedOff {
		seen[a.ID] = o.signOff(a)
	}
	for _, a := range online {
		seen[a.ID] = o.sight(a, true, now)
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
func Sightings(v registry.View, online []proto.AgentInfo, now time.Time) []registry.Sighting {
	o := newObserver(v)
	return findNews(v, online, func(a proto.AgentInfo) registry.Sighting { return o.sight(a, true, now) })
}

func findNews(v registry.View, agents []proto.AgentInfo, sight func(proto.AgentInfo) registry.Sighting) (news []registry.Sighting) {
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

// SignedOff returns the agents that had lately ended in good order when a queue last listed the online ones, if it knows.
func SignedOff(queue any) []proto.AgentInfo {
	if q, ok := queue.(interface{ SignedOff() []proto.AgentInfo }); ok {
		return q.SignedOff()
	}
	return nil
}

// SignOffs returns the entries of those agents that have signed off, and that the inventory lacks or describes otherwise.
func SignOffs(v registry.View, signedOff []proto.AgentInfo) []registry.Sighting {
	return findNews(v, signedOff, newObserver(v).signOff)
}

// LastOnline returns the agents that were online when the inventory was last written, in the state unknown.
// It stands in for the queue's list while that cannot be had.
func LastOnline(v registry.View) (agents []proto.AgentInfo) {
	for id, gpu := range v.Inventory.GPUs {
		if gpu.Online {
			agents = append(agents, proto.AgentInfo{ID: id, Origin: gpu.Origin, Stack: gpu.Stack, Card: gpu.Card, Host: gpu.Host, State: proto.AgentUnknown})
		}
	}
	return agents
}

// List returns the online agents and the known GPUs that have none, each with its verdict, sorted by id.
// It includes the sign-offs that the leader has yet to store, so that no GPU is out of the list for a moment.
func List(v registry.View, online, signedOff []proto.AgentInfo, now time.Time) []proto.AgentInfo {
	offline := make(map[proto.AgentID]registry.Sighting, len(v.Inventory.GPUs))
	for id, gpu := range v.Inventory.GPUs {
		s := gpu.Sighting
		s.Seen = choose(s.Online, now, s.Seen) // it has only just gone
		offline[id] = s
	}
	for _, s := range SignOffs(v, signedOff) {
		offline[s.ID] = s
	}
	list := append([]proto.AgentInfo{}, online...)
	for i, a := range list {
		list[i].Missing, list[i].Check = false, nil
		delete(offline, a.ID)
	}
	for id, s := range offline {
		list = append(list, proto.AgentInfo{ID: id, Origin: s.Origin, Stack: s.Stack, Card: s.Card, Baseline: s.Baseline, Host: s.Host, State: proto.AgentOffline,
			SeenUnixMS: s.Seen.UnixMilli(), Missing: s.Missing})
	}
	verdicts, outdated := Judge(v), sync.OnceValue(func() []Outdated { return FindOutdated(v) })
	for i, a := range list {
		if gpu := v.Inventory.GPUs[a.ID]; gpu == nil || gpu.Stack != a.Stack || gpu.Card != a.Card {
			continue
		}
		check, pool := new(verdicts[a.ID].GPUCheck), poolOf(a.Origin, a.Stack)
		if strings.HasSuffix(check.Why, remeasureAdvice) {
			check.Why += nameOutdated(outdated(), pool)
		}
		list[i].Check = check
	}
	slices.SortFunc(list, func(a, b proto.AgentInfo) int { return cmp.Compare(a.ID, b.ID) })
	return list
}
