package statustext

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/inventory"
	"github.com/oomfleet/oomfleet/proto"
)

// Kind is why agents take no work.
type Kind int

// The kinds of causes. Store and Queue are no fault of the agents.
const (
	Store Kind = iota
	Queue
	OtherJobs
	SetAside
	Draining
	// Fault is a cause that only the agent's own words describe.
	Fault
	// Various stands for the rarest causes of a fleet that has too many to list.
	Various
)

// mostFaults is how many causes of the kind Fault get a group of their own.
const mostFaults = 3

var (
	// These match the reasons that package agent announces, also in earlier releases.
	storeReason     = lazyregexp.New(`waits to be delivered: store the trace: `)
	queueReason     = lazyregexp.New(`waits to be delivered: report the result: |^take a task: `)
	otherJobsReason = lazyregexp.New(`^(process \d|processes |another process |graphics programs )`)
	// particulars match what differs between agents with one cause: ids, amounts and quoted names.
	particulars = lazyregexp.New(`"[^"]*"|\S*\d\S*`)
)

// Group is the agents that take no work for one cause.
type Group struct {
	Kind Kind
	// Key tells groups apart, and stays the same while agents come and go.
	Key    string
	Agents []proto.AgentInfo
}

// TakesWork reports whether an online agent runs cells.
func TakesWork(a proto.AgentInfo) bool {
	return a.State != proto.AgentQuarantined && a.State != proto.AgentDraining && a.State != proto.AgentWaiting
}

// OfAgent returns the cause of one agent that takes no work.
func OfAgent(a proto.AgentInfo) Group { return Group{kindOf(a), keyOf(a), []proto.AgentInfo{a}} }

// GroupAgents groups the agents that take no work by cause, the largest group first.
func GroupAgents(agents []proto.AgentInfo) []Group {
	stopped := lists.Keep(agents, func(a proto.AgentInfo) bool { return !TakesWork(a) })
	groups := lists.Map(lists.Group(stopped, keyOf), func(same []proto.AgentInfo) Group {
		return Group{kindOf(same[0]), keyOf(same[0]), same}
	})
	slices.SortFunc(groups, func(a, b Group) int {
		return cmp.Or(len(b.Agents)-len(a.Agents), cmp.Compare(a.Key, b.Key))
	})
	return joinRareFaults(groups)
}

func joinRareFaults(groups []Group) (kept []Group) {
	rare := Group{Kind: Various, Key: "the rarest of many faults"}
	faults := 0
	for _, g := range groups {
		if g.Kind == Fault {
			faults++
		}
		if g.Kind == Fault && faults > mostFaults {
			rare.Agents = append(rare.Agents, g.Agents...)
		} else {
			kept = append(kept, g)
		}
	}
	if len(rare.Agents) > 0 {
		kept = append(kept, rare)
	}
	return kept
}

func kindOf(a proto.AgentInfo) Kind {
	switch {
	case a.State == proto.AgentDraining:
		return Draining
	case a.Reason == inventory.SetAsideReason:
		return SetAside
	case a.State == proto.AgentWaiting && otherJobsReason().MatchString(a.Reason):
		return OtherJobs
	case storeReason().MatchString(a.Reason):
		return Store
	case queueReason().MatchString(a.Reason):
		return Queue
	}
	return Fault
}

func keyOf(a proto.AgentInfo) string {
	switch kindOf(a) {
	case Store:
		return StoreName
	case Queue:
		return QueueName
	case OtherJobs:
		return "other jobs"
	case Draining:
		return string(a.State)
	}
	return string(a.State) + separator + particulars().ReplaceAllString(OneLine(a.Reason), "#")
}

// IsService reports whether the cause is the trace store or NATS.
func (g Group) IsService() bool { return g.Kind == Store || g.Kind == Queue }

// Summary says what is wrong, and where.
func (g Group) Summary() string {
	hosts := ListHosts(g.Agents)
	count := lists.Counted(len(g.Agents), "agent")
	verb := "are"
	if len(g.Agents) == 1 {
		verb = "is"
	}
	switch g.Kind {
	case Store:
		return StoreName + " takes no recordings from " + hosts
	case Queue:
		return QueueName + " fails for " + hosts
	case OtherJobs:
		return "other jobs use the GPUs of " + hosts
	case SetAside:
		return fmt.Sprintf("%s %s set aside on %s", lists.Counted(len(g.Agents), "odd GPU"), verb, hosts)
	case Various:
		return fmt.Sprintf("%s %s stopped for other reasons on %s", count, verb, hosts)
	}
	return fmt.Sprintf("%s %s %s on %s", count, verb, g.Agents[0].State, hosts)
}

// Detail is the whole reason that the first of the agents gives. It is empty where the summary says it all.
func (g Group) Detail() string {
	if g.Kind == SetAside || g.Kind == Various {
		return ""
	}
	return g.Agents[0].Reason
}

// Advice is the next step.
func (g Group) Advice() string {
	switch g.Kind {
	case Store:
		if IsStoreFull(g.Detail()) {
			return StoreAdvice(g.Detail())
		}
		return PathAdvice(g.Detail())
	case Queue:
		return "check the NATS server, and the route to it"
	case OtherJobs:
		return "work resumes once they are idle"
	case Draining:
		return "start other agents"
	}
	return "see fleetctl agents list"
}

// These begin the messages about a service that fails, and are the keys of the agents that it stops.
const (
	StoreName = "the trace store"
	QueueName = "NATS"
)

// CheckCoordinator is the next step for a fault that all coordinators have, and whose cause is not known.
const CheckCoordinator = "run fleetctl config check on a coordinator"

// CheckQueueMajority is the next step for streams without a leader, while it is not known why they have none.
const CheckQueueMajority = "check that most NATS servers run and reach each other"

// IsStoreFull reports whether the text of an error says that the trace store has no room.
func IsStoreFull(chain string) bool { return strings.Contains(chain, "trace store is full") }

func isWrongClock(chain string) bool { return strings.Contains(chain, "clock differs") }

// StoreAdvice returns the next step for an error of the trace store, of which only the text is known.
func StoreAdvice(chain string) string {
	switch {
	case IsStoreFull(chain):
		return "free some space in it"
	case isWrongClock(chain):
		return "check NTP on the coordinators and the store"
	case strings.Contains(chain, "connection refused"):
		return "start it"
	}
	return CheckCoordinator
}

// refusedKey matches the errors in which S3 or NATS turn a machine away.
var refusedKey = lazyregexp.New(`access key|secret key|session token|credentials|rights`)

// PathAdvice returns the next step for a machine that cannot use a service, which may work for others.
func PathAdvice(chain string) string {
	switch {
	case isWrongClock(chain):
		return "check NTP on that machine"
	case refusedKey().MatchString(chain):
		return "check the key on that machine"
	}
	return "check the network path from that machine"
}

// DistinctWaits keeps one wait for each cause. A trace store that fails the leader and the agents of
// several GPU models is one cause.
func DistinctWaits(waits []proto.Wait) []proto.Wait {
	causeOf := func(w proto.Wait) string {
		if strings.HasPrefix(w.Message, StoreName) {
			return StoreName
		}
		return w.Message
	}
	return lists.Map(lists.Group(waits, causeOf), func(same []proto.Wait) proto.Wait { return same[0] })
}
