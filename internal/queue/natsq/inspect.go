package natsq

import (
	"cmp"
	"context"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// viewLimit is how long a server has to describe a stream. With the time to connect, it fits health.CheckTimeout.
const viewLimit = 3 * time.Second

// serverState is what a connection to one server shows.
type serverState struct {
	url, name, version string
	chain              []*x509.Certificate
	err                error
	// isOff says that it runs without JetStream. A server turns that off when its disk is full.
	isOff bool
	// streams are in the order of streamNames, as this server sees them. Only a cluster has any.
	streams []streamState
}

// streamState is one stream's information, or why there is none.
type streamState struct {
	info *jetstream.StreamInfo
	err  error
}

// Inspect connects to each server and asks it about the copies of each stream. A dead server is one
// finding, however many streams it held. An agent may not look at streams, so its report leaves them out.
func (q *Queue) Inspect(ctx context.Context) (report health.Report) {
	urls := strings.Split(q.cfg.URL, ",")
	servers := make([]serverState, len(urls))
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() { servers[i] = q.inspectServer(ctx, url) })
	}
	inUse := serverState{name: q.nc.ConnectedServerName(), streams: q.inspectStreams(ctx)}
	asking.Wait()
	for _, s := range servers {
		report.Certificates = append(report.Certificates, health.Chain("queue", s.chain)...)
	}
	report.Findings = judgeQueue(servers, inUse, cmp.Or(q.cfg.Replicas, safeReplicas))
	report.Findings = append(report.Findings, q.presence.twins.Findings(time.Now())...)
	return report
}

func (q *Queue) inspectServer(ctx context.Context, url string) serverState {
	cfg := q.cfg
	cfg.URL = strings.TrimSpace(url)
	s := serverState{url: cfg.shownURL()}
	one, err := connectAs(ctx, cfg, q.identity, false)
	if s.err = err; err != nil {
		return s
	}
	defer one.Close()
	s.name, s.version = one.nc.ConnectedServerName(), one.nc.ConnectedServerVersion()
	hasJetStream, _ := one.nc.ConnectedServerJetStream()
	s.isOff = !hasJetStream
	if state, err := one.nc.TLSConnectionState(); err == nil {
		s.chain = certs.LongestLived(state.VerifiedChains)
	}
	s.streams = one.inspectStreams(ctx)
	if len(s.streams) > 0 && !slices.ContainsFunc(s.streams, streamState.isAnswer) { // the line has failed since
		s.err = s.streams[0].err
	}
	return s
}

// inspectStreams asks the server that this queue is connected to.
func (q *Queue) inspectStreams(ctx context.Context) []streamState {
	if q.cfg.Agent || !q.nc.IsConnected() || !q.clustered() {
		return nil
	}
	streams := make([]streamState, len(streamNames()))
	var asking sync.WaitGroup
	for i, name := range streamNames() {
		asking.Go(func() {
			streams[i].err = q.within(ctx, "look at "+name, viewLimit, func(ctx context.Context) error {
				s, err := q.js.Stream(ctx, name)
				if err == nil {
					streams[i].info = s.CachedInfo()
				}
				return err
			})
		})
	}
	asking.Wait()
	return streams
}

// SinglePointsOfFailure lists the choices that make the queue depend on one server. They are
// no findings, because a small fleet makes them on purpose.
func (q *Queue) SinglePointsOfFailure() (warnings []string) {
	if !q.clustered() {
		return []string{"NATS is a single server, and sweeps wait while it is down: use a cluster of three"}
	}
	if !strings.Contains(q.cfg.URL, ",") {
		warnings = append(warnings, "queue.url has only one address, so nothing can connect while it is down: list all servers of the cluster")
	}
	if n := q.cfg.Replicas; n > 0 && n < safeReplicas {
		warnings = append(warnings, fmt.Sprintf("with %d of 3 copies, losing one NATS server can stop sweeps: set queue.replicas to 3", n))
	}
	return warnings
}

// Warnings lists the findings of Inspect and the single points of failure as text.
func (q *Queue) Warnings(ctx context.Context) []string {
	warnings := lists.Map(q.Inspect(ctx).Findings, health.Finding.String)
	return append(warnings, q.SinglePointsOfFailure()...)
}
