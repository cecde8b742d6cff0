package quota_test

import (
	"errors"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestQuotaForSeveralDrivers(t *testing.T) {
	const older, newer = quotatest.Driver, quotatest.Synthetic
	w := quotatest.New(t, "../../agent/sim/traces")
	var online []string
	a := quota.Adviser{View: w.View(), Library: w.Library(), Agents: func() (agents []proto.AgentInfo) {
		for _, driver := range online {
			agents = append(agents, proto.AgentInfo{Origin: proto.OriginSimulated, Stack: proto.Stack{GPU: quotatest.GPU, Driver: driver}})
		}
		return agents
	}}
	question := func(driver string, length, chunk int) answer.Question {
		return answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: driver, ChunkSize: chunk},
			SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator}
	}
	must := func(r answer.Recommendation, err error) answer.Recommendation {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		return r
	}
	for _, c := range []struct {
		name, asked   string
		online        []string
		length, chunk int
		more          proto.Bytes
		summary       string
	}{
		{"both cover it", "all", []string{older, newer}, 384, 0, quotatest.Offset, older + ", " + newer},
		{"only the old one does", "all", []string{older, newer}, 512, 64, quotatest.Offset, "(carried over from " + older + ", +40 MiB)"},
		{"all nodes have moved", "all", []string{newer}, 700, 0, quotatest.Offset, "+40 MiB)"},
		{"rolled back", "all", []string{older}, 384, 0, 0, older},
		{"no agent is online", "all", nil, 512, 64, quotatest.Offset, "+40 MiB)"},
		{"a list", older + ", " + newer, []string{older}, 384, 0, quotatest.Offset, newer},
		{"all, and one without an agent", "all," + newer, []string{older}, 384, 0, quotatest.Offset, older + ", " + newer},
		{"not swept yet", "all", []string{older, "600.1"}, 512, 64, 0, "NOT MEASURED yet, carried over from " + older + ")"},
	} {
		online = c.online
		old, got := must(a.Recommend(question(older, c.length, c.chunk))), must(a.Recommend(question(c.asked, c.length, c.chunk)))
		if got.AllocatorCap != old.AllocatorCap || got.Reserve != old.Reserve+c.more ||
			!strings.HasSuffix(got.DriverSummary(), c.summary) {
			t.Errorf("%s: %+v for %s, and %+v under the old driver", c.name, got.Needs, got.DriverSummary(), old.Needs)
		}
	}
	online = []string{older, newer}
	if _, err := a.Recommend(question(newer, 512, 64)); err == nil {
		t.Error("an answer was carried over for a question that names one driver")
	}
	stream := func(driver string) proto.Bytes {
		return must(a.Answer(answer.Job{Question: question(driver, 0, 0), Lengths: answer.Lengths{200}})).Reserve
	}
	if all, old := stream("all"), stream(older); all != old+quotatest.Offset {
		t.Errorf("many inputs: %s, and %s under the old driver", all, old)
	}

	// Growth inside the allocator, seen at length 448, is scaled up for length 700.
	for driver, boundary := range map[string]proto.Bytes{older: 12000 * proto.MiB, newer: 12100 * proto.MiB} {
		cell := quotatest.Cell(448, 1, 0)
		cell.Driver = driver
		w.Add(proto.MatrixID(strings.ReplaceAll(driver, ".", "-")), cell)
		w.Settle(cell, registry.Settlement{State: proto.CellBisected, Boundary: proto.Boundary{Boundary: boundary}})
	}
	a.View = w.View()
	more := must(a.Recommend(question("all", 700, 0))).AllocatorCap - must(a.Recommend(question(older, 700, 0))).AllocatorCap
	if more < 300*proto.MiB || more > 400*proto.MiB {
		t.Errorf("the cap grew by %s", more)
	}
}

// The Slurm table skips a length that is outside the domain, and fails on other refusals.
func TestUnfinishedSweepKeepsTheRefusal(t *testing.T) {
	w := quotatest.New(t, "../../agent/sim/traces")
	cell := quotatest.Cell(384, 3, 0)
	cell.Driver = "600.1"
	w.Add("new", cell)
	w.Settle(cell, registry.Settlement{State: proto.CellBisected, Boundary: proto.Boundary{Boundary: 20 * proto.GiB}})
	a := quota.Adviser{View: w.View(), Library: w.Library()}
	_, err := a.Recommend(answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: "all"}, SeqLen: 500,
		Batch: 4, Kind: proto.QuotaAllocator})
	if refused, ok := errors.AsType[*answer.Refusal](err); !ok || refused.Code != answer.OutsideDomain {
		t.Error(err)
	}
}

func TestACarriedOverAnswerNamesTheGPUsOfADriverThatTheJobHasNotRunUnder(t *testing.T) {
	a := adviser(quotatest.New(t, traces))
	q := question(512, 1, chunk64)
	measured := mustRecommend(t, a, q).Torch
	q.Driver = quotatest.Synthetic + ","
	for _, torch := range []string{measured, "2.99.0"} {
		gpu := registry.Sighting{ID: "gpu-1", Host: "node-1", Origin: proto.OriginSimulated, Stack: proto.Stack{GPU: quotatest.GPU, Driver: quotatest.Synthetic, Torch: torch}}
		a.View.Inventory.GPUs = map[proto.AgentID]*registry.GPU{gpu.ID: {Sighting: gpu}}
		r := mustRecommend(t, a, q)
		if r.Drivers[0].CarriedFrom == "" || r.Drivers[0].Unmeasured || !hasNote(r, "node-1, because") {
			t.Errorf("a GPU with torch %q: %+v, %q", torch, r.Drivers, r.Messages())
		}
	}
}
