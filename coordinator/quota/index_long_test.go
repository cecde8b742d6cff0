//go:build long

package quota_test

import (
	"math/rand/v2"
	"reflect"
	"sync"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	replays "github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
)

// TestIndexChangesNoAnswer: one index that several ask about older and newer views
// at once says what a new one says, and what a scan of the records does.
func TestIndexChangesNoAnswer(t *testing.T) {
	views := append(history(rand.New(rand.NewPCG(1, 1))), quotatest.New(t, traces).View())
	var index quota.Index
	library := quota.Library{Answers: &replays.Answers{}}
	var all sync.WaitGroup
	for seed := range uint64(3) {
		all.Go(func() {
			random := rand.New(rand.NewPCG(seed, 2))
			for range 200 {
				view := views[min(random.IntN(len(views)+20), len(views)-1)]
				kept, fresh := quota.Adviser{View: view, Index: &index, Library: library}, quota.Adviser{View: view, Library: library}
				q, given := question(1+random.IntN(42), 1+random.IntN(3)), proto.Bytes(1000+random.IntN(9000))*proto.MiB
				got, err := kept.Recommend(q)
				own, larger := scanned(view, q)
				want, wantErr := fresh.Recommend(q)
				isSame := reflect.DeepEqual(got, want) && reflect.DeepEqual(err, wantErr)
				missesOwn := own > 0 && got.Boundary != own
				missesLarger := larger && err != nil
				if !isSame || missesOwn || missesLarger {
					t.Errorf("%+v: %+v, %v; want %+v, %v, a boundary of %s", q, got, err, want, wantErr, own)
				}
				longest, err := kept.FindLargest(q, given)
				if want, wantErr := fresh.FindLargest(q, given); !reflect.DeepEqual(longest, want) ||
					!reflect.DeepEqual(err, wantErr) || longest.At.Quota > given {
					t.Errorf("in %s: length %d, %v; want %d, %v", given, longest.Value, err, want.Value, wantErr)
				}
				for q.SeqLen = longest.Value + 1; q.SeqLen <= 40; q.SeqLen++ {
					r, _ := kept.Recommend(q)
					if r.Quota > given {
						break // a result stands for all shorter lengths, so it reaches no further
					}
					if r.Basis == answer.BasisBoundary {
						t.Errorf("in %s: length %d, though probes passed at %d", given, longest.Value, q.SeqLen)
					}
				}
			}
		})
	}
	all.Wait()
}
