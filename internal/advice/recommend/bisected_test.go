package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/warning"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestABisectedCellIsTrustedOnlyWithAReplay(t *testing.T) {
	const async = "backend:cudaMallocAsync"
	bisected := settled(proto.CellBisected, 1000)
	lost := lastRun(func(run *registry.Run) { run.Trace = &proto.TraceRef{Digest: "lost"} })
	refused := func(r *registry.Record) { r.Prediction = &proto.Prediction{Refused: "other addresses"} }
	otherBackend := fleetOf(cell(100, 1, withConf(async), recorded(700), bisected))
	for name, c := range map[string]struct {
		fleet     quota.Adviser
		job       quota.Job
		isTrusted bool
	}{
		"a readable trace":             {one(traced(100), bisected), job(100, 1), true},
		"a stored replay":              {one(lost, predicted(1000), bisected), job(100, 1), true},
		"a certified cell":             {one(lost, certified(1000)), job(100, 1), true},
		"another backend":              {otherBackend, job(100, 1, conf(async)), true},
		"no trace":                     {one(bisected), job(100, 1), false},
		"a lost trace":                 {one(lost, bisected), job(100, 1), false},
		"a lost trace, and a margin":   {one(lost, bisected), job(100, 1, margin(0)), false},
		"a lost trace, for a process":  {one(lost, bisected), job(100, 1, process), false},
		"a replay that was not stored": {one(lost, refused, bisected), job(100, 1), false},
	} {
		r, err := c.fleet.Answer(c.job)
		if err != nil || r.Trusted != c.isTrusted || r.WarningList().Has(warning.Untested) == c.isTrusted {
			t.Errorf("%s: trusted is %t, with the reasons %v (%v)", name, r.Trusted, r.Reasons, err)
		}
	}
}
