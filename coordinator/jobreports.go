package coordinator

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/inventory"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/suspicion"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/coordinator/recovery"
	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// judgeTime is how long the leader compares reports with its answers at each audit. The rest wait for the next.
	judgeTime = time.Second
	// questionTime bounds one answer, which may need the trace store and a replay.
	questionTime = 30 * time.Second
	// saveEvery is how often further reports of known suspicions are written to the raft log.
	saveEvery = time.Minute
	// lastSaveTime is how long a leader that stops may take to store the reports that it has accepted.
	lastSaveTime = 2 * time.Second
)

// TakeJobReport keeps a valid report, whose question names its origin, until the leader has looked at it. token is the
// name of its sender's. It does not block.
func (c *Coordinator) TakeJobReport(report jobreport.Report, token string) {
	c.jobReports.Add(report, token, c.now().UTC())
}

// reportTerm turns reports into suspicions, and has their sizes measured, during one term of leadership.
type reportTerm struct {
	*Coordinator
	index    quota.Index
	policies rollout.Policies
	unsaved  suspicion.Unsaved
	saved    time.Time
	// followed is the raft index at which the reported sizes were last looked at.
	followed uint64
	// uses counts the reports of the sizes whose quotas a run would lower.
	uses suspicion.Uses
	// rollouts knows after which of them the sizes that were asked for have been measured again.
	rollouts jobstatus.FollowedRollouts
}

func (c *Coordinator) newReportTerm() *reportTerm {
	return &reportTerm{Coordinator: c, unsaved: suspicion.Unsaved{}, uses: suspicion.Uses{}}
}

// run works beside the leader's loop, so that no replay for a report holds up a sweep.
func (t *reportTerm) run(ctx context.Context) error {
	defer t.saveLast(ctx)
	for pause(ctx, t.cfg.AuditEvery, nil); ctx.Err() == nil; pause(ctx, t.cfg.AuditEvery, nil) {
		err := t.round(ctx)
		if stepDown(err) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			t.log.Warn("cannot act on what jobs have reported, will retry", "error", err)
		}
	}
	return nil
}

// saveLast stores the reports that are still in memory when the term ends, or else says that it could not.
func (t *reportTerm) saveLast(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), lastSaveTime) // the term's context has ended
	defer cancel()
	t.judge(ctx)
	t.saved = time.Time{}
	err := t.save(ctx)
	if lost := len(t.unsaved) + t.jobReports.Len(); lost > 0 {
		t.log.Warn("this coordinator no longer leads, and could not store some job reports",
			"sizes", lost, "error", err)
	}
}

func (t *reportTerm) round(ctx context.Context) error {
	if err := t.store(ctx); err != nil {
		return err
	}
	if err := t.followSizes(ctx); err != nil {
		return err
	}
	if err := t.measureUsedSize(ctx); err != nil {
		return err
	}
	return t.followRollouts(ctx)
}

func (t *reportTerm) store(ctx context.Context) error {
	t.judge(ctx)
	return t.save(ctx)
}

func (t *reportTerm) judge(ctx context.Context) {
	began := t.now()
	for left := t.jobReports.Len(); left > 0 && t.now().Sub(began) < judgeTime; left-- {
		reports, _ := t.jobReports.Take() // only this goroutine takes any
		view := t.registry.View()
		ask := func(q answer.Question) (answer.Recommendation, error) { return t.answer(ctx, view, q) }
		switch s, isSuspect := suspicion.Judge(view, reports, ask); {
		case !isSuspect:
		case s.Kind == suspicion.LooseQuota:
			t.uses.Add(s)
		default:
			t.unsaved.Add(s)
		}
	}
	t.unsaved.Trim()
	t.uses.Trim(t.now())
	if dropped := t.jobReports.TakeDropped(); dropped > 0 {
		t.log.Warn("jobs of too many sizes ran out of memory at once, so some reports were only counted",
			"reports", dropped)
	}
}

// answer returns what the API would. Without the trace store, it is an estimate.
func (t *reportTerm) answer(ctx context.Context, v registry.View, q answer.Question) (answer.Recommendation, error) {
	return t.answerWith(ctx, &t.index, v, q)
}

func (c *Coordinator) answerWith(
	ctx context.Context, index *quota.Index, v registry.View, q answer.Question,
) (a answer.Recommendation, err error) {
	ctx, cancel := context.WithTimeout(ctx, questionTime)
	defer cancel()
	programs := c.Programs()
	adviser := quota.Adviser{View: v, Index: index, Now: c.now(), Stop: func() bool { return ctx.Err() != nil }}
	adviser.Agents = sync.OnceValue(func() []proto.AgentInfo {
		return inventory.List(v, inventory.LastOnline(v), nil, c.now())
	})
	adviser.Library = quota.Library{
		Answers: &programs.Answers,
		Family: func(digest proto.Digest) (*allocator.Family, error) {
			return programs.Family(ctx, c.traces, digest)
		},
		Recording: func(digest proto.Digest) (*allocator.Program, error) {
			return programs.Recording(ctx, c.traces, digest)
		},
	}
	err = c.panics.Do(recovery.Replay, "a backup (fleetctl cluster backup)", func() (err error) {
		a, err = adviser.Recommend(q)
		return err
	})
	if err == nil {
		err = ctx.Err()
	}
	if err != nil {
		return answer.Recommendation{}, err
	}
	return a, nil
}

// save stores new suspicions at once.
func (t *reportTerm) save(ctx context.Context) error {
	view := t.registry.View()
	if len(t.unsaved) == 0 {
		return nil
	}
	if t.now().Sub(t.saved) < saveEvery && !t.unsaved.HasNews(view) {
		return nil
	}
	if err := t.updateSuspicions(ctx, t.unsaved.Save(view)); err != nil {
		return err
	}
	clear(t.unsaved)
	t.saved = t.now()
	return nil
}

func (c *Coordinator) updateSuspicions(ctx context.Context, update registry.UpdateSuspicions) error {
	if len(update.Put)+len(update.Forget)+len(update.Sizes) == 0 {
		return nil
	}
	if _, err := c.registry.Propose(ctx, registry.Command{UpdateSuspicions: &update}); err != nil {
		return fmt.Errorf("store what jobs have reported: %w", err)
	}
	return nil
}
