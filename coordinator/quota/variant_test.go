package quota

import (
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestAFleetWithSeveralWaysOfLoading(t *testing.T) {
	for _, half := range []string{"float16", "bfloat16"} {
		t.Run(half, func(t *testing.T) { testWaysOfLoading(t, half) })
	}
}

func testWaysOfLoading(t *testing.T, half string) {
	type params = map[string]string
	var a Adviser
	for i, swept := range []params{{"stem": half}, {"stem": half, "convert": "gpu"}, {"stem": "float32"}} {
		cell := proto.Cell{Workload: proto.Workload{Name: workloads.ESMFold, Params: workloads.Defaults(workloads.ESMFold)},
			GPU: "NVIDIA L4", Driver: "580.1", SeqLen: 64, Batch: 1, QuotaKind: proto.QuotaAllocator, Step: proto.DefaultStep}
		maps.Copy(cell.Workload.Params, swept)
		a.View.Records = a.View.Records.With(&registry.Record{Key: registry.Key{Origin: proto.OriginMeasured, Cell: cell.ID()}, Cell: cell,
			Runs:    []registry.Run{{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Meters: proto.Meters{ForwardSeconds: float64(i + 1)}}},
			Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: proto.Bytes(i+1) * proto.GiB}}})
	}
	ask := func(p params) (answer.Recommendation, error) {
		return a.Recommend(answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold, Params: p}, SeqLen: 64,
			Batch: 1, Kind: proto.QuotaAllocator})
	}
	for i, spellings := range [][]params{{nil, {"stem": half}, {"convert": "cpu"}}, {{"convert": "gpu"}}, {{"stem": "float32"}, {"stem": "float32", "convert": "gpu"}}} {
		for _, p := range spellings {
			if r, err := ask(p); err != nil || r.Boundary != proto.Bytes(i+1)*proto.GiB ||
				r.Timing != (answer.Timing{ForwardSeconds: float64(i + 1), TimedOn: "NVIDIA L4"}) {
				t.Errorf("%v: %v, %+v, %v; want variant %d", p, r.Boundary, r.Timing, err, i+1)
			}
		}
	}
	r, err := a.Answer(answer.Job{Question: answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold,
		Params: params{"stem": "float32"}}, SeqLen: 64, Batch: 1, Kind: proto.QuotaAllocator, Advise: true}})
	if err != nil || len(r.Advice.Remedies) == 0 || r.Advice.Remedies[0].Flags != "--param stem="+half {
		t.Errorf("remedies for float32: %+v, %v", r.Advice.Remedies, err)
	}
	if _, err := ask(params{"stem": "float32", "recycles": "4"}); !strings.Contains(fmt.Sprint(err), "values of recycles covered: 1") {
		t.Errorf("the refusal does not name recycles: %v", err)
	}
}
