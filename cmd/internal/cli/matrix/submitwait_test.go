package matrix

import (
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
)

// awayQueue is a fleet whose queue comes back at some time. Its agents follow five seconds later.
type awayQueue struct{ back time.Time }

func (q awayQueue) Agents(context.Context) (api.AgentList, error) {
	if time.Now().Before(q.back) {
		return api.AgentList{}, &api.Problem{Code: api.CodeUnavailable}
	}
	return api.AgentList{}, nil
}

func (q awayQueue) Submit(ctx context.Context, _ api.Submission) (coordinator.SubmitReply, error) {
	_, err := q.Agents(ctx)
	if err == nil && time.Since(q.back) < 5*time.Second {
		err = &api.Problem{Code: api.CodeBadMatrix}
	}
	return coordinator.SubmitReply{}, err
}

func TestSubmitRidesOutAQueueThatIsAwayForLessThanAMinute(t *testing.T) {
	for _, c := range []struct {
		away         time.Duration
		wait, passes bool
	}{
		{away: time.Second, wait: true, passes: true},
		{away: time.Minute - time.Millisecond, wait: true, passes: true},
		{away: 70 * time.Second, wait: true},
		{away: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := submit(t.Context(), awayQueue{began.Add(c.away)}, api.Submission{}, c.wait, io.Discard)
			if (err == nil) != c.passes || (err != nil && !cli.HasCode(err, api.CodeUnavailable)) {
				t.Errorf("%+v: after %s: %#v", c, time.Since(began), err)
			}
		})
	}
}
