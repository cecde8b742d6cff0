package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// lookWait is how long a submission waits for the agents to look at its job's files, and lookPoll how often it
	// reads their answers.
	lookWait = 5 * time.Second
	lookPoll = 100 * time.Millisecond
)

// forInstalledJob returns the cells of a matrix for the agents' torch, and for each version of its job that they have
// at this moment; see jobchange.ForInstalledVersions.
func (c *Coordinator) forInstalledJob(
	ctx context.Context, origin proto.Origin, e *matrix.Expansion, agents []proto.AgentInfo,
) ([][]proto.Cell, error) {
	agents, err := c.addUnknownCopies(ctx, origin, e, agents)
	return forKnownVersions(c.registry.View(), origin, e.Cells, agents), err
}

// forKnownVersions is forInstalledJob without a look at the job's files.
func forKnownVersions(
	view registry.View, origin proto.Origin, all []proto.Cell, agents []proto.AgentInfo,
) [][]proto.Cell {
	versions := jobchange.ForInstalledVersions(view, origin, all, agents)
	for i, cells := range versions {
		cells = rollout.TieNewVersion(view, origin, cells, agents)
		versions[i] = rollout.ForInstalledTorch(view, origin, cells, agents)
	}
	return versions
}

// addUnknownCopies makes a new version of each copy of a matrix's job that has not been measured, and says so in a
// notice. It returns the agents' newest announcements.
func (c *Coordinator) addUnknownCopies(
	ctx context.Context, origin proto.Origin, e *matrix.Expansion, agents []proto.AgentInfo,
) ([]proto.AgentInfo, error) {
	workloads := map[proto.Pool][]proto.Workload{}
	for _, ofJob := range jobchange.GroupByJob(e.Cells) {
		cell := ofJob[0]
		if c.registry.View().Jobs.Known[cell.Workload.JobID(origin)] != nil {
			pool := proto.PoolOf(origin, cell.GPU, cell.Driver)
			workloads[pool] = append(workloads[pool], cell.Workload)
		}
	}
	if len(workloads) == 0 {
		return agents, nil
	}
	agents, late := c.awaitLook(ctx, workloads, agents)
	if len(late) > 0 {
		e.Notices = append(e.Notices, matrix.Problem{Message: describeLateAgents(late)})
	}
	for _, a := range agents {
		for _, w := range workloads[a.Stack.Pool(a.Origin)] {
			changed, err := c.addCopyOf(ctx, a, w)
			if err != nil {
				return nil, err
			}
			if changed != "" {
				message := fmt.Sprintf("the job has changed (%s), so it is measured anew", changed)
				e.Notices = lists.AddNew(e.Notices, matrix.Problem{Message: message})
			}
		}
	}
	c.tellJobs(ctx, agents)
	return agents, c.noteAgentsJobs(ctx, agents)
}

// awaitLook has the agents of some pools look at their files, so that an edit just before a submission is not missed.
// It returns the newest announcements that it could get, and those of the agents that have not looked in time.
func (c *Coordinator) awaitLook(
	ctx context.Context, workloads map[proto.Pool][]proto.Workload, agents []proto.AgentInfo,
) (newest, late []proto.AgentInfo) {
	look := c.now().UnixMilli()
	orders := map[proto.Pool]proto.Control{}
	for pool := range workloads {
		orders[pool] = proto.Control{Look: look}
	}
	c.tellJobs(ctx, agents)
	c.tell(ctx, orders)
	isAwaited := func(a proto.AgentInfo) bool {
		jobs, isAsked := workloads[a.Stack.Pool(a.Origin)]
		isUnanswered := func(w proto.Workload) bool { return !jobchange.HasAnswered(c.registry.View(), a, w) }
		hasLooked := a.Looked >= look && !slices.ContainsFunc(jobs, isUnanswered)
		return isAsked && a.WatchesJobs && !hasLooked
	}
	ctx, cancel := context.WithTimeout(ctx, lookWait)
	defer cancel()
	for ctx.Err() == nil && slices.ContainsFunc(agents, isAwaited) {
		pause(ctx, lookPoll, nil)
		if now, err := c.queue.Agents(ctx); err == nil {
			agents = now
		}
	}
	return agents, lists.Keep(agents, isAwaited)
}

func describeLateAgents(late []proto.AgentInfo) string {
	who := cmp.Or(late[0].Host, string(late[0].ID))
	if len(late) > 1 {
		who += fmt.Sprintf(" and %d more", len(late)-1)
	}
	const text = "%s did not check the job's files within %s: if you have just changed them, submit again in a minute"
	return fmt.Sprintf(text, who, lookWait)
}

// addCopyOf makes a new version of an agent's copy if the results are not known to hold for it, and says what has
// changed.
func (c *Coordinator) addCopyOf(ctx context.Context, a proto.AgentInfo, w proto.Workload) (string, error) {
	for {
		view := c.registry.View()
		survey := c.surveyOf(view)
		d, hasJob := survey.FindAgent(a, w)
		if !hasJob || (d.Status != registry.JobChanged && len(d.Unchecked) == 0) {
			return "", nil
		}
		reply, err := c.updateJobs(ctx, jobchange.Adopt(view, a.Origin, d.InstalledJob, c.now().UTC()))
		if reply.Accepted || err != nil {
			return survey.DescribeChange(d, w), err
		}
	}
}

// hasUndigestedResults reports whether some of these cells have results that do not say which files they come from,
// and all agents that might run them again would say so.
func (c *Coordinator) hasUndigestedResults(origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo) bool {
	view := c.registry.View()
	return slices.ContainsFunc(jobchange.GroupByJob(cells), func(ofJob []proto.Cell) bool {
		return wouldDigest(c.surveyOf(view), origin, ofJob, agents)
	})
}

// wouldDigest is hasUndigestedResults for the cells of one job on one GPU model and driver.
func wouldDigest(survey *jobchange.Survey, origin proto.Origin, cells []proto.Cell, agents []proto.AgentInfo) bool {
	asked := map[proto.CellID]bool{}
	for _, cell := range cells {
		asked[cell.ID()] = true
	}
	isAsked := func(r *registry.Record) bool { return asked[r.Key.Cell] && r.Settled != nil }
	w := cells[0].Workload
	pool := proto.PoolOf(origin, cells[0].GPU, cells[0].Driver)
	hasAgent := false
	for _, a := range lists.Keep(agents, func(a proto.AgentInfo) bool { return a.Stack.Pool(a.Origin) == pool }) {
		d, hasJob := survey.FindAgent(a, w)
		if !hasJob || !d.Workload.Equal(w) {
			continue
		}
		if !slices.ContainsFunc(survey.FindUndigested(d, []proto.AgentInfo{a}), isAsked) {
			return false
		}
		hasAgent = true
	}
	return hasAgent
}

// addVersions commits a sweep, and one more for each further version of its job that some hosts have. The reply is
// that of the first, and its notices name the others.
func (c *Coordinator) addVersions(
	ctx context.Context, first registry.AddSweep, versions [][]proto.Cell, agents []proto.AgentInfo, again bool,
) (SubmitReply, error) {
	reply, err := c.add(ctx, withJobChange(c.registry.View(), first, agents), again)
	if err != nil {
		return reply, err
	}
	for _, cells := range versions[1:] {
		sweep := first
		sweep.Cells = cells
		sweep.Rollout = nil
		sweep.Request = ""
		asked := matrix.Expansion{Name: sweep.Name, Search: sweep.Search, Cells: cells}
		sweep.ID = rollout.SweepID(sweep.Origin, &asked)
		other, err := c.add(ctx, withJobChange(c.registry.View(), sweep, agents), again)
		if err != nil {
			return reply, err
		}
		message := fmt.Sprintf("some hosts have another version of the job, which is in the sweep %s", other.Matrix.ID)
		reply.Notices = append(reply.Notices, matrix.Problem{Message: message})
	}
	return reply, nil
}

// withJobChange notes in a sweep what is new in its job, so that it gets a rollout report and runs every cell.
func withJobChange(v registry.View, sweep registry.AddSweep, agents []proto.AgentInfo) registry.AddSweep {
	sweep.RecordAll = jobchange.ReplacesResults(v, sweep.Origin, sweep.Cells)
	if change := rollout.FindJobChange(v, sweep.Origin, sweep.Cells, agents); change != nil {
		sweep.Rollout = new(*cmp.Or(sweep.Rollout, &proto.Rollout{}))
		sweep.Rollout.Job = change
	}
	return sweep
}
