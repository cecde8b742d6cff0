package natsq

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/queue"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/proto"
)

// requestLimit bounds one request to the server when the caller's ctx has no
// earlier deadline: a sync of a slow disk fits in, a dead server is noticed.
// chunkLimit bounds the publishing of one batch, which asks for each task on its
// own when some lie in the queue already.
const (
	requestLimit = 10 * time.Second
	chunkLimit   = time.Minute
)

// Errors of Open, each with another remedy.
var (
	// ErrNoAnswer is returned where no server was reached.
	ErrNoAnswer = queue.ErrNoAnswer
	// ErrCredentials is returned where the server does not let this user in.
	ErrCredentials = failure.Mark(errors.New("refuses these credentials"), proto.FailureKey)
	// ErrNotCoordinator is returned where a coordinator's user may not manage the streams.
	ErrNotCoordinator = failure.Mark(errors.New("the server refuses this key a coordinator's rights"), proto.FailureKey)
	// ErrUntrusted is returned for a server's certificate of another authority, host or time.
	ErrUntrusted = errors.New("has a certificate that is not trusted here")
)

// errReconnected ends a pull whose request the server has forgotten.
var errReconnected = errors.New("reconnected")

// Queue is a connection to one NATS server or cluster. All methods are safe for
// concurrent use.
type Queue struct {
	cfg Config
	nc  *nats.Conn
	js  jetstream.JetStream
	// identity is kept for further connections, so that they fall back on the same certificates.
	identity []nats.Option

	// wasFull is set when a write found no room, until Room has tried every stream.
	wasFull  atomic.Bool
	presence presence
	// missedPing is when the server last left a ping unanswered, or nil.
	missedPing atomic.Pointer[time.Time]
	// lastTask is the task that Next has handed out last, or nil.
	lastTask atomic.Pointer[publishedTask]

	// mu guards all below.
	mu     sync.Mutex
	closed bool
	waits  map[*wait]bool
	pulls  map[string]pullConsumer
	// stalls are what the last audit saw of each consumer; see repairConsumers.
	stalls   map[string]stall
	stranded map[string]strandedSince
	// unserved are the consumers that could not be made, and why.
	unserved map[string]error
	clusterState
}

// wait is one call that blocks.
type wait struct {
	cancel context.CancelCauseFunc
	// pull also ends (to begin again) at a reconnect.
	pull bool
	// subjects are what the call publishes to; a refusal names one of them.
	subjects []string
}

// Open connects, makes what is missing of the streams and the bucket, and
// refuses streams with other settings; an agent's connection does neither. An unreachable server is one sentence
// that names the URL. From then on the connection heals itself for ever; Close
// ends it.
func Open(ctx context.Context, cfg Config) (*Queue, error) {
	q, err := connect(ctx, cfg, false)
	if err != nil || cfg.Agent {
		return q, err
	}
	scoped, end := q.scope(ctx, false)
	defer end()
	if err := q.ensure(scoped); err != nil {
		if cause := context.Cause(scoped); errors.As(cause, new(refused)) {
			err = cause
		} else if q.hasNoLeader(err) {
			err = fmt.Errorf("%w: %w", queue.ErrNoLeader, err)
		}
		q.nc.Close()
		return nil, fmt.Errorf("open queue at %s: %w", cfg.shownURL(), err)
	}
	return q, nil
}

// OpenInBackground is Open for a server that may be down. Calls fail with ErrNoAnswer
// until it is up. Repeat Prepare until that succeeds.
func OpenInBackground(ctx context.Context, cfg Config) (*Queue, error) {
	return connect(ctx, cfg, true)
}

// Prepare creates and checks the streams, as Open does.
func (q *Queue) Prepare(ctx context.Context) error { return q.call(ctx, "prepare the queue", q.ensure) }

func connect(ctx context.Context, cfg Config, inBackground bool) (*Queue, error) {
	if err := cfg.Validate(); err != nil {
		return nil, fmt.Errorf("open queue: %w", err)
	}
	if cfg.Agent && cfg.AgentNKeyFile != "" {
		cfg.NKeyFile = cfg.AgentNKeyFile
	}
	identity, err := cfg.identity()
	if err != nil {
		return nil, fmt.Errorf("open queue: %w", err)
	}
	return connectAs(ctx, cfg, identity, inBackground)
}

func connectAs(ctx context.Context, cfg Config, identity []nats.Option, inBackground bool) (*Queue, error) {
	q := &Queue{cfg: cfg.withDefaults(), identity: identity, waits: map[*wait]bool{}, pulls: map[string]pullConsumer{},
		stalls: map[string]stall{}, stranded: map[string]strandedSince{}, unserved: map[string]error{}}
	q.leaderless = map[string]time.Time{}
	nc, err := nats.Connect(cfg.URL, append(q.options(ctx), nats.RetryOnFailedConnect(inBackground))...)
	switch {
	case errors.Is(err, nats.ErrAuthorization), errors.Is(err, nats.ErrNkeysNotSupported):
		return nil, fmt.Errorf("queue at %s %w: %w", cfg.shownURL(), ErrCredentials, err)
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return nil, fmt.Errorf("queue at %s %w: %w", cfg.shownURL(), ErrUntrusted, err)
	case err != nil:
		return nil, fmt.Errorf("queue at %s %w: %w", cfg.shownURL(), ErrNoAnswer, err)
	}
	q.nc = nc
	q.js, err = jetstream.New(nc, jetstream.WithDefaultTimeout(requestLimit))
	if err != nil {
		nc.Close()
		return nil, fmt.Errorf("open queue at %s: %w", cfg.shownURL(), err)
	}
	return q, nil
}

// options are the connection's.
func (q *Queue) options(ctx context.Context) []nats.Option {
	timeout := 3 * time.Second
	if end, ok := ctx.Deadline(); ok {
		timeout = max(min(timeout, time.Until(end)), time.Millisecond)
	}
	opts := []nats.Option{
		nats.Name(q.cfg.Name), nats.Timeout(timeout),
		nats.MaxReconnects(-1), nats.ReconnectWait(200 * time.Millisecond), nats.IgnoreAuthErrorAbort(),
		nats.PingInterval(10 * time.Second), nats.MaxPingsOutstanding(2),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
			q.cfg.Log.Warn("queue connection error", "error", err)
			q.refuse(err)
		}),
		nats.DisconnectErrHandler(func(_ *nats.Conn, err error) {
			if err != nil {
				q.cfg.Log.Warn("queue connection lost", "error", err)
			}
		}),
		nats.ReconnectHandler(func(*nats.Conn) {
			q.cfg.Log.Info("queue connection restored")
			q.endWaits(errReconnected)
		}),
	}
	return append(opts, q.identity...)
}

// Close ends all waits with queue.ErrClosed and releases the connection. What
// was delivered and not acked goes to another agent when its lease is up.
func (q *Queue) Close() error {
	q.mu.Lock()
	q.closed = true
	q.mu.Unlock()
	q.endWaits(queue.ErrClosed)
	q.nc.Close()
	return nil
}

// endWaits ends every wait with cause, or the pulls alone for errReconnected.
func (q *Queue) endWaits(cause error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for w := range q.waits {
		if w.pull || cause != errReconnected {
			w.cancel(cause)
		}
	}
}

// scope is ctx, ended with queue.ErrClosed by Close, with errReconnected by a
// reconnect if it is for a pull, and with a refusal when the server lets this
// credential publish to none of the subjects. end must be called.
func (q *Queue) scope(ctx context.Context, pull bool, subjects ...string) (scoped context.Context, end func()) {
	scoped, cancel := context.WithCancelCause(ctx)
	w := &wait{cancel, pull, subjects}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.closed {
		cancel(queue.ErrClosed)
	}
	q.waits[w] = true
	return scoped, func() {
		q.mu.Lock()
		delete(q.waits, w)
		q.mu.Unlock()
		cancel(nil)
	}
}

// call runs one operation under a scope and the limit of one request. subjects
// are what it publishes to.
func (q *Queue) call(ctx context.Context, op string, do func(context.Context) error, subjects ...string) error {
	return q.within(ctx, op, requestLimit, do, subjects...)
}

// within runs one operation under a scope and a limit, and names the operation
// and the reason that a caller can act on in its error.
func (q *Queue) within(ctx context.Context, op string, limit time.Duration, do func(context.Context) error, subjects ...string) error {
	if q.nc.MaxPayload() == 0 && !q.nc.IsClosed() { // never connected yet
		return fmt.Errorf("%s: queue at %s %w", op, q.cfg.shownURL(), ErrNoAnswer)
	}
	scoped, end := q.scope(ctx, false, subjects...)
	defer end()
	limited, cancel := context.WithTimeout(scoped, limit)
	defer cancel()
	defer q.watchLine()()
	if err := do(limited); err != nil {
		if errors.Is(err, queue.ErrNoRoom) {
			q.wasFull.Store(true)
		}
		return fmt.Errorf("%s: %w", op, q.explain(scoped, err))
	}
	return nil
}

// explain replaces an error that only says "context canceled" by its cause, and
// names the URL where the server did not answer.
func (q *Queue) explain(scoped context.Context, err error) error {
	switch cause := context.Cause(scoped); {
	case errors.Is(cause, queue.ErrClosed):
		return queue.ErrClosed
	case cause != nil && !errors.Is(cause, context.DeadlineExceeded) && errors.Is(err, scoped.Err()):
		return cause
	case errors.Is(err, nats.ErrConnectionClosed):
		return queue.ErrClosed
	case q.hasNoLeader(err):
		return fmt.Errorf("%w: %w", queue.ErrNoLeader, err)
	case timedOut(err), errors.Is(err, nats.ErrNoResponders), isDisconnected(err):
		return fmt.Errorf("queue at %s %w: %w%s", q.cfg.shownURL(), queue.ErrNoAnswer, err, q.describeReconnect())
	}
	return err
}

// describeReconnect returns a remark on why a server that is there cannot be used again, or "". The client
// tells no handler of a failed handshake, and requests only time out meanwhile.
func (q *Queue) describeReconnect() string {
	err := q.nc.LastError()
	switch {
	case err == nil || !q.nc.IsReconnecting():
		return ""
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return fmt.Sprintf("; it %v (see queue.ca_file): %v", ErrUntrusted, err)
	}
	return fmt.Sprintf("; the last attempt to connect failed: %v", err)
}
