package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/internal/refusal"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ErrUnknownSweep is returned for an id that names no sweep.
var ErrUnknownSweep = errors.New("there is no such sweep")

// RefusedError is returned when the registry refuses a command that a person asked for.
type RefusedError = refusal.Error

// ErrAgentsUnknown is returned when a request depends on the agents, and the queue does not say which there are.
var ErrAgentsUnknown = refusal.ErrAgentsUnknown

// SubmitRequest is a matrix as a person submits it.
type SubmitRequest struct {
	// Source is the matrix file, Set its overrides (matrix.Options.Set).
	Source string
	Set    []string
	// Question, if set, takes the place of all else but By: its one size is measured.
	Question *answer.Question
	// Origin is measured or simulated: which agents are to run it.
	Origin proto.Origin
	// Again makes a sweep of its own even if the same matrix was submitted
	// before: cells that failed are tried again, all others keep what they have.
	Again bool
	// Request is a key that the client makes up for this one request; empty for
	// none. The same again counts once, also with Again; see registry.Submission.
	// Without one, each request with Again is a sweep of its own.
	Request string
	// Remeasure makes a sweep of its own that runs finished cells again. A cell whose
	// runs have varied keeps the highest, unless Again is set too.
	//
	// Without a Source, it starts one sweep of cells that are out of date or missing on some GPU, and have not been
	// tried since the last change. Again then takes those too that have.
	Remeasure bool
	// OnlyOrigin limits such a request to the sweeps of Origin.
	OnlyOrigin bool
	// By is the name of the submitter's token, if there is one.
	By string
	// ReplacePolicy confirms that the matrix's rollout policy may replace one for another workload or other parameters.
	ReplacePolicy bool
}

// Submit expands a matrix and commits it as a sweep. Submitting the same matrix
// twice gives the same sweep and changes nothing, unless it was cancelled in
// between or the agents' torch was upgraded; the same request is one sweep whatever
// happens. It fails with matrix.Problems when the file is wrong, with a
// RefusedError, and as Registry.Propose does; only the leader can do it.
func (c *Coordinator) Submit(ctx context.Context, r SubmitRequest) (SubmitReply, error) {
	if r.Question != nil {
		return c.submitQuestion(ctx, *r.Question, r.By)
	}
	if r.Origin != proto.OriginMeasured && r.Origin != proto.OriginSimulated {
		return SubmitReply{}, &RefusedError{Why: fmt.Sprintf("a sweep's origin must be measured or simulated, not %q", r.Origin)}
	}
	if r.Remeasure && r.Source == "" && len(r.Set) == 0 {
		return c.remeasureOutdated(ctx, r)
	}
	if made := c.registry.View().Requested(r.Request); made != nil {
		if made.Origin != r.Origin || made.Source != r.Source || !slices.Equal(made.Set, r.Set) {
			return SubmitReply{}, otherRequest(made)
		}
		return c.made(made)
	}
	spec, err := matrix.Parse([]byte(r.Source), matrix.Options{Set: r.Set, New: true})
	if err != nil {
		return SubmitReply{}, err
	}
	team, err := ownership.CallerOf(ctx).ClaimMatrix(c.registry.View(), r.Origin, spec.Name)
	if err != nil {
		return SubmitReply{}, err
	}
	expansion, agents, err := c.expand(ctx, r, spec)
	if err != nil {
		return SubmitReply{}, err
	}
	versions, err := c.forInstalledJob(ctx, r.Origin, expansion, agents)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("submit matrix %s: %w", expansion.Name, err)
	}
	expansion.Cells = versions[0]
	previous := rollout.PolicyNamed(c.registry.View(), r.Origin, expansion.Name)
	if r.Remeasure && previous != nil && expansion.Rollout != nil {
		// Such a submission is often limited to one model with --set, which must not narrow the policy.
		expansion.Rollout = nil
		expansion.Notices = append(expansion.Notices, matrix.Problem{Message: fmt.Sprintf("the rollout policy %s stays as it is", previous.ID)})
	}
	protectOtherTeams(c.registry.View(), r, spec, expansion)
	if !r.Remeasure && c.hasUndigestedResults(r.Origin, expansion.Cells, agents) {
		r.Remeasure = true
		const message = "some results do not say which of the job's files they come from, so they are measured again"
		expansion.Notices = append(expansion.Notices, matrix.Problem{Message: message})
	}
	sweep := registry.AddSweep{
		ID: rollout.SweepID(r.Origin, expansion), Name: expansion.Name, Origin: r.Origin, Request: r.Request, By: r.By, Remeasure: r.Remeasure,
		Search: expansion.Search, Source: r.Source, Set: slices.Clone(r.Set), Cells: expansion.Cells,
		KeepVariation: r.Remeasure && !r.Again, Team: team, IgnoreEnv: spec.IgnoreEnv, UpperLimits: spec.UpperLimits,
	}
	if expansion.Rollout != nil {
		sweep.Rollout = &proto.Rollout{Policy: expansion.Rollout}
	}
	c.awaitVersions(ctx)
	if r.Remeasure && r.Again {
		if err := c.prepareToForget(ctx, r.Origin, versions); err != nil {
			return SubmitReply{}, fmt.Errorf("submit matrix %s: %w", sweep.Name, err)
		}
	}
	if err := c.discardCrashedChecks(ctx, sweep); err != nil {
		return SubmitReply{}, fmt.Errorf("submit matrix %s: %w", sweep.Name, err)
	}
	reply, err := c.addVersions(ctx, sweep, versions, agents, r.Again || r.Remeasure)
	if err != nil {
		return SubmitReply{}, fmt.Errorf("submit matrix %s: %w", sweep.Name, err)
	}
	reply.Notices = append(expansion.Notices, reply.Notices...)
	if r.Remeasure {
		reply.Notices = append(reply.Notices, c.remeasureUnnamedTwins(ctx, sweep)...)
		if err := c.measureWaitingSizesOf(ctx, r.Origin, jobchange.VersionsOf(sweep.Cells)); err != nil {
			reply.Notices = append(reply.Notices, matrix.Problem{Message: "cannot " + err.Error()})
		}
	}
	if sweep.Rollout != nil && previous != nil && previous.ID != reply.Matrix.ID {
		reply.Replaced = previous.ID
		reply.Notices = append(reply.Notices, matrix.Problem{Message: describeReplacement(rollout.DescribePolicy(previous), policyOf(sweep))})
	}
	c.log.Info("matrix submitted", "sweep", reply.Matrix.ID, "origin", sweep.Origin, "new", reply.New, "known", reply.Known, "settled", reply.Settled)
	return reply, nil
}

// prepareToForget comes before a sweep whose cells forget their earlier runs. It fails if another team shares them.
func (c *Coordinator) prepareToForget(ctx context.Context, origin proto.Origin, versions [][]proto.Cell) error {
	if err := ownership.CallerOf(ctx).CheckForgetting(c.registry.View(), origin, versions); err != nil {
		return err
	}
	return c.discardStaleChecks(ctx, origin, versions[0])
}

// versionWait is how long a submission waits for a new cluster's leader to learn its members' versions, which takes about a second.
const versionWait = 5 * time.Second

// awaitVersions waits until every member's command version is known. Until then, a sweep would lose what only
// the newest format can hold.
func (c *Coordinator) awaitVersions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, versionWait)
	defer cancel()
	for ctx.Err() == nil {
		view := c.registry.View()
		if !slices.ContainsFunc(slices.Collect(maps.Values(view.Members)), func(m registry.Member) bool { return m.CommandVersion == 0 }) {
			return
		}
		select {
		case <-ctx.Done():
		case <-c.registry.Changed(view.AppliedIndex):
		}
	}
}

// request commits a command, and fails with a RefusedError if the registry refuses it. In a cluster that has just
// started, every member counts as an older build until the leader has learned its version, so it may wait for that.
func (c *Coordinator) request(ctx context.Context, cmd registry.Command) (registry.Reply, error) {
	reply, err := c.registry.Propose(ctx, cmd)
	if errors.Is(err, registry.ErrOldMember) {
		c.awaitVersions(ctx)
		reply, err = c.registry.Propose(ctx, cmd)
	}
	if err == nil && reply.Refused != "" {
		err = &RefusedError{Why: reply.Refused}
	}
	return reply, err
}

// policyOf returns the rollout policy of a submission that has one.
func policyOf(add registry.AddSweep) rollout.Policy {
	return rollout.DescribePolicy(&registry.Sweep{Name: add.Name, Origin: add.Origin, Source: add.Source, Set: add.Set, Rollout: add.Rollout})
}

func describeReplacement(old, next rollout.Policy) string {
	text := fmt.Sprintf("this replaces the rollout policy %s", old.Sweep.ID)
	if old.By != "" {
		text += ", submitted by the token " + old.By
	}
	if old.GPU == next.GPU {
		return text
	}
	return fmt.Sprintf("%s, which covered %s; the new one covers %s (to keep both, give them different names)",
		text, rollout.DescribeCoverage(old.GPU), rollout.DescribeCoverage(next.GPU))
}

// freeID is the submission's id, or the first of id-2, id-3, ... that is not used up. A cancelled sweep stays
// cancelled, a policy that has ended or was replaced stays so, and with again every sweep stays as it is.
func freeID(v registry.View, add registry.AddSweep, again bool) proto.MatrixID {
	usedUp := func(s *registry.Sweep) bool {
		r := v.RolloutOf(s)
		if again || s.Cancelled || r != nil && r.Ended {
			return true
		}
		if rollout.WasAbandoned(v, s) || changesClaims(v, s, add) {
			return true
		}
		// On a fleet with one model, a policy for that model and one for all have the same cells.
		return s.Standing() && add.Rollout != nil && add.Rollout.Policy != nil && rollout.DescribePolicy(s).GPU != policyOf(add).GPU
	}
	id := add.ID
	for n := 2; v.Sweeps[id] != nil && usedUp(v.Sweeps[id]); n++ {
		id = proto.MatrixID(fmt.Sprintf("%s-%d", add.ID, n))
	}
	return id
}

// changesClaims reports whether a submission's workload.ignore_env or workload.upper_limits would be lost if a known
// sweep stood for it.
func changesClaims(v registry.View, known *registry.Sweep, add registry.AddSweep) bool {
	if !known.IsByHand() {
		return false
	}
	differs := func(s *registry.Sweep) bool {
		isSame := func(a, b proto.UpperLimit) bool { return a.Name == b.Name && slices.Equal(a.Tested, b.Tested) }
		return !slices.Equal(s.IgnoreEnv, add.IgnoreEnv) || !slices.EqualFunc(s.UpperLimits, add.UpperLimits, isSame)
	}
	return differs(known) || differs(v.LastSubmitted(known.Origin, known.Name))
}

// Cancel stops a sweep and takes the tasks of cells that nobody else wants out
// of the queue; it says how many those are. Agents are told to end their runs of
// them; a result that comes all the same is kept as late. Cancelling twice is
// harmless. It fails with ErrUnknownSweep and as Registry.Propose does.
func (c *Coordinator) Cancel(ctx context.Context, id proto.MatrixID) (closed int, err error) {
	if c.registry.View().Sweeps[id] == nil {
		return 0, fmt.Errorf("cancel %q: %w", id, ErrUnknownSweep)
	}
	reply, err := c.request(ctx, registry.Command{CancelSweep: &registry.CancelSweep{ID: id}})
	if err != nil {
		return 0, fmt.Errorf("cancel sweep %s: %w", id, err)
	}
	pools := make(map[proto.Pool][]proto.TaskID)
	for _, t := range reply.Closed {
		pools[t.Pool()] = append(pools[t.Pool()], t.ID)
	}
	for _, pool := range slices.Sorted(maps.Keys(pools)) {
		if err := c.queue.Remove(ctx, pool, pools[pool]); err != nil {
			c.log.Warn("cannot remove a cancelled sweep's tasks from NATS, will retry", "sweep", id, "error", err)
		}
		// After they are out of the queue, or an agent would get the next one.
		c.dispatch.Stop(ctx, pool, pools[pool], reply.Index)
	}
	c.log.Info("sweep cancelled", "sweep", id, "closed", len(reply.Closed))
	return len(reply.Closed), nil
}

// addOriginHint adds to a matrix's problems that no agent counts for it, if all have another origin.
func addOriginHint(err error, origin proto.Origin, agents []proto.AgentInfo) error {
	problems, isOfMatrix := errors.AsType[matrix.Problems](err)
	hasOrigin := func(a proto.AgentInfo) bool { return a.Origin == origin }
	if !isOfMatrix || len(agents) == 0 || slices.ContainsFunc(agents, hasOrigin) {
		return err
	}
	hint := fmt.Sprintf("no agent has the origin %s; to use those that are online, submit with the origin %s",
		origin, agents[0].Origin)
	return append(problems, matrix.Problem{Message: hint})
}
