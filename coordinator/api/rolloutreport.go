package api

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/cache"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// RolloutList is the answer of the list of rollouts.
type RolloutList struct {
	Rollouts []RolloutSummary  `json:"rollouts"`
	Blocked  []rollout.Blocked `json:"blocked"`
	Position
}

// RolloutSummary is the beginning of the report on one sweep.
type RolloutSummary struct {
	diff.Lead
	Sweep        proto.MatrixRef `json:"sweep"`
	Origin       proto.Origin    `json:"origin"`
	Submitted    time.Time       `json:"submitted"`
	Before       proto.MatrixID  `json:"before"`
	BeforeDriver string          `json:"before_driver"`
}

// Rollouts lists the conclusions of all rollouts, the newest first, and the policies that cannot start a sweep.
func (c *Client) Rollouts(ctx context.Context) (RolloutList, error) {
	return ask[RolloutList](ctx, c, http.MethodGet, "/v1/rollouts", nil)
}

// rollouts keeps what the list of rollouts needs between requests.
type rollouts struct {
	*adviser
	policies rollout.Policies
	leads    cache.Cache[leadKey, diff.Lead]
}

// leadKey changes whenever a conclusion can: with the verdict, or with a new fit on one of its two stacks.
type leadKey struct {
	sweep            proto.MatrixID
	verdict          proto.SweepVerdict
	restored, fitted uint64
}

// listWithin bounds the time that one list spends on new conclusions. The next list continues the work.
const listWithin = 15 * time.Second

func (r *rollouts) list(ctx context.Context) RolloutList {
	view, at := r.look()
	out := RolloutList{Rollouts: []RolloutSummary{}, Blocked: r.policies.Blocked(view, r.onlineAgents(ctx), time.Now()), Position: at}
	fitted := map[[2]string]uint64{}
	for _, set := range view.Coefficients {
		if len(set.Models) > 0 {
			fitted[[2]string{set.Models[0].Group.GPU, set.Models[0].Group.Driver}] += set.Index
		}
	}
	ctx, cancel := context.WithTimeout(ctx, listWithin)
	defer cancel()
	for _, s := range r.tally.SweepList(view) {
		if s.Rollout == nil || s.Rollout.Verdict == nil || s.Rollout.Trigger != nil && s.Rollout.Trigger.Repeats > 0 {
			continue
		}
		v := *s.Rollout.Verdict
		key := leadKey{s.Matrix.ID, v, view.Restored, fitted[[2]string{v.From.GPU, v.From.Driver}] + fitted[[2]string{v.To.GPU, v.To.Driver}]}
		lead, err := r.leads.Load(key, cache.Limit{Values: 4096, Weight: 4096}, func() (diff.Lead, int, error) {
			if ctx.Err() != nil {
				return diff.Lead{}, 0, ctx.Err()
			}
			q := compareSweepsQuery{After: string(s.Matrix.ID), Before: string(v.Base), BeforeDriver: v.From.Driver, Margin: int64(v.Margin), Confidence: v.Confidence}
			found, err := r.compare(ctx, q, false)
			return found.Report.Lead, 1, err
		})
		if err != nil {
			lead = diff.Lead{Change: diff.DescribeChange(v.From, v.To), Action: diff.ActionUnknown,
				Conclusion: "No conclusion yet: run fleetctl matrix diff " + string(s.Matrix.ID)}
		}
		out.Rollouts = append(out.Rollouts, RolloutSummary{lead, s.Matrix, s.Origin, s.Submitted, v.Base, v.From.Driver})
	}
	return out
}

// askFleet makes one side of a comparison use the same answers as /v1/quota.
func askFleet(a quota.Adviser, side *diff.Side, findLongest bool) {
	question := func(c proto.CellReport) quota.Question {
		subject := quota.Subject{Workload: c.Workload.Name, Params: c.Workload.Params, GPU: c.GPU, Driver: c.Driver, ChunkSize: c.ChunkSize, Env: c.Env}
		q := quota.Question{Subject: subject, SeqLen: c.SeqLen, Batch: c.Batch, Kind: c.QuotaKind, Origin: c.Origin, Torch: c.Torch}
		if c.Stack != nil {
			q.Torch = c.Stack.Torch
		}
		return q
	}
	side.Size = func(c proto.CellReport) (diff.Size, bool) {
		replicas, err := a.ReplicasOn(question(c), 0)
		answer := replicas.At
		if err != nil { // the job does not fit the card, or the card is not known
			answer, err = a.Recommend(question(c))
		}
		return diff.Size{Cap: answer.AllocatorCap, Reserve: answer.Card, Card: answer.CardTotal, JobsPerCard: replicas.Replicas}, err == nil
	}
	side.Longest = func(c proto.CellReport) int {
		if !findLongest {
			return 0
		}
		if largest, err := a.FindLargest(question(c), 0); err == nil && largest.LimitedBy != "domain" {
			return largest.Value
		}
		return 0
	}
}

// addHosts adds where and when a side's cells ran. The registry stores only the ids of agents, so an agent
// that is no longer online is named by its id.
func addHosts(v registry.View, side *diff.Side, online []proto.AgentInfo) {
	hostOf, hosts := map[proto.AgentID]string{}, map[string]bool{}
	for _, a := range online {
		hostOf[a.ID] = a.Host
	}
	for _, c := range side.Report.Cells {
		if side.Driver != "" && c.Driver != side.Driver {
			continue
		}
		for _, run := range v.Records.Get(registry.Key{Origin: c.Origin, Cell: c.ID}).Runs {
			hosts[cmp.Or(hostOf[run.Agent], "agent "+string(run.Agent))] = true
			if run.AppliedTime.After(side.Finished) {
				side.Finished = run.AppliedTime
			}
		}
	}
	side.Hosts = slices.Sorted(maps.Keys(hosts))
}
