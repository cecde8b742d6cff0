package measure

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/proto"
)

// Certificate is what runs under caps have shown.
type Certificate struct {
	// Holds reports whether the job passed at the boundary and ran out of memory one
	// step below. Why says what happened instead.
	Holds bool    `json:"holds"`
	Why   string  `json:"why,omitempty"`
	Runs  []Trial `json:"runs"`
}

// Certify runs the job at the largest boundary of its processes, and then one step below
// or, after a miss, at the recommended cap.
func (m *Measurement) Certify(ctx context.Context) error {
	c, first := &Certificate{Runs: []Trial{}}, &m.Needs[0]
	m.Certified = c
	switch {
	case m.Interrupted:
		c.Why = "an interrupted job is not run again"
	case m.Outcome != Passed:
		c.Why = "the job did not pass without a cap: " + cmp.Or(m.Error, "it ran out of memory")
	case !first.Result.Exact():
		c.Why = "the recording does not show the boundary"
	}
	if c.Why != "" {
		return nil
	}
	at, err := m.try(ctx, first.Result.Least())
	if err != nil {
		return err
	}
	limit := max(1, at.Quota-proto.DefaultStep) // 0 would be no cap
	if at.Outcome != Passed {
		limit = first.AllocatorCap
	}
	next, err := m.try(ctx, limit)
	if c.Holds = at.Outcome == Passed && next.Outcome.LackedMemory(); c.Holds {
		first.recorded.Probed = true
		first.recommend()
	} else {
		c.Why = fmt.Sprintf("the job %s and %s", at, next)
	}
	return err
}

func (m *Measurement) timeout() time.Duration {
	return time.Duration(3*m.Seconds)*time.Second + time.Minute
}

// try runs the job under a cap and adds the run to the certificate.
func (m *Measurement) try(ctx context.Context, limit proto.Bytes) (Trial, error) {
	order := recorder.Order{Quota: int64(limit)}
	for _, n := range m.Needs {
		order.Devices = append(order.Devices, n.Device)
	}
	t, err := m.job.try(ctx, order, m.timeout())
	if err == nil {
		m.Certified.Runs = append(m.Certified.Runs, t)
	}
	return t, err
}
