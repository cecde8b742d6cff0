package health

import (
	"cmp"
	"fmt"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/fleet/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// twinsFor is how long two agents are reported after they last took turns. They do so several times a minute.
const twinsFor = 90 * time.Second

// Twins finds agents that share an id. Each overwrites the other's announcement, so a process comes back after
// another has replaced it, which never happens with a restart. The zero value is ready for concurrent use.
type Twins struct {
	mu   sync.Mutex // guards byID
	byID map[proto.AgentID]turns
}

// turns are the last two processes that have announced one id.
type turns struct {
	latest, previous announcer
	// cameBack is when the latest was last found to have been there before the previous.
	cameBack time.Time
}

type announcer struct {
	host       string
	pid        int
	seenUnixMS int64
}

func (a announcer) isSameProcess(b announcer) bool { return a.host == b.host && a.pid == b.pid }

// Note takes a list of all online agents.
func (t *Twins) Note(online []proto.AgentInfo, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := make(map[proto.AgentID]turns, len(online))
	for _, agent := range online {
		next[agent.ID] = t.byID[agent.ID].add(announcer{agent.Host, agent.PID, agent.SeenUnixMS}, now)
	}
	t.byID = next
}

func (t turns) add(seen announcer, now time.Time) turns {
	switch {
	case seen.isSameProcess(t.latest):
		t.latest.seenUnixMS = max(t.latest.seenUnixMS, seen.seenUnixMS)
		return t
	case !seen.isSameProcess(t.previous):
		return turns{latest: seen, previous: t.latest}
	case seen.seenUnixMS <= t.previous.seenUnixMS: // a list that was overtaken by a newer one
		return t
	}
	return turns{latest: seen, previous: t.latest, cameBack: now}
}

// Findings reports the agents that have taken turns lately.
func (t *Twins) Findings(now time.Time) []Finding {
	t.mu.Lock()
	defer t.mu.Unlock()
	var first proto.AgentID
	var hosts []string
	ids := 0
	for id, seen := range t.byID {
		if now.Sub(seen.cameBack) < twinsFor {
			first = min(cmp.Or(first, id), id)
			hosts = append(hosts, seen.latest.host, seen.previous.host)
			ids++
		}
	}
	if ids == 0 {
		return nil
	}
	message := fmt.Sprintf("several agents have one id, such as %.48s, on %s", first, statustext.ListNames(hosts))
	return []Finding{New(AgentsShareID, "", message, "stop all but one agent for each GPU").Of(ids)}
}
