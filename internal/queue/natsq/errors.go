package natsq

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/queue"
)

// The server's error codes that this package tells apart and that the client
// does not name. Source: nats-server, server/errors.json.
const (
	codeAccountFull      jetstream.ErrorCode = 10002 // resource limits exceeded for account
	codeUnavailable      jetstream.ErrorCode = 10008 // JetStream system temporarily unavailable
	codeNotLeader        jetstream.ErrorCode = 10009 // JetStream cluster can not handle request
	codeServerFull       jetstream.ErrorCode = 10023 // insufficient resources
	codeStorageFull      jetstream.ErrorCode = 10047 // insufficient storage resources available
	codeInvalidStream    jetstream.ErrorCode = 10052 // the stream's configuration is refused
	codeStoreFailed      jetstream.ErrorCode = 10077 // among others: maximum messages exceeded
	codeFilterNotUnique  jetstream.ErrorCode = 10100 // filtered consumer not unique on workqueue stream
	codeMaxBytesRequired jetstream.ErrorCode = 10113 // the account requires streams to have max bytes
	codeStreamOffline    jetstream.ErrorCode = 10118 // stream is offline
	codeConsumerOffline  jetstream.ErrorCode = 10119 // consumer is offline
	codeUnackedLimit     jetstream.ErrorCode = 10121 // consumer max ack pending exceeds system limit of {limit}
	codeIncomplete       jetstream.ErrorCode = 10176 // atomic publish batch is incomplete: among others, it could not be written
	codeBatchLimit       jetstream.ErrorCode = 10199 // atomic publish batch is too large: {limit}
)

// allowed is the limit that a refusal of this code names, which is its last word;
// 0 for every other error.
func allowed(err error, code jetstream.ErrorCode) int {
	api := apiError(err)
	limit, err := strconv.Atoi(api.Description[strings.LastIndexByte(api.Description, ' ')+1:])
	if err != nil || api.ErrorCode != code {
		return 0
	}
	return limit
}

// apiError returns the server's refusal in err, or one without a code.
func apiError(err error) *jetstream.APIError {
	api, _ := errors.AsType[*jetstream.APIError](err)
	return cmp.Or(api, &jetstream.APIError{})
}

// hasCode reports whether the server refused with one of the codes.
func hasCode(err error, codes ...jetstream.ErrorCode) bool {
	return slices.Contains(codes, apiError(err).ErrorCode)
}

// timedOut reports whether the server did not answer in time.
func timedOut(err error) bool {
	return errors.Is(err, context.DeadlineExceeded) || errors.Is(err, nats.ErrTimeout)
}

// publishError gives the refusals of the server the names of package queue.
func publishError(err error) error {
	switch {
	case errors.Is(err, nats.ErrMaxPayload), hasCode(err, jetstream.JSErrCodeStreamMessageExceedsMaximum):
		return fmt.Errorf("%w: %w", queue.ErrTooLarge, err)
	case hasCode(err, codeStoreFailed) && strings.Contains(apiError(err).Description, "maximum messages exceeded"):
		return fmt.Errorf("%w: %w", queue.ErrFull, err)
	case isOutOfStorage(err):
		return fmt.Errorf("%w: %w: %w", queue.ErrNoRoom, queue.ErrOutOfStorage, err)
	case hasCode(err, codeIncomplete):
		return fmt.Errorf("%w: %w", queue.ErrNoRoom, err)
	}
	return err
}

// isOutOfStorage reports whether the server has said so. It passes on the error of a write only as text.
func isOutOfStorage(err error) bool {
	isDiskFull := hasCode(err, codeStoreFailed) && strings.Contains(apiError(err).Description, "no space left")
	return isDiskFull || hasCode(err, codeAccountFull, codeServerFull, codeStorageFull)
}

// Of the limit of one request, what the server has to acknowledge a message, and
// what it then has to answer a ping.
const (
	ackLimit  = 8 * time.Second
	pingLimit = time.Second
)

// publish sends one message and waits until it is stored. A server that cannot
// write a message says nothing, and goes on with everything else: where it
// has answered pings meanwhile, its silence is queue.ErrNoRoom. In a cluster it
// means that the stream has lost its leader. After a reconnect it only means that
// the message or its answer was lost with the connection.
func (q *Queue) publish(ctx context.Context, msg *nats.Msg, opts ...jetstream.PublishOpt) error {
	return q.acknowledged(ctx, func(ctx context.Context) error {
		_, err := q.js.PublishMsg(ctx, msg, opts...)
		return err
	})
}

// publishMending is publish. If the stream is gone, a coordinator calls mend to make it again, and publishes once more.
func (q *Queue) publishMending(ctx context.Context, msg *nats.Msg, mend func(context.Context) error, opts ...jetstream.PublishOpt) error {
	if err := q.publish(ctx, msg, opts...); !errors.Is(err, jetstream.ErrNoStreamResponse) || q.cfg.Agent {
		return err
	}
	if err := mend(ctx); err != nil {
		return err
	}
	return q.publish(ctx, msg, opts...)
}

// acknowledged is publish for whatever send does.
func (q *Queue) acknowledged(ctx context.Context, send func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, ackLimit)
	defer cancel()
	reconnects := q.nc.Stats().Reconnects
	err := publishError(send(limited))
	if !timedOut(err) || ctx.Err() != nil || q.clustered() {
		return err
	}
	if !q.isLineSound() || q.nc.Stats().Reconnects != reconnects {
		return err
	}
	return fmt.Errorf("%w: the server at %s answers, and has not stored a message within %s", queue.ErrNoRoom, q.cfg.shownURL(), ackLimit)
}

// isTaken reports that a message lies under the subject already.
func isTaken(err error) bool {
	return hasCode(err, jetstream.JSErrCodeStreamWrongLastSequence, jetstream.JSErrCodeStreamWrongLastSequenceConstant)
}

// Answered reports that an error of Open is of a server that is there and refuses,
// so that neither starting one nor another URL helps.
func Answered(err error) bool {
	return errors.As(err, new(refused)) || errors.As(err, new(*jetstream.APIError))
}

// Unavailable reports whether an error means that the server is down, starting or full,
// as opposed to misconfigured.
func Unavailable(err error) bool {
	return hasCode(err, codeStoreFailed, codeUnavailable) || timedOut(err) ||
		errors.Is(err, ErrNoAnswer) || errors.Is(err, queue.ErrNoRoom) || errors.Is(err, queue.ErrFull) || errors.Is(err, queue.ErrNoLeader)
}

// isPermanent reports that waiting for the server cannot help.
func isPermanent(err error) bool {
	return errors.As(err, new(refused)) || (apiError(err).Code == 400 || hasCode(err, codeFilterNotUnique)) &&
		!errors.Is(err, jetstream.ErrStreamNotFound) && !errors.Is(err, jetstream.ErrConsumerNotFound)
}
