package apiserver_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/formula"
)

// standIn is a coordinator whose every amount is its raft index. A negative index stands for a refusal at that index.
type standIn struct{ index, age int }

func (s standIn) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Oomfleet-Applied-Index", fmt.Sprint(max(s.index, -s.index)))
	w.Header().Set("Oomfleet-Age-Seconds", fmt.Sprint(s.age))
	w.Header().Set("Oomfleet-Role", "follower")
	switch {
	case s.index == 0:
		http.Error(w, `{"code": "unavailable", "message": "catching up"}`, http.StatusServiceUnavailable)
	case s.index < 0:
		http.Error(w, `{"code": "not_found", "message": "none"}`, http.StatusNotFound)
	default:
		fmt.Fprintf(w, `{"applied_index": %d, "age_seconds": %d, "reserve_bytes": %[1]d, "trusted": true,
			"coefficients": [{"revision": %[1]d, "group": {"driver": "1"}, "origin": "measured", "target": "reserve",
			"trusted": true}]}`, s.index, s.age)
	}
}

func serveAll[Handler http.Handler](t *testing.T, handlers ...Handler) string {
	var addresses []string
	for _, handler := range handlers {
		server := httptest.NewServer(handler)
		t.Cleanup(server.Close)
		addresses = append(addresses, server.URL)
	}
	return strings.Join(addresses, ",")
}

// pulled is which coordinator a client took its answer from (0 for a refusal), and how it warned.
type pulled struct {
	Index   int
	Warning string
}

const pullInPython = `
import json, sys, warnings
from oomfleet import Fleet, Refused
for servers in sys.argv[1:]:
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        try:
            index = Fleet(servers, allow_untrusted=True).formula().revision
        except Refused:
            index = 0
    try:
        Fleet(servers, strict=True).quota(1)
        assert not caught, "a strict client has taken an old answer"
    except Refused as e:
        assert (e.code == "too_low") == bool(caught), e
    print(json.dumps({"Index": index, "Warning": "".join(str(w.message) for w in caught)}))
`

func pullWithClient(t *testing.T, servers string) (quota, list pulled) {
	client, err := api.NewClient(servers)
	if err != nil {
		t.Fatal(err)
	}
	client.AllowUntrusted()
	answer, _ := client.Quota(t.Context(), url.Values{})
	quota = pulled{int(answer.Reserve), strings.Join(answer.Warnings(), "")}
	client.WarnOfOldAnswers(func(warning string) { list.Warning += warning })
	formulas, _ := client.Coefficients(t.Context(), url.Values{})
	list.Index = int(formulas.AppliedIndex)
	return quota, list
}

func pullFormula(t *testing.T, servers string) pulled {
	client := formula.Client{Servers: servers, Log: slog.New(slog.DiscardHandler)}
	f, _ := client.Fetch(t.Context(), formula.Query{AllowUntrusted: true})
	_, err := client.Fetch(t.Context(), formula.Query{Strict: true})
	if errors.Is(err, formula.ErrTooLow) != (len(f.Warnings) > 0) {
		t.Errorf("the warnings are %q, and a strict query gave %v", f.Warnings, err)
	}
	return pulled{f.Revision, strings.Join(f.Warnings, "")}
}

func TestEveryClientPrefersAFreshAnswer(t *testing.T) {
	t.Cleanup(http.DefaultClient.CloseIdleConnections)
	cases := []struct {
		name    string
		fleet   []standIn
		index   int
		warning string
	}{
		{"the first is fresh", []standIn{{7, 1}, {8, 0}}, 7, ""},
		{"the first is cut off", []standIn{{7, 60}, {0, 0}, {9, 0}}, 9, ""},
		{"an old refusal", []standIn{{-7, 60}, {9, 0}}, 9, ""},
		{"a fresh refusal", []standIn{{7, 60}, {-9, 0}}, 0, ""},
		{"all are old", []standIn{{7, 90}, {7, 30}, {7, 60}}, 7, "30 seconds old"},
		{"one knows more, and was restarted", []standIn{{7, 30}, {8, 600}, {0, 0}}, 8, "600 seconds old"},
		{"the last of three", []standIn{{7, 6}}, 7, "6 seconds old"},
	}
	arguments := []string{"-c", pullInPython}
	for _, c := range cases {
		arguments = append(arguments, serveAll(t, c.fleet...))
	}
	out, err := python(t, arguments...).Output()
	if err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(string(out), "\n")
	for i, c := range cases {
		var inPython pulled
		if err := json.Unmarshal([]byte(lines[i]), &inPython); err != nil {
			t.Fatal(err)
		}
		servers := arguments[2+i]
		quota, list := pullWithClient(t, servers)
		all := map[string]pulled{"quota": quota, "list": list, "formula": pullFormula(t, servers), "Python": inPython}
		for client, got := range all {
			warnsRightly := strings.Contains(got.Warning, c.warning) && (got.Warning == "") == (c.warning == "")
			if got.Index != c.index || !warnsRightly {
				t.Errorf("%s, %s: got %+v, want index %d and warning %q", c.name, client, got, c.index, c.warning)
			}
		}
	}
}

// The webhook has a deadline, and a Slurm table asks many times.
func TestHungCoordinatorDoesNotCostAnOldAnswer(t *testing.T) {
	var asked atomic.Int32
	hung := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/quota" {
			asked.Add(1)
		}
		<-r.Context().Done()
	})
	client, err := api.NewClient(serveAll[http.Handler](t, standIn{7, 60}, hung))
	if err != nil {
		t.Fatal(err)
	}
	client.AllowUntrusted()
	ctx, cancel := context.WithTimeout(t.Context(), 4*time.Second)
	defer cancel()
	for range 3 {
		answer, err := client.Quota(ctx, url.Values{})
		if err != nil || !answer.IsOld() {
			t.Fatalf("got %+v, %v", answer.Stamp, err)
		}
	}
	if asked.Load() != 1 {
		t.Errorf("the hung coordinator was asked %d times", asked.Load())
	}
}
