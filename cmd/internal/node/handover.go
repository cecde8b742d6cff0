package node

import (
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

const (
	// lookEvery is how often a coordinator tries its services.
	lookEvery = 5 * time.Second
	// looksBeforeHandover is how many looks in a row must find one member better off than the leader. After an
	// outage of a service, the coordinators get it back some seconds apart.
	looksBeforeHandover = 3
	// A coordinator that has handed over does not do so again for a time that doubles, so that a service which
	// fails now and then for everybody moves the leadership less and less.
	firstHandoverPause   = 30 * time.Second
	longestHandoverPause = 10 * time.Minute
	// firstRetryPause follows a handover that has failed, and doubles too. Raft reports a timeout early, but may go on
	// with the transfer for this long, and refuses writes and other transfers meanwhile.
	firstRetryPause = 10 * time.Second
)

// leadership is the part of raftnode.Node that a handover needs.
type leadership interface {
	IsLeader() bool
	Successors(ctx context.Context) map[string][]string
	TransferTo(ctx context.Context, id string) error
}

// handover moves the leadership to a member that is better off. That is a strict order, so the leadership cannot go
// round in circles while the faults stay as they are. NATS counts more than the trace store. If no member can use
// both, sweeps wait.
type handover struct {
	node leadership
	// lacking tries the services, and returns those that this coordinator cannot use.
	lacking func(context.Context) []string
	log     *slog.Logger

	// streaks counts, for each member, the looks in a row that found it better off.
	streaks map[string]int
	// afterMove and afterFailure are the pauses before the next try.
	afterMove, afterFailure backoff.Backoff
	lastTry                 time.Time
	// failedWith is the successor of the last try, if that has failed.
	failedWith string
}

func newHandover(node leadership, lacking func(context.Context) []string, log *slog.Logger) *handover {
	return &handover{
		node: node, lacking: lacking, log: log,
		afterMove:    backoff.Backoff{First: firstHandoverPause, Longest: longestHandoverPause},
		afterFailure: backoff.Backoff{First: firstRetryPause, Longest: longestHandoverPause},
	}
}

// run looks at intervals, until ctx ends.
func (h *handover) run(ctx context.Context) error {
	for tick := time.Tick(lookEvery); ; {
		select {
		case <-ctx.Done():
			return nil
		case <-tick:
			h.look(ctx)
		}
	}
}

func (h *handover) look(ctx context.Context) {
	lacking := h.lacking(ctx) // on a follower too, which then knows of a silent store before a question needs it
	before := h.streaks
	h.streaks = map[string]int{}
	if len(lacking) == 0 || !h.node.IsLeader() {
		return
	}
	for id, abilities := range h.node.Successors(ctx) {
		if isBetterOff(abilities, lacking) {
			h.streaks[id] = before[id] + 1
		}
	}
	ready := lists.Keep(slices.Sorted(maps.Keys(h.streaks)), func(id string) bool {
		return h.streaks[id] >= looksBeforeHandover
	})
	hasPaused := h.afterMove.Ready(time.Now()) && h.afterFailure.Ready(time.Now())
	if len(ready) > 0 && hasPaused {
		// The successors take turns, in case the link to one of them is slow.
		next := (slices.Index(ready, h.failedWith) + 1) % len(ready)
		h.transfer(ctx, ready[next], lacking)
	}
}

// transfer makes one try. Raft counts any loss of the leadership as a success, so another member may lead afterwards.
func (h *handover) transfer(ctx context.Context, successor string, lacking []string) {
	if time.Since(h.lastTry) > 2*longestHandoverPause {
		h.afterMove.Reset()
		h.afterFailure.Reset()
	}
	log := h.log.With("asked", successor, "unusable", strings.Join(lacking, ", "))
	err := h.node.TransferTo(ctx, successor)
	h.lastTry = time.Now()
	if err != nil {
		log.Warn("cannot hand over the leadership", "error", err)
		h.failedWith = successor
		h.afterFailure.Fail(h.lastTry)
		return
	}
	log.Warn("handed over the leadership, since another coordinator can use what this one cannot")
	h.failedWith = ""
	h.afterFailure.Reset()
	h.afterMove.Fail(h.lastTry)
}

// isBetterOff reports whether a member with these abilities ranks above the leader. The most needed service that
// only one of them can use decides.
func isBetterOff(abilities, leaderLacks []string) bool {
	for _, service := range allServices() {
		memberHas := slices.Contains(abilities, service)
		leaderHas := !slices.Contains(leaderLacks, service)
		if memberHas != leaderHas {
			return memberHas
		}
	}
	return false
}
