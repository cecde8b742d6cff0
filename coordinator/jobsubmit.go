package coordinator

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/jobchange"
	"github.com/oomfleet/oomfleet/internal/lists"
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
	view := c.registry.View()
	versions := jobchange.ForInstalledVersions(view, origin, e.Cells, agents)
	for i, cells := range versions {
		cells = rollout.TieNewVersion(view, origin, cells, agents)
		versions[i] = rollout.ForInstalledTorch(view, origin, cells, agents)
	}
	return versions, err
}

// addUnknownCopies makes a new version of each copy of a matrix's job that the fleet does not know, and says so in a
// notice. It returns the agents' newest announcements.
func (c *Coordinator) addUnknownCopies(
	ctx context.Context, origin proto.Origin, e *matrix.Expansion, agents []proto.AgentInfo,
) ([]proto.AgentInfo, error) {
	workloads := map[proto.Pool]proto.Workload{}
	for _, cell := range e.Cells {
		pool := proto.PoolOf(origin, cell.GPU, cell.Driver)
		if _, seen := workloads[pool]; !seen && c.registry.View().Jobs.Known[cell.Workload.JobID(origin)] != nil {
			workloads[pool] = cell.Workload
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
		w, isAsked := workloads[a.Stack.Pool(a.Origin)]
		if !isAsked {
			continue
		}
		changed, err := c.addCopyOf(ctx, a, w)
		if err != nil {
			return nil, err
		}
		if changed != "" {
			message := fmt.Sprintf("the job has changed (%s), so it is measured anew", changed)
			e.Notices = append(e.Notices, matrix.Problem{Message: message})
		}
	}
	c.tellJobs(ctx, agents)
	return agents, c.noteAgentsJobs(ctx, agents)
}

// awaitLook has the agents of some pools look at their files, so that an edit just before a submission is not missed.
// It returns the newest announcements that it could get, and those of the agents that have not looked in time.
func (c *Coordinator) awaitLook(
	ctx context.Context, workloads map[proto.Pool]proto.Workload, agents []proto.AgentInfo,
) (newest, late []proto.AgentInfo) {
	look := c.now().UnixMilli()
	orders := map[proto.Pool]proto.Control{}
	for pool := range workloads {
		orders[pool] = proto.Control{Look: look}
	}
	c.tellJobs(ctx, agents)
	c.tell(ctx, orders)
	isAwaited := func(a proto.AgentInfo) bool {
		w, isAsked := workloads[a.Stack.Pool(a.Origin)]
		hasLooked := a.Looked >= look && jobchange.HasAnswered(c.registry.View(), a, w)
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

// addCopyOf makes a new version of the unknown copy that an agent has, if it has one, and says what has changed.
func (c *Coordinator) addCopyOf(ctx context.Context, a proto.AgentInfo, w proto.Workload) (string, error) {
	for {
		view := c.registry.View()
		has := jobchange.Installed(view, a, w)
		if has.Status != registry.JobChanged {
			return "", nil
		}
		job := view.Jobs.Known[has.Workload.JobID(a.Origin)]
		stored, err := c.putJob(ctx, jobchange.WithCopy(view, *job, has.State, c.now().UTC()))
		if stored || err != nil {
			return view.Jobs.DescribeChange(a.Origin, has.Workload, has), err
		}
	}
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

// withJobChange notes in a sweep what is new in its job, so that it gets a rollout report.
func withJobChange(v registry.View, sweep registry.AddSweep, agents []proto.AgentInfo) registry.AddSweep {
	if change := rollout.FindJobChange(v, sweep.Origin, sweep.Cells, agents); change != nil {
		sweep.Rollout = new(*cmp.Or(sweep.Rollout, &proto.Rollout{}))
		sweep.Rollout.Job = change
	}
	return sweep
}
