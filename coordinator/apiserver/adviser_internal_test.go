package apiserver

import (
	"log/slog"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func TestCachedAnswersNeedNoSlot(t *testing.T) {
	w := quotatest.New(t, "../../agent/sim/traces")
	fleet := struct{ carried }{carried{view: w.View()}}
	points := newAdviser(
		&server{Deps: Deps{Sweeps: fleet, Registry: fleet, Traces: w, Log: slog.New(slog.DiscardHandler)}})
	for _, d := range []*adviser{points, points.forStreams()} {
		ask := func(length int) error {
			q := answer.Question{Subject: answer.Subject{Workload: "esmfold", Driver: quotatest.Driver}, SeqLen: length,
				Batch: 1, Kind: proto.QuotaAllocator}
			_, err := answered(t.Context(), d, func(a quota.Adviser) (api.Recommendation, error) {
				if d.streams {
					return a.Answer(answer.Job{Question: q, Lengths: answer.Lengths{length}})
				}
				return a.Recommend(q)
			})
			return err
		}
		if err := ask(200); err != nil {
			t.Fatal(err)
		}
		d.slots, d.slotWait = nil, 0 // none ever becomes free
		if cached, fresh := ask(200), ask(210); cached != nil || !api.IsBusy(fresh) {
			t.Errorf("streams %v: the same again: %v; a new question: %v", d.streams, cached, fresh)
		}
	}
}

func TestARetractedRevisionCanOnlyBePinned(t *testing.T) {
	key := registry.GroupKey{Group: "g"}
	models := []proto.Coefficients{{}}
	view := registry.View{History: map[registry.GroupKey][]*registry.CoefficientSet{key: {
		{Key: key, Models: models, Revision: 1, Index: 10}, {Key: key, Models: models, Revision: 2, Index: 20, Retracted: 30}}}}
	for _, c := range []struct{ revision, asOf, want int }{{0, 0, 0}, {2, 0, 2}, {0, 19, 1}, {0, 29, 2}, {0, 30, 0}} {
		got := 0
		pin := revision.Query{Groups: []registry.GroupKey{key}, Revision: c.revision, AsOf: uint64(c.asOf)}
		if set := revision.Open(view, nil).Read(pin).Set; len(set) > 0 {
			got = set[0].Revision
		}
		if got != c.want {
			t.Errorf("%+v: got revision %d", c, got)
		}
	}
	all := listRevisions(revision.Open(view, nil), formulalookup.Request{})
	if len(all) != 2 {
		t.Fatalf("the history is %+v", all)
	}
	if all[0].Retracted || !all[1].Retracted || all[1].Newest {
		t.Errorf("the history is %+v", all)
	}
}
