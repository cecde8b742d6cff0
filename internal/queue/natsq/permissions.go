package natsq

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/nats-io/nats.go"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
)

// User is one user of the NATS server, as its configuration has it.
type User struct {
	// NKey is the public half of the user's key; Note says who it is.
	NKey, Note string
	// Publish and Subscribe are all that the user may; both empty is
	// everything in the account.
	Publish, Subscribe []string
}

// Grant is what an agent's credential is for.
type Grant struct {
	// Pools are the agent's stacks: one for each driver that it may run
	// under. None is any pool, for a fleet whose agents trust one another.
	Pools []proto.Pool
	// Agent is the card's agent; empty is any of those pools.
	Agent proto.AgentID
}

// CoordinatorUser may everything: it makes the streams, publishes tasks and
// reads results.
func CoordinatorUser(nkey string) User { return User{NKey: nkey, Note: "a coordinator"} }

// An agent's machine runs other people's workloads, so whoever reads its credential must
// not reach another stack. Each agent is a user with six subjects a stack, in the
// server's own configuration: no operator, resolver or JWT. Hence coordinators make and
// mend the consumers, which needs rights over whole streams. The server guards a result's
// subject, Report.Result compares that with the content, and intake compares the stack with the
// task's cell: each check alone stops a stolen key. The price: a driver is named in its
// agents' entries before they can run under it, and agents of one stack are kept apart
// only by keys that name a card. A server with JWTs can carry the same permissions.
//
// AgentUser may pull the tasks of its own pools, say what became of them, hear
// what coordinators tell those pools, report
// under its own pool and name, and announce itself. It may make, change, list
// or read nothing else: no stream, no other pool's tasks, no results.
func AgentUser(nkey string, g Grant) User {
	u := User{NKey: nkey, Note: "an agent", Subscribe: []string{inboxOf(nkey) + ".>"}}
	agent := cmp.Or(string(g.Agent), "*")
	pools := g.Pools
	if len(pools) == 0 {
		pools = []proto.Pool{"*"}
	}
	for _, pool := range pools {
		durable := "*"
		if pool != "*" {
			durable = durableOf(pool)
		}
		u.Publish = append(u.Publish, infoSubject(TasksStream, durable), nextSubject(TasksStream, durable))
		u.Publish = append(u.Publish, ackSubjects(TasksStream, durable)...)
		u.Publish = append(u.Publish, resultPrefix+string(pool)+"."+agent)
		u.Subscribe = append(u.Subscribe, controlPrefix+string(pool))
	}
	u.Publish = append(u.Publish, presencePrefix+agent)
	return u
}

// Authorization is the part of a nats-server configuration that lets these
// users in and nobody else.
func Authorization(users []User) string {
	var b strings.Builder
	b.WriteString("authorization {\n  users = [\n")
	for _, u := range users {
		for _, line := range strings.Split(strings.TrimSpace(u.Config()), "\n") {
			b.WriteString("    " + line + "\n")
		}
	}
	b.WriteString("  ]\n}\n")
	return b.String()
}

// Config is one user in the form of a nats-server configuration.
func (u User) Config() string {
	if len(u.Publish)+len(u.Subscribe) == 0 {
		return fmt.Sprintf("{ nkey: %s } # %s\n", u.NKey, u.Note)
	}
	return fmt.Sprintf("{ nkey: %s, permissions: { # %s\n    publish: [%s]\n    subscribe: [%s]\n} }\n", u.NKey, u.Note, quoted(u.Publish), quoted(u.Subscribe))
}

func quoted(subjects []string) string {
	return strings.Join(lists.Map(subjects, func(s string) string { return `"` + s + `"` }), ", ")
}

func infoSubject(stream, durable string) string {
	return "$JS.API.CONSUMER.INFO." + stream + "." + durable
}
func nextSubject(stream, durable string) string {
	return "$JS.API.CONSUMER.MSG.NEXT." + stream + "." + durable
}

// ackSubjects returns both forms of a consumer's acknowledgements. With the feature flag js_ack_fc_v2, a server puts
// its domain and a hash of the account first. That form is longer, so neither pattern matches the other form of
// another consumer.
func ackSubjects(stream, durable string) []string {
	consumer := stream + "." + durable
	return []string{"$JS.ACK." + consumer + ".*.*.*.*.*", "$JS.ACK.*.*." + consumer + ".*.*.*.*.>"}
}

// refuse ends the calls that the server does not let this credential make. The
// server says so beside the call, which would else wait for an answer in vain.
func (q *Queue) refuse(err error) {
	if !errors.Is(err, nats.ErrPermissionViolation) {
		return
	}
	_, rest, _ := strings.Cut(err.Error(), `"`)
	subject, _, _ := strings.Cut(rest, `"`)
	if strings.HasPrefix(subject, controlPrefix) && q.cfg.Agent {
		// A credential of before agents listened: it works all the same.
		q.cfg.Log.Warn("these NATS credentials cannot receive control messages: cancelled runs will not stop early, and draining needs SIGTERM", "subject", subject)
		return
	}
	cause := refused{fmt.Errorf("these NATS credentials may not use %s: use those for this agent's GPU and driver, or add the permission (fleetctl secure nkey prints it)", subject)}
	cause.error = failure.Mark(cause.error, proto.FailureKey)
	endsAll := strings.Contains(err.Error(), "Subscription")
	if !q.cfg.Agent && strings.HasPrefix(subject, "$JS.API.STREAM.INFO.") { // the first thing that a coordinator asks
		cause, endsAll = refused{fmt.Errorf("%w (it may not use %s)", ErrNotCoordinator, subject)}, true
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for w := range q.waits {
		if endsAll || slices.Contains(w.subjects, subject) {
			w.cancel(cause)
		}
	}
}
