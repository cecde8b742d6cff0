package api

import (
	"log/slog"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCachedAnswersNeedNoSlot(t *testing.T) {
	w := quotatest.New(t, "../../agent/sim/traces")
	points := newAdviser(&server{Deps: Deps{Registry: struct{ carried }{carried{w.View()}}, Traces: w, Log: slog.New(slog.DiscardHandler)}})
	for _, d := range []*adviser{points, points.forStreams()} {
		ask := func(length int) error {
			q := quota.Question{Subject: quota.Subject{Workload: "esmfold", Driver: quotatest.Driver}, SeqLen: length, Batch: 1, Kind: proto.QuotaAllocator}
			_, err := answered(t.Context(), d, func(a quota.Adviser) (Recommendation, error) {
				if d.streams {
					return a.ForStream(q, quota.Lengths{length}, quota.AnyOrder)
				}
				return a.Recommend(q)
			})
			return err
		}
		if err := ask(200); err != nil {
			t.Fatal(err)
		}
		d.slots, d.slotWait = nil, 0 // none ever becomes free
		if cached, fresh := ask(200), ask(210); cached != nil || !IsBusy(fresh) {
			t.Errorf("streams %v: the same again: %v; a new question: %v", d.streams, cached, fresh)
		}
	}
}
