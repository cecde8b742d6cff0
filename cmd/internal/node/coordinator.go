package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/storage/raftnode"
)

// LoadCoordinator reads a fleet's configuration and finds one coordinator in it.
func LoadCoordinator(file, id string) (*config.Fleet, config.Coordinator, error) {
	fleet, err := config.Read(file)
	if err != nil {
		return nil, config.Coordinator{}, exitcode.WrongInput(err)
	}
	found, err := fleet.Coordinator(id)
	if err != nil {
		return nil, config.Coordinator{}, exitcode.WrongInput(fmt.Errorf("%s: %w", file, err))
	}
	return fleet, found, nil
}

// RunCoordinator runs raft node, service and API until ctx ends. fleet was read from file.
func (a *Process) RunCoordinator(
	ctx context.Context, file string, fleet *config.Fleet, me config.Coordinator, ready func(),
) (err error) {
	log := a.Log.With("component", "coordinator", "id", me.ID)
	reg := NewMetrics()
	certificates, err := WatchCertificates(fleet, &me, a.Events.With("id", me.ID))
	if err != nil {
		return err
	}
	nodeCfg := RaftConfig(fleet, me, log, reg)
	nodeCfg.TLS, nodeCfg.CurrentTLS = certificates.RaftTLS(), certificates.RaftTLS
	if err := raftnode.CheckPeers(ctx, nodeCfg); err != nil {
		return err
	}
	backends := newBackends(me, log)
	traces, err := backends.openTraces(ctx, fleet.Traces)
	if err != nil {
		return err
	}
	store := watchedStore{traces, newStoreWatch(traces, fleet.Traces)}
	tokens, err := OpenTokens(fleet, a.Log.With("component", "api"))
	if err != nil {
		return err
	}
	queueing := QueueConfig(fleet.Queue, "coordinator-"+me.ID)
	queueing.Log = log
	q, err := backends.openQueue(ctx, queueing)
	if err != nil {
		return err
	}
	defer q.Close()
	monitor := &health.Monitor{Limits: fleet.Health}
	monitor.Add(q.Inspect, backends.checkQueue, store.watch.check)
	monitor.Add(certificates.Check("coordinator "+me.ID), certificates.CheckStore(fleet.Traces))
	if err := metric.Register(reg, newFullness(ctx, q.Stats), monitor.Metrics(ctx)); err != nil {
		return fmt.Errorf("register metrics: %w", err)
	}
	node, err := raftnode.Open(nodeCfg)
	if err != nil {
		return fmt.Errorf("open the database of coordinator %s (check raft and data_dir in the configuration): %w", me.ID, err)
	}
	defer func() { err = errors.Join(err, node.Close()) }()
	node.OfferFingerprint(tokens.Fingerprint)
	monitor.Add(newLagCheck(node.Lagging), newMembersCheck(node, file, fleet))
	monitor.Add(newTokensCheck(node), newTokenFileCheck(me.ID, tokens))
	local := newReplica(node, fleet)
	service, err := coordinator.New(serviceConfig(fleet),
		coordinator.Deps{Registry: local, Queue: q, Traces: store, Garbage: store, Log: log, Metrics: reg})
	if err != nil {
		return err
	}
	able := abilities{queue: q, store: store.watch, backends: backends, troubles: service.Troubles}
	node.OfferAbilities(able.proven)
	handler, err := apiserver.New(apiserver.Deps{ID: me.ID, Version: a.Version, Sweeps: service, Registry: local,
		Traces: store, Agents: q, Imports: service,
		Cluster: local, AllowSimulated: a.IsTrial,
		Metrics: promhttp.HandlerFor(reg, promhttp.HandlerOpts{}), Counters: reg, Monitor: monitor,
		Tokens: tokens, Peers: certificates.peerAccess(fleet.Insecure), Log: log})
	if err != nil {
		return err
	}
	if handler, err = web.New(handler, apiserver.BuiltInClient, log); err != nil {
		return err
	}
	listener, err := certificates.listenForAPI(me)
	if err != nil {
		return err
	}
	a.LogStart("coordinator", "id", me.ID, "api", me.API, "raft", me.Raft, "data_dir", me.DataDir)
	return runAll(ctx,
		func(ctx context.Context) error { return logCluster(ctx, node, a.Events.With("id", me.ID)) },
		service.Run,
		backends.checkWhenUp, store.watch.run, newHandover(node, able.lacking, log).run,
		func(ctx context.Context) error { return ServeHTTP(ctx, listener, handler) },
		certificates.Run,
		local.run,
		local.syncMembers,
		node.Wait,
		func(ctx context.Context) error { return local.awaitLeader(ctx, ready) },
	)
}

func serviceConfig(fleet *config.Fleet) coordinator.Config {
	return coordinator.Config{
		Retention:          coordinator.Retention{Keep: fleet.Traces.Keep},
		ForgetOfflineAfter: fleet.Cluster.ForgetOfflineAfter,
	}
}

// RaftConfig returns the settings of a raft node, without TLS.
func RaftConfig(fleet *config.Fleet, me config.Coordinator, log *slog.Logger, reg prometheus.Registerer) raftnode.Config {
	cfg := raftnode.Config{ID: me.ID, RaftAddr: me.Raft, DataDir: me.DataDir, Logger: log, Registerer: reg,
		Heartbeat: fleet.Cluster.Heartbeat, RemoveDeadAfter: fleet.Cluster.RemoveDeadAfter}
	for _, c := range fleet.Coordinators {
		cfg.Servers = append(cfg.Servers, raftnode.Server{ID: c.ID, RaftAddr: c.Raft, Join: c.Join})
	}
	return cfg
}
