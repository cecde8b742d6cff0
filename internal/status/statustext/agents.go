package statustext

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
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

// particulars match what differs between agents with one cause: ids, amounts and quoted names.
var particulars = lazyregexp.New(`"[^"]*"|\S*\d\S*`)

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
	if a.State == proto.AgentDraining {
		return Draining
	}
	switch a.Cause {
	case proto.StopSetAside:
		return SetAside
	case proto.StopOtherJobs:
		return OtherJobs
	case proto.StopStore:
		return Store
	case proto.StopQueue:
		return Queue
	}
	return Fault
}

// Cause returns the code of the group's kind. It is empty for agents that are draining.
func (g Group) Cause() proto.StopCause {
	if g.Kind == Draining {
		return ""
	}
	return cmp.Or(g.Agents[0].Cause, proto.StopFault)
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
		how := g.Agents[0].Failure
		if IsFaultOfStore(how) {
			return StoreAdvice(how)
		}
		return PathAdvice(how)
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

// IsFaultOfStore reports whether the trace store has itself answered with a failure, so that no path to it is to blame.
func IsFaultOfStore(how proto.Failure) bool {
	return how == proto.FailureFull || how == proto.FailureNoBucket
}

// StoreAdvice returns the next step for an error of the trace store.
func StoreAdvice(how proto.Failure) string {
	switch how {
	case proto.FailureFull:
		return "free some space in it"
	case proto.FailureClock:
		return "check NTP on the coordinators and the store"
	case proto.FailureNotRunning:
		return "start it"
	case proto.FailureNoBucket:
		return "restore its bucket, or run fleetctl trace heal"
	case proto.FailureNoFolder:
		return "check that its folder is mounted"
	}
	return CheckCoordinator
}

// PathAdvice returns the next step for a machine that cannot use a service, which may work for others.
func PathAdvice(how proto.Failure) string {
	switch how {
	case proto.FailureClock:
		return "check NTP on that machine"
	case proto.FailureKey:
		return "check the key on that machine"
	case proto.FailureNoFolder:
		return "check that the folder is mounted on that machine"
	}
	return "check the network path from that machine"
}

// DistinctWaits keeps one wait for each cause. A trace store that fails the leader and the agents of
// several GPU models is one cause.
func DistinctWaits(waits []proto.Wait) []proto.Wait {
	causeOf := func(w proto.Wait) string {
		if w.Cause == proto.StopStore {
			return StoreName
		}
		return w.Message
	}
	return lists.Map(lists.Group(waits, causeOf), func(same []proto.Wait) proto.Wait { return same[0] })
}
