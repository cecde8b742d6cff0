package natsq_test

import (
	"errors"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
)

func TestOnlyTheFirstListOfAgentsWaitsForADeadServer(t *testing.T) {
	srv := startChild(t)
	q := open(t, natsq.Config{URL: srv.url, Patience: time.Minute})
	srv.kill()
	_, first := q.Agents(within(t, time.Second))
	if !errors.Is(first, queue.ErrNoAnswer) {
		t.Fatalf("the first call: %v", first)
	}
	ctx := within(t, 5*time.Second)
	_, second := q.Agents(ctx)
	if !errors.Is(second, queue.ErrNoAnswer) || ctx.Err() != nil {
		t.Errorf("the second call: %v, and its context: %v", second, ctx.Err())
	}
}
