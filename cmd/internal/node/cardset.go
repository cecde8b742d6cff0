package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/oomfleet/oomfleet/agent"
	"github.com/oomfleet/oomfleet/agent/gpu"
	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/backoff"
)

// The pauses before a card's agent is started again are those of an agent in quarantine.
const (
	firstCardPause   = 5 * time.Second
	longestCardPause = 5 * time.Minute
)

// runCardFunc runs a card's agent until it fails or has been drained, as it is when ctx ends. It calls ready once the
// agent can take work.
type runCardFunc func(ctx context.Context, card string, reg prometheus.Registerer, ready func()) error

// cardSet runs an agent for each of a machine's cards. One that fails is started again while the others work.
//
// One process serves a whole node, since a Kubernetes DaemonSet cannot know its number of cards. Its pod reserves no
// card, because operators stop the agents that do, and the fleet then misses new drivers. The price is up to two
// seconds in which a new pod may find its card taken.
type cardSet struct {
	cards   []string
	runCard runCardFunc
	pauses  backoff.Backoff
	log     *slog.Logger

	mu sync.Mutex // guards the rest
	// failures has the last error of each card whose agent has not been ready since.
	failures map[string]error
	drained  int
	// metrics are those of each card's latest agent.
	metrics map[string]*prometheus.Registry
}

// newCardSet finds this machine's cards. Each agent gets its own folder in the work folder.
func (a *Process) newCardSet(fleet *config.Fleet, f AgentOptions) (*cardSet, error) {
	cards, err := gpu.List()
	if len(cards) == 0 {
		return nil, err
	}
	if err != nil {
		a.Events.Warn("some GPUs get no agent", "error", err)
	}
	siblings := agent.NewSiblings()
	runCard := func(ctx context.Context, card string, reg prometheus.Registerer, ready func()) error {
		own := f
		own.Card = card
		own.WorkDir = filepath.Join(f.WorkDir, "card-"+card)
		own.Ready = func(string) { ready() }
		if err := own.makeWorkDir(); err != nil {
			return err
		}
		process := Process{Version: a.Version, Log: a.Log.With("card", card), Events: a.Events.With("card", card)}
		process.siblings = siblings
		return process.runCard(ctx, fleet, own, reg)
	}
	pauses := backoff.Backoff{First: firstCardPause, Longest: longestCardPause}
	return &cardSet{cards: cards, runCard: runCard, pauses: pauses, log: a.Events}, nil
}

// run returns when no agent is left. Unless ctx has ended, it returns the errors of those that were not drained, so
// that whoever started the process sees the fault, and starts a new one with today's driver.
func (s *cardSet) run(ctx context.Context) error {
	s.mu.Lock()
	s.failures = map[string]error{}
	s.metrics = map[string]*prometheus.Registry{}
	s.mu.Unlock()
	running, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	var agents sync.WaitGroup
	for _, card := range s.cards {
		agents.Go(func() { s.keepRunning(running, card, giveUp) })
	}
	agents.Wait()
	if ctx.Err() != nil {
		return nil
	}
	return context.Cause(running)
}

// keepRunning starts a card's agent again and again, until it has been drained or ctx ends.
func (s *cardSet) keepRunning(ctx context.Context, card string, giveUp context.CancelCauseFunc) {
	pauses := s.pauses
	for ctx.Err() == nil {
		err := s.runCard(ctx, card, s.newRegisterer(card), func() { s.noteReady(card) })
		if ctx.Err() != nil {
			return
		}
		if failures := s.noteEnd(card, err); failures != nil {
			giveUp(failures)
			return
		}
		if err == nil {
			return
		}
		pause := pauses.Next()
		s.log.Error("this GPU's agent has failed, trying again", "card", card, "error", err, "pause", pause)
		select {
		case <-ctx.Done():
		case <-time.After(pause):
		}
	}
}

func (s *cardSet) noteReady(card string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.failures, card)
}

// noteEnd takes the error with which an agent has ended. Once no agent is left, it returns the errors of all.
func (s *cardSet) noteEnd(card string, err error) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err == nil {
		delete(s.failures, card)
		s.drained++
	} else {
		s.failures[card] = err
	}
	if s.drained+len(s.failures) < len(s.cards) {
		return nil
	}
	var errs []error
	for _, failed := range slices.Sorted(maps.Keys(s.failures)) {
		errs = append(errs, fmt.Errorf("card %s: %w", failed, s.failures[failed]))
	}
	return errors.Join(errs...)
}

// newRegisterer replaces a card's metrics with an empty set, in which each gets the label card.
func (s *cardSet) newRegisterer(card string) prometheus.Registerer {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.metrics[card] = prometheus.NewRegistry()
	return prometheus.WrapRegistererWith(prometheus.Labels{"card": card}, s.metrics[card])
}

// serveMetrics serves the process's own metrics with those of all agents.
func (s *cardSet) serveMetrics(process prometheus.Gatherer) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		all := prometheus.Gatherers{process}
		s.mu.Lock()
		for _, reg := range s.metrics {
			all = append(all, reg)
		}
		s.mu.Unlock()
		promhttp.HandlerFor(all, promhttp.HandlerOpts{}).ServeHTTP(w, r)
	})
}
