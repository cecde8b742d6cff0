package toyfleet

import (
	"context"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/proto"
)

func (r *Rig) Publish(_ context.Context, tasks []proto.Task) (int, error) {
	r.Tasks = append(r.Tasks, tasks...)
	return len(tasks), nil
}

func (r *Rig) Waiting(context.Context) (map[proto.TaskID]bool, error) {
	ids := map[proto.TaskID]bool{}
	for _, task := range r.Tasks {
		ids[task.ID] = true
	}
	return ids, nil
}

func (r *Rig) Remove(_ context.Context, _ proto.Pool, ids []proto.TaskID) error {
	r.Tasks = slices.DeleteFunc(r.Tasks, func(task proto.Task) bool { return slices.Contains(ids, task.ID) })
	return nil
}

func (r *Rig) NextReport(context.Context) (queue.Report, error) { return nil, queue.ErrClosed }

func (r *Rig) ReportsPending(context.Context) (int, error) { return 0, nil }

func (r *Rig) Room(context.Context) error { return nil }

func (r *Rig) Unserved() error { return nil }

func (r *Rig) SignedOff() []proto.AgentInfo { return r.Departed }

func (r *Rig) Agents(context.Context) (online []proto.AgentInfo, _ error) {
	for _, g := range r.GPUs {
		a := g.Info()
		if r.Now.Before(g.asideUntil) && !g.aside.OwnTorch {
			a.State, a.Reason = proto.AgentWaiting, g.aside.Reason
			a.Cause = proto.StopSetAside
		}
		if g.Busy {
			a.State, a.Reason = proto.AgentWaiting, "another process uses the GPU"
			a.Cause = proto.StopOtherJobs
		}
		if !g.Offline {
			online = append(online, a)
		}
	}
	return online, nil
}

func (r *Rig) Tell(_ context.Context, pool proto.Pool, c proto.Control) error {
	for _, g := range r.GPUs {
		hears := !g.Offline && !g.deaf
		if !hears || g.Info().Stack.Pool(proto.OriginSimulated) != pool {
			continue
		}
		g.Job.hear(c)
		for _, run := range c.Runs {
			if key := fmt.Sprint(run.Task.ID, " ", run.Task.Fence); slices.Contains(run.Agents, g.ID) && !g.Taken[key] {
				g.direct = append(g.direct, run.Task)
				g.Taken[key] = true
			}
		}
		for _, order := range c.SetAside {
			if order.Agent == g.ID {
				g.aside = order
				g.asideUntil = r.Now.Add(proto.SetAsideFor)
			}
		}
	}
	return nil
}
