package recommend_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestABisectedCellIsTrustedOnlyUnderACapThatHasPassed(t *testing.T) {
	const async = "backend:cudaMallocAsync"
	const usualCap = 1010
	bisected := settled(proto.CellBisected, 1000)
	lost := lastRun(func(run *registry.Run) { run.Trace = &proto.TraceRef{Digest: "lost"} })
	reserves := lastRun(func(run *registry.Run) { run.Meters.PeakReserved = new(1200 * proto.MiB) })
	passedAt := func(quota proto.Bytes) func(*registry.Record) {
		return func(r *registry.Record) {
			run := registry.Run{Kind: proto.TaskProbe, Quota: quota * proto.MiB, Outcome: proto.OutcomePass}
			r.Runs = append(r.Runs, run)
		}
	}
	untried := one(reserves, lost, bisected)
	tried := one(reserves, lost, passedAt(usualCap), bisected)
	onlyEdge := fleetOf(cell(100, 1, withConf(async), recorded(700), reserves, passedAt(1000), bisected))
	for name, c := range map[string]struct {
		fleet quota.Adviser
		job   answer.Job
		// advice is empty for a trusted answer.
		advice string
	}{
		"a certified cell":             {one(reserves, lost, certified(1000)), job(100, 1), ""},
		"the cap has passed":           {tried, job(100, 1), ""},
		"a lower cap has passed":       {tried, job(100, 1, margin(50)), "--margin 200MiB"},
		"no cap has passed":            {untried, job(100, 1), "--margin 200MiB"},
		"the advised margin":           {untried, job(100, 1, margin(200)), ""},
		"a readable trace":             {one(reserves, traced(100), bisected), job(100, 1), "strategy: predict"},
		"a stored replay":              {one(reserves, lost, predicted(1000), bisected), job(100, 1), "--margin"},
		"another backend":              {onlyEdge, job(100, 1, conf(async)), "cudaMallocAsync"},
		"another backend, at the edge": {onlyEdge, job(100, 1, conf(async), margin(0)), ""},
		"a lost trace, for a process":  {tried, job(100, 1, process), "only a few caps"},
	} {
		r, err := c.fleet.Answer(c.job)
		said := strings.Join(r.WarningList().Only(warning.BandsUnknown).Messages(), "\n")
		if err != nil || r.Trusted != (c.advice == "") || !strings.Contains(said, c.advice) {
			t.Errorf("%s: trusted is %t, with the reasons %v (%v)", name, r.Trusted, r.Reasons, err)
		}
	}
}
