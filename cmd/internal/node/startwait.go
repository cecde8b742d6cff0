package node

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"time"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/queue/natsq"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const (
	// startWait is how long a process that cannot do without NATS or S3 waits for them, since they may have been
	// started at the same time. It allows for two elections of a NATS cluster, which holds one after 4 to 9 seconds.
	startWait = 20 * time.Second
	// startRetry is the pause between two tries.
	startRetry = 250 * time.Millisecond
)

// awaitService calls open until it succeeds, fails in a way that no waiting helps, or startWait is over.
func awaitService[T any](ctx context.Context, log *slog.Logger, open func() (T, error)) (T, error) {
	deadline := time.Now().Add(startWait)
	for first := true; ; first = false {
		service, err := open()
		if !mayBeStarting(err) || time.Now().After(deadline) {
			return service, err
		}
		if first {
			log.Warn("waiting for a service that may still be starting", "at_most", startWait, "error", err)
		}
		select {
		case <-ctx.Done():
			return service, err
		case <-time.After(startRetry):
		}
	}
}

// mayBeStarting reports whether an error is that of a server which does not listen yet, of a NATS cluster that
// has no leader yet, or of a trace store that no coordinator has made yet.
func mayBeStarting(err error) bool {
	network, isNetwork := errors.AsType[*net.OpError](err)
	if isNetwork && network.Op == "dial" {
		return true
	}
	if errors.Is(err, trace.ErrNoFolder) || errors.Is(err, trace.ErrNoBucket) {
		return true
	}
	return errors.Is(err, natsq.ErrNoAnswer) || errors.Is(err, queue.ErrNoLeader)
}
