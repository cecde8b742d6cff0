package natsq

import (
	"cmp"
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/internal/fleet/statustext"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/queue"
)

// serverState is what a new connection to one server shows.
type serverState struct {
	url, name, version string
	chain              []*x509.Certificate
	err                error
	// isOff says that it runs without JetStream. A server turns that off when its disk is full.
	isOff bool
}

// streamState is one stream's information, or why there is none.
type streamState struct {
	info *jetstream.StreamInfo
	err  error
}

// Inspect connects to each server and looks at the copies of each stream. A dead server is one
// finding, however many streams it held. An agent may not look at streams, so its report leaves them out.
func (q *Queue) Inspect(ctx context.Context) (report health.Report) {
	urls := strings.Split(q.cfg.URL, ",")
	servers := make([]serverState, len(urls))
	var streams []streamState
	var asking sync.WaitGroup
	for i, url := range urls {
		asking.Go(func() { servers[i] = q.inspectServer(ctx, url) })
	}
	if !q.cfg.Agent && q.nc.IsConnected() && q.clustered() {
		streams = make([]streamState, len(streamNames()))
		for i, name := range streamNames() {
			asking.Go(func() { streams[i] = q.inspectStream(ctx, name) })
		}
	}
	asking.Wait()
	for _, s := range servers {
		report.Certificates = append(report.Certificates, health.Chain("queue", s.chain)...)
	}
	report.Findings = judgeQueue(servers, streams, cmp.Or(q.cfg.Replicas, safeReplicas))
	report.Findings = health.Merge(judgeJetStreamOff(servers, streams), report.Findings)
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
	return s
}

func (q *Queue) inspectStream(ctx context.Context, name string) streamState {
	s, err := q.js.Stream(ctx, name)
	if err != nil {
		if q.hasNoLeader(err) {
			err = queue.ErrNoLeader
		}
		return streamState{err: err}
	}
	return streamState{info: s.CachedInfo()}
}

func judgeQueue(servers []serverState, streams []streamState, wantCopies int) (found []health.Finding) {
	var down []health.Finding
	answering := map[string]bool{}
	for _, s := range servers {
		if s.err != nil {
			down = append(down, health.QueueServerFailure(s.url, s.err.Error()))
			continue
		}
		answering[s.name] = true
		if oldServer.MatchString(s.version) {
			found = append(found, health.New(health.QueueWeak, s.url, s.url+" is nats-server "+s.version, "upgrade it to 2.12 or later"))
		}
	}
	if len(down) == len(servers) && !slices.ContainsFunc(streams, func(s streamState) bool { return s.err == nil }) {
		cause := servers[0].err
		if errors.Is(cause, ErrCredentials) || errors.Is(cause, ErrUntrusted) {
			return []health.Finding{health.QueueRefusal(cause.Error())}
		}
		return []health.Finding{health.QueueFailure(cause.Error())}
	}
	offline := map[string]bool{}
	for _, s := range streams {
		switch {
		case errors.Is(s.err, queue.ErrNoLeader):
			message := s.err.Error() + ", so sweeps wait"
			found = append(found, health.New(health.QueueDown, "", message, statustext.RestoreQueueMajority))
		case s.err != nil:
			f := health.New(health.QueueWeak, "streams", "cannot look at the NATS streams", "see the server's log")
			found = append(found, f.Because(s.err.Error()))
		default:
			found = append(found, judgeCopies(s.info, wantCopies, offline)...)
		}
	}
	// Streams know servers by name, and the configuration by address. The silent ones are taken
	// for those that refused a connection, unless there are more of them.
	silent := slices.DeleteFunc(slices.Sorted(maps.Keys(offline)), func(name string) bool { return answering[name] })
	for name := range offline {
		if answering[name] || len(silent) > len(down) {
			found = append(found, health.New(health.QueueWeak, name, "the streams' copies on the NATS server "+name+" are offline", "start that server, or check its routes to the others"))
		}
	}
	return health.Merge(down, found)
}

// judgeJetStreamOff reports the servers that run without JetStream, if the streams miss them. A cluster may also
// have such servers on purpose.
func judgeJetStreamOff(servers []serverState, streams []streamState) (found []health.Finding) {
	off := lists.Keep(servers, func(s serverState) bool { return s.isOff })
	if len(off) == 0 {
		return nil
	}
	const advice = "free space on the disks of those servers, then restart them"
	anyIsOn := slices.ContainsFunc(servers, func(s serverState) bool { return s.err == nil && !s.isOff })
	anyWorks := slices.ContainsFunc(streams, func(s streamState) bool { return s.err == nil })
	lacksLeader := slices.ContainsFunc(streams, func(s streamState) bool { return errors.Is(s.err, queue.ErrNoLeader) })
	if lacksLeader || (!anyIsOn && !anyWorks) {
		urls := statustext.ListNames(lists.Map(off, func(s serverState) string { return s.url }))
		message := "NATS has turned JetStream off on " + urls + ", as it does on a full disk, so sweeps wait"
		return []health.Finding{health.New(health.QueueDown, "", message, advice)}
	}
	for _, s := range off {
		if slices.ContainsFunc(streams, func(stream streamState) bool { return stream.hasCopyOn(s.name) }) {
			message := "the NATS server " + s.url + " has turned JetStream off, as it does on a full disk"
			found = append(found, health.New(health.QueueWeak, s.name, message, "free space there, then restart it"))
		}
	}
	return found
}

func (s streamState) hasCopyOn(server string) bool {
	if s.info == nil || s.info.Cluster == nil {
		return false
	}
	return slices.ContainsFunc(s.info.Cluster.Replicas, func(p *jetstream.PeerInfo) bool { return p.Name == server })
}

// judgeCopies reports a stream that has too few copies, and adds the servers whose copy is offline to a set.
func judgeCopies(info *jetstream.StreamInfo, want int, offline map[string]bool) []health.Finding {
	if info.Cluster == nil || info.Config.Replicas < want {
		return []health.Finding{health.New(health.QueueWeak, "copies", fmt.Sprintf("the NATS streams have %d of %d copies", info.Config.Replicas, want),
			fmt.Sprintf("run %d NATS servers, or correct queue.replicas", want))}
	}
	copying := info.Cluster.Desired != nil || len(info.Cluster.Replicas)+1 < want
	for _, peer := range info.Cluster.Replicas {
		// NATS takes minutes to call a killed server offline. Active is 0 if the leader has never heard from it.
		silent := peer.Active > requestLimit || peer.Active == 0 && !peer.Current && !copying
		if peer.Offline || silent {
			offline[peer.Name] = true
		}
	}
	if copying && len(offline) == 0 {
		return []health.Finding{health.New(health.QueueWeak, "copies", "NATS is still copying the streams", "check again before you stop a server")}
	}
	return nil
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
