//go:build long

package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// situation is a fleet, and a size to ask it about.
type situation struct {
	name, server string
	// length has run, or lies below the sweep. Under quota, it is about the largest that fits.
	length int
	quota  string
	// origin is the one that the question names, if any.
	origin string
	// byDefault, ifAllowed and forProduction are in each refusal under that option, or empty if there is none.
	byDefault, ifAllowed, forProduction string
	// isDown says that nobody answers, and isLeaderless that only a coordinator without a leader does.
	isDown, isLeaderless bool
}

// option is what a question asks for: nothing, allow_untrusted or production.
type option string

const (
	byDefault      option = ""
	allowUntrusted option = "allow_untrusted"
	production     option = "production"
)

func (s situation) refusalUnder(o option) string {
	return map[option]string{byDefault: s.byDefault, allowUntrusted: s.ifAllowed, production: s.forProduction}[o]
}

// fill puts the situation's size into a question.
func (s situation) fill(question string) string {
	return strings.NewReplacer("LENGTH", fmt.Sprint(s.length), "QUOTA", s.quota).Replace(question)
}

// The sizes of the situations. The world has swept the lengths 128 to 384.
const (
	sweptLength, sweptQuota     = 384, "11200MiB"
	unsweptLength, unsweptQuota = 64, "8500MiB"
)

func listSituations(t *testing.T) []situation {
	t.Helper()
	swept := proto.Range{128, sweptLength}
	measured := alone{World: withFormulas(quotatest.NewMeasured(t, traceDir), swept)}
	simulated := alone{World: withFormulas(quotatest.New(t, traceDir), swept)}
	wider := alone{World: withFormulas(quotatest.NewMeasured(t, traceDir), proto.Range{unsweptLength, 127}, swept)}
	down := httptest.NewServer(http.NotFoundHandler())
	down.Close()
	start := func(handler http.Handler) string { return startServer(t, handler) }
	onReal := newHandler(t, measured, measured)
	onWider := newHandler(t, wider, wider)
	onSimulated := newHandler(t, simulated, simulated)
	const (
		isSimulated  = "is simulated"
		isNotTrusted = "allow_untrusted=true (--allow-untrusted)"
		isNotSafe    = "not safe for production"
		isDown       = "no coordinator answers"
	)
	all := []situation{
		{name: "trusted and measured", server: start(onReal)},
		{
			name: "simulated", server: start(onSimulated),
			byDefault: isSimulated, ifAllowed: isSimulated, forProduction: isSimulated,
		},
		{name: "simulated by name", server: start(onSimulated), origin: "simulated", forProduction: isSimulated},
		{
			name: "beyond the sweep", server: start(onWider), length: unsweptLength,
			byDefault: isNotTrusted, forProduction: isNotSafe,
		},
		{name: "down", server: down.URL, isDown: true, byDefault: isDown, ifAllowed: isDown, forProduction: isDown},
		{
			name: "no leader", server: start(newHandler(t, measured, leaderless{measured})), isLeaderless: true,
			byDefault: "leader", forProduction: "leader",
		},
	}
	for i, s := range all {
		all[i].quota = unsweptQuota
		if s.length == 0 {
			all[i].length = sweptLength
			all[i].quota = sweptQuota
		}
	}
	return all
}

func startServer(t *testing.T, handler http.Handler) (address string) {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

func newHandler(t *testing.T, node alone, replica apiserver.Registry) http.Handler {
	t.Helper()
	handler, err := apiserver.New(apiserver.Deps{ID: "a", Sweeps: node, Registry: replica, Traces: node.World,
		Agents: node})
	if err != nil {
		t.Fatal(err)
	}
	return handler
}

// leaderless has not heard from a leader for a minute.
type leaderless struct{ alone }

func (leaderless) LeaderID() string { return "" }

func (leaderless) Standing() (time.Duration, bool) { return time.Minute, true }

// withFormulas finishes a world's sweep. It adds a cap and a reserve to its peaks, each with a piece for each range of
// lengths.
func withFormulas(w *quotatest.World, pieces ...proto.Range) *quotatest.World {
	w.SettlePredicted()
	for _, key := range w.View().GroupKeys() {
		set := w.View().Coefficients[key]
		models := slices.Clone(set.Models)
		for _, target := range []string{proto.TargetCap, proto.TargetReserve} {
			for _, lengths := range pieces {
				models = append(models, proto.Coefficients{
					Group: models[0].Group, QuotaKind: key.QuotaKind, Origin: key.Origin, Target: target,
					Terms:  []proto.Term{{Name: "fixed", Value: float64(13 * proto.GiB)}},
					Domain: proto.Domain{SeqLen: lengths, Batch: proto.Range{1, 1}},
					Model:  []byte(`{"checked": {"runs": 3}}`),
				})
			}
		}
		w.Apply(registry.Command{
			SetCoefficients: &registry.SetCoefficients{Key: key, Evidence: set.Evidence, Models: models},
		})
	}
	return w
}
