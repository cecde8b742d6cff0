package raftnode

import (
	"context"
	"slices"
	"testing"
	"time"
)

func TestLeadershipGoesToTheChosenSuccessor(t *testing.T) {
	t.Parallel()
	nodes := three(t)
	l := leader(t, nodes...)
	propose(t, l, sweep("one", 1))
	silent := others(nodes, l)[0]
	able := others(nodes, l)[1]
	able.OfferAbilities(func(context.Context) []string { return []string{"queue"} })

	ctx := patient(t)
	found := l.Successors(ctx)
	for tick := time.Tick(50 * time.Millisecond); len(found) < 2 && ctx.Err() == nil; <-tick {
		found = l.Successors(ctx)
	}
	if len(found[silent.ID()]) != 0 || !slices.Equal(found[able.ID()], []string{"queue"}) {
		t.Fatalf("the successors are %v", found)
	}
	if err := l.TransferTo(ctx, able.ID()); err != nil {
		t.Fatal(err)
	}
	if now := leader(t, able, l, silent); now != able {
		t.Errorf("%s leads, and not %s", now.ID(), able.ID())
	}
}
