package quota_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync/atomic"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	replays "github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// certified is the record of a cell with a made-up boundary.
func certified(c proto.Cell, boundary proto.Bytes, index uint64) *registry.Record {
	process := boundary + (600+proto.Bytes(index%90))*proto.MiB
	return &registry.Record{Key: registry.Key{Origin: proto.OriginSimulated, Cell: c.ID()}, Cell: c,
		Settled: &registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: boundary, BandsKnown: true}},
		Runs: []registry.Run{{Kind: proto.TaskRecord, Outcome: proto.OutcomePass, Index: index, Card: proto.Card{Total: 900*proto.GiB + proto.Bytes(index)},
			Meters: proto.Meters{PeakReserved: &boundary, ProcessPeak: &process}}}}
}

// grown is a view with n more cells of one subject, the worst for an index by
// subject: every other length from 4,000 on, at ten batches.
func grown(view registry.View, n int) registry.View {
	for i := range n {
		view.Records = view.Records.With(nth(i, 1))
	}
	return view
}

func nth(i int, index uint64) *registry.Record {
	return certified(quotatest.Cell(4000+i/10*2, 1+i%10, 0), 200*proto.GiB+proto.Bytes(i/10*(1+i%10))*2*proto.MiB, index)
}

// history is a series of views in which cells come, settle and are opened again.
func history(random *rand.Rand) []registry.View {
	views := []registry.View{{}}
	for i := range uint64(400) {
		c := quotatest.Cell(1+random.IntN(40), 1+random.IntN(3), 0)
		switch random.IntN(6) {
		case 0:
			c.Driver = quotatest.Synthetic
		case 1:
			c.Env = map[string]string{allocator.EnvConf: "expandable_segments:True"}
		}
		r := certified(c, proto.Bytes(1000+100*c.SeqLen*c.Batch+2*random.IntN(200))*proto.MiB, i+1)
		if random.IntN(4) == 0 {
			r.Settled, r.Runs = nil, nil
		}
		views = append(views, registry.View{Records: views[i].Records.With(r)})
	}
	return views
}

// scanned looks at every record. It returns the boundary of the question's own cell or 0, and whether a larger cell has one.
func scanned(view registry.View, q answer.Question) (own proto.Bytes, larger bool) {
	for _, r := range view.Records.All() {
		c := r.Cell
		switch {
		case r.Settled == nil || c.Driver != q.Driver || len(c.Env) > 0 || c.SeqLen < q.SeqLen || c.Batch < q.Batch:
		case c.SeqLen == q.SeqLen && c.Batch == q.Batch:
			own = r.Settled.Boundary.Boundary
		default:
			larger = true
		}
	}
	return own, larger
}

func TestQuestionReadsWhatChangedAndNoMore(t *testing.T) {
	a := quota.Adviser{View: grown(registry.View{}, 5000), Index: &quota.Index{}}
	if _, err := a.Recommend(question(4000, 1)); err != nil {
		t.Fatal(err)
	}
	var reads atomic.Int64
	a.View.Records = a.View.Records.With(nth(7, 2)).Counting(&reads)
	// The cells up to length 4100 fit, but the estimates between them do not.
	r, err := a.FindLargest(question(0, 1), 202*proto.GiB+102*proto.MiB)
	isQuick := r.Asked <= 16 && reads.Load() == 1
	if err != nil || r.Value != 4000 || !isQuick {
		t.Errorf("length %d after a look at %d lengths and %d records: %v", r.Value, r.Asked, reads.Load(), err)
	}
}

func TestReplaysAreKept(t *testing.T) {
	plain := adviser(quotatest.New(t, traces))
	first, again := plain, plain
	again.Library = lost()
	first.Library.Answers = &replays.Answers{}
	again.Library.Answers = first.Library.Answers
	for _, q := range []answer.Question{question(448, 1), question(448, 1, process), question(448, 1, split),
		question(449, 1), question(384, 1, split)} {
		want, _ := plain.Recommend(q)
		for _, a := range []quota.Adviser{first, again} {
			if got, err := a.Recommend(q); err != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%+v: %s by %s, want %s by %s: %v", q, got.Quota, got.Basis, want.Quota, want.Basis, err)
			}
		}
	}
}

// BenchmarkQuestions asks a registry that stands still, and one in which a record
// changes before each question. Replays are made before the clock starts; "no-index"
// is what the first question costs.
func BenchmarkQuestions(b *testing.B) {
	w := quotatest.New(b, traces)
	for _, n := range []int{1000, 100_000} {
		a := adviser(w)
		a.View, a.Index, a.Library.Answers = grown(a.View, n), &quota.Index{}, &replays.Answers{}
		run := func(name string, ask func() (any, error)) {
			b.Run(fmt.Sprintf("records=%d/%s", n, name), func(b *testing.B) {
				_, err := ask()
				for err == nil && b.Loop() {
					_, err = ask()
				}
				if err != nil {
					b.Fatal(err)
				}
			})
		}
		changes := 0
		run("settled", func() (any, error) { return a.Recommend(question(384, 1)) })
		run("settled-changing", func() (any, error) {
			changes++
			a.View.Records = a.View.Records.With(nth(changes*7919%n, 1))
			return a.Recommend(question(384, 1))
		})
		run("unprobed", func() (any, error) { return a.Recommend(question(448, 1)) })
		run("max-seq-len-program", func() (any, error) { return a.FindLargest(question(0, 1), 24*proto.GiB) })
		run("max-seq-len-cells",
			func() (any, error) { return a.FindLargest(question(0, 1), 202*proto.GiB+102*proto.MiB) })
		run("no-index", func() (any, error) { return quota.Adviser{View: a.View}.Recommend(question(384, 1)) })
	}
}
