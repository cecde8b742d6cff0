package health

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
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

// mostTwins is how many processes are remembered for one id. Each restart of an agent adds one.
const mostTwins = 64

// turns are the processes that have announced one id, the latest last.
type turns struct {
	processes []announcer
	// isSimulated says that they have no real GPU, and so choose their id with a flag.
	isSimulated bool
	// cameBack is when one was last found to have returned. returned has its host, and those that came in between.
	cameBack time.Time
	returned []string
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
		seen := t.byID[agent.ID].add(announcer{agent.Host, agent.PID, agent.SeenUnixMS}, now)
		seen.isSimulated = agent.Origin == proto.OriginSimulated && agent.Stack.GPUKind() != proto.GPUVirtual
		next[agent.ID] = seen
	}
	t.byID = next
}

func (t turns) add(seen announcer, now time.Time) turns {
	at := slices.IndexFunc(t.processes, seen.isSameProcess)
	latest := len(t.processes) - 1
	switch {
	case at < 0:
		t.processes = append(t.processes[max(0, len(t.processes)+1-mostTwins):], seen)
	case seen.seenUnixMS <= t.processes[at].seenUnixMS: // no news, or a list that was overtaken by a newer one
	case at == latest:
		t.processes[at] = seen
	default:
		t.cameBack = now
		t.returned = lists.Map(t.processes[at:], func(a announcer) string { return a.host })
		t.processes = append(slices.Delete(t.processes, at, at+1), seen)
	}
	return t
}

// Findings reports the agents that have taken turns lately.
func (t *Twins) Findings(now time.Time) []Finding {
	t.mu.Lock()
	defer t.mu.Unlock()
	var first proto.AgentID
	var hosts []string
	ids := 0
	advice := "give each simulated agent its own --sim-card"
	for id, seen := range t.byID {
		if now.Sub(seen.cameBack) < twinsFor {
			first = min(cmp.Or(first, id), id)
			hosts = append(hosts, seen.returned...)
			ids++
			if !seen.isSimulated {
				advice = "stop all but one agent for each GPU"
			}
		}
	}
	if ids == 0 {
		return nil
	}
	message := fmt.Sprintf("several agents have one id, such as %.48s, on %s", first, statustext.ListNames(hosts))
	return []Finding{New(AgentsShareID, "", message, advice).Of(ids)}
}
