package node

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
	"github.com/oomfleet/oomfleet/internal/status/metric"
)

// twoCards is a cardSet whose agents do as they are told.
type twoCards struct {
	*cardSet
	// orders has for each card a channel that makes its agent ready, or ends it with any other error or nil.
	orders map[string]chan error
	ended  chan error
}

var (
	errBecomeReady = errors.New("become ready")
	errLostCard    = errors.New("it is lost")
)

func startTwoCards(ctx context.Context) twoCards {
	orders := map[string]chan error{"0": make(chan error), "1": make(chan error)}
	c := twoCards{orders: orders, ended: make(chan error, 1)}
	runCard := func(ctx context.Context, card string, reg prometheus.Registerer, ready func()) error {
		reg.MustRegister(metric.Counter("agent_faults_total", "Faults."))
		for {
			select {
			case <-ctx.Done():
				return nil
			case order := <-c.orders[card]:
				if !errors.Is(order, errBecomeReady) {
					return order
				}
				ready()
			}
		}
	}
	pauses := backoff.Backoff{First: time.Second, Longest: time.Minute}
	log := slog.New(slog.DiscardHandler)
	c.cardSet = &cardSet{cards: []string{"0", "1"}, runCard: runCard, pauses: pauses, log: log}
	go func() { c.ended <- c.run(ctx) }()
	return c
}

func TestProcessEndsOnlyWhenNoCardsAgentIsLeft(t *testing.T) {
	type order struct {
		card string
		err  error
	}
	const goesOn = "it goes on"
	for name, c := range map[string]struct {
		orders []order
		want   string
	}{
		"one keeps failing":       {[]order{{"0", errLostCard}, {"0", errLostCard}, {"0", errLostCard}}, goesOn},
		"one is drained":          {[]order{{"0", nil}}, goesOn},
		"one recovers in time":    {[]order{{"0", errLostCard}, {"0", errBecomeReady}, {"1", errLostCard}}, goesOn},
		"both are drained":        {[]order{{"0", nil}, {"1", nil}}, ""},
		"the last one is drained": {[]order{{"0", errLostCard}, {"1", nil}}, "card 0: it is lost"},
		"both fail": {
			[]order{{"1", errLostCard}, {"0", errLostCard}}, "card 0: it is lost\ncard 1: it is lost"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cards := startTwoCards(t.Context())
			for _, order := range c.orders {
				cards.orders[order.card] <- order.err
				synctest.Wait()
			}
			got := ""
			select {
			case err := <-cards.ended:
				if err != nil {
					got = err.Error()
				}
			case <-time.After(time.Hour):
				got = goesOn
			}
			if got != c.want {
				t.Errorf("%s: got %q, want %q", name, got, c.want)
			}
		})
	}
}

func TestSignalEndsAllCardsAgentsWithoutAnError(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, signal := context.WithCancel(t.Context())
		cards := startTwoCards(ctx)
		cards.orders["0"] <- errLostCard
		synctest.Wait()
		signal()
		if err := <-cards.ended; err != nil {
			t.Error(err)
		}
	})
}

func TestEachCardHasItsMetricsAfterARestart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		cards := startTwoCards(t.Context())
		cards.orders["0"] <- errLostCard
		cards.orders["0"] <- errBecomeReady
		answer := httptest.NewRecorder()
		request := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/metrics", nil)
		cards.serveMetrics(prometheus.NewRegistry()).ServeHTTP(answer, request)
		const want = "oomfleet_agent_faults_total{card=\"0\"} 0\noomfleet_agent_faults_total{card=\"1\"} 0\n"
		if !strings.HasSuffix(answer.Body.String(), want) {
			t.Error(answer.Body.String())
		}
	})
}
