package node

import (
	"context"
	"errors"
	"net/http/httptrace"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// delayedStore answers each request after a delay, and tells of that as net/http does.
type delayedStore struct{ reads, writes atomic.Int64 }

func answerAfter(ctx context.Context, delay *atomic.Int64) error {
	select {
	case <-ctx.Done():
		return ctx.Err()
	case <-time.After(time.Duration(delay.Load())):
		httptrace.ContextClientTrace(ctx).GotFirstResponseByte()
		return nil
	}
}

func (s *delayedStore) GetProgram(ctx context.Context, _ proto.Digest) ([]byte, error) {
	return nil, errors.Join(answerAfter(ctx, &s.reads), trace.ErrNotFound)
}

func (s *delayedStore) Canary(ctx context.Context) error {
	return errors.Join(answerAfter(ctx, &s.writes), answerAfter(ctx, &s.reads), answerAfter(ctx, &s.writes))
}

func watchDelayedStore(t *testing.T, reads, writes time.Duration) (*storeWatch, *delayedStore) {
	store := &delayedStore{}
	store.reads.Store(int64(reads))
	store.writes.Store(int64(writes))
	watch := newStoreWatch(store, config.Traces{URL: "https://s3"})
	go watch.run(t.Context()) //nolint:errcheck // it ends with the test
	return watch, store
}

// kindsWithin checks the store once a second, and returns each change of its finding.
func kindsWithin(t *testing.T, watch *storeWatch, span time.Duration) (kinds []health.Kind) {
	for end := time.Now().Add(span); time.Now().Before(end); <-time.After(time.Second) {
		began := time.Now()
		kind := health.Kind("none")
		for _, f := range watch.check(t.Context()).Findings {
			kind = f.Kind
		}
		if time.Since(began) > health.CheckTimeout {
			t.Errorf("a check took %s", time.Since(began))
		}
		kinds = append(kinds, kind)
	}
	return slices.Compact(kinds)
}

func TestSlowStoreIsNotDown(t *testing.T) {
	slow := health.StoreSlow
	down := health.StoreDown
	for name, c := range map[string]struct {
		reads, writes time.Duration
		want          []health.Kind
	}{
		"fast":        {2 * time.Second, 2 * time.Second, []health.Kind{"none"}},
		"slow":        {6 * time.Second, 6 * time.Second, []health.Kind{slow}},
		"slow writes": {0, 15 * time.Second, []health.Kind{slow}},
		"silent":      {time.Hour, time.Hour, []health.Kind{slow, down}},
		"writes hang": {0, time.Hour, []health.Kind{slow, down}},
	} {
		synctest.Test(t, func(t *testing.T) {
			watch, _ := watchDelayedStore(t, c.reads, c.writes)
			if got := kindsWithin(t, watch, 5*time.Minute); !slices.Equal(got, c.want) {
				t.Errorf("%s: the findings are %v, want %v", name, got, c.want)
			}
		})
	}
}

func TestFindingEndsWhenTheStoreIsFastAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		watch, store := watchDelayedStore(t, 6*time.Second, 0)
		kindsWithin(t, watch, time.Minute)
		store.reads.Store(0)
		if got := kindsWithin(t, watch, 15*time.Second); got[len(got)-1] != "none" {
			t.Errorf("the findings are %v", got)
		}
	})
}

func TestReadEndsOnlyIfTheStoreIsSilent(t *testing.T) {
	for delay, want := range map[time.Duration]error{6 * time.Second: nil, time.Hour: errStoreSilent} {
		synctest.Test(t, func(t *testing.T) {
			watch, _ := watchDelayedStore(t, delay, delay)
			watch.check(t.Context())
			err := watchedStore{watch: watch}.unlessSilent(t.Context(), func(ctx context.Context) error {
				select {
				case <-ctx.Done():
					return ctx.Err()
				case <-time.After(30 * time.Second):
					return nil
				}
			})
			if !errors.Is(err, want) {
				t.Errorf("with %s for a request, a read ends with %v", delay, err)
			}
		})
	}
}
