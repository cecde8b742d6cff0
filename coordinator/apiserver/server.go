package apiserver

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"time"

	"github.com/danielgtaylor/huma/v2"
	"github.com/danielgtaylor/huma/v2/adapters/humago"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/redact"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/formulalookup"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/standing"
	"github.com/oomfleet/oomfleet/coordinator/internal/status/sweepstate"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/metric"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Deps are what the API answers from; all down to Agents are required.
type Deps struct {
	// ID is this coordinator's, to tell whether it leads.
	ID       string
	Version  string
	Sweeps   Sweeps
	Registry Registry
	Traces   Traces
	Agents   Agents
	// Cluster is nil where the registry has no members.
	Cluster Cluster
	// Imports takes coefficients of other origins; nil refuses them.
	Imports Imports
	// AllowSimulated gives simulated amounts to those who do not ask for them too. It is for a fleet that is only there
	// to be tried out.
	AllowSimulated bool
	// Watch bounds those who watch; the zero value is the default.
	Watch WatchLimits
	// Metrics is served at /metrics.
	Metrics http.Handler
	// Counters takes the API's own metrics. It may be nil.
	Counters prometheus.Registerer
	// Monitor has the checks of NATS, the trace store and the certificates. New adds the
	// API's own to it. It may be nil.
	Monitor *health.Monitor
	// Tokens say who may ask; nil lets everybody.
	Tokens *Tokens
	// Peers is how this coordinator reaches the leader; its token is not used,
	// since a caller's own is passed on.
	Peers api.Access
	Log   *slog.Logger
}

// server holds what the operations share.
type server struct {
	Deps
	proxy        *http.Client
	rules        rules
	secrets      redact.Tracker
	watchers     chan struct{} // a slot for each
	tally        registry.Tally
	subjects     quota.Index
	behind       standing.Tracker
	missing      missingFormulas
	states       sweepstate.Tracker
	denied       denials
	agentList    recent[[]proto.AgentInfo]
	gpus         knownGPUs
	warnings     recent[[]string]
	leaderStatus recent[api.Status]
	othersStatus recent[[]api.Status]
	othersAgents recent[[]api.AgentList]
	lowPins      formulalookup.LowPins
	lowPinReads  prometheus.Counter

	reportLimits  reportLimits
	deniedReports denials
	reportMetrics *reportMetrics
	recentReports jobreport.Recent
}

// New returns the handler of the whole API. It starts nothing.
func New(deps Deps) (http.Handler, error) {
	if deps.Sweeps == nil || deps.Registry == nil || deps.Traces == nil || deps.Agents == nil || deps.ID == "" {
		return nil, errors.New("the API needs an id, sweeps, a registry, traces and agents")
	}
	deps.Log = cmp.Or(deps.Log, slog.New(slog.DiscardHandler))
	s := &server{Deps: deps, denied: denials{log: deps.Log},
		proxy: &http.Client{Timeout: time.Minute, CheckRedirect: protocol.NoRedirect,
			Transport: peerTransport(deps.Peers)}}
	s.lowPinReads = metric.Counter("low_pin_reads_total",
		"Answers with a pinned formula that is lower than the newest one; fleetctl cluster status names the tokens.")
	s.deniedReports.log = deps.Log
	s.rules = newRules()
	s.reportMetrics = newReportMetrics(s)
	if err := metric.Register(deps.Counters, s.lowPinReads, s.reportMetrics); err != nil {
		return nil, fmt.Errorf("register the API's metrics: %w", err)
	}
	mux := http.NewServeMux()
	config := huma.DefaultConfig("OOMFleet", "1")
	describeDocument(&config)
	config.CreateHooks = nil // documents without $schema links
	config.DocsPath = ""     // its page would load scripts from elsewhere
	config.Transformers = []huma.Transformer{ours}
	config.Components.Schemas = huma.NewMapRegistry("#/components/schemas/", schemaName)
	describeTokens(&config)
	h := humago.New(mux, config)
	s.registerStatus(h)
	s.registerHealth(h)
	s.registerSweeps(h)
	s.registerQuota(h)
	s.registerTraces(h, mux)
	s.registerHistory(h)
	s.registerImport(h)
	s.registerWatch(h, mux)
	s.registerBackup(h, mux)
	s.registerCluster(h)
	s.registerLifecycle(h)
	s.registerAgents(h)
	s.registerRetract(h)
	s.registerReports(h)
	mux.HandleFunc("GET /healthz", func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "ok\n") })
	document(h, plain{"health", "/healthz", "Liveness check", "text/plain", nil})
	mux.HandleFunc("GET /readyz", s.readyz)
	document(h, plain{"ready", "/readyz", "Readiness check: this coordinator has caught up with the raft log", "text/plain", nil})
	if deps.Metrics != nil {
		mux.Handle("GET /metrics", deps.Metrics)
		document(h, plain{"metrics", "/metrics", "Metrics for Prometheus", "text/plain", nil})
	}
	documentProblems(h)
	describeFields(h)
	refineSchemas(h)
	return s.handler(s.check(mux, queriesOf(h))), nil
}

// leads is whether this node believes that it leads.
func (s *server) leads() bool { return s.Registry.LeaderID() == s.ID }
