package redact_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/access/redact"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// store returns the secrets of a registry with a cell for each environment.
func store(t *testing.T, envs ...map[string]string) *redact.Secrets {
	t.Helper()
	add := registry.AddSweep{ID: "s", Origin: proto.OriginMeasured}
	for _, env := range envs {
		add.Cells = append(add.Cells, proto.Cell{Env: env})
	}
	m := registry.New()
	var tracker redact.Tracker
	tracker.Follow(m.View())
	if reply := m.Apply(1, time.Time{}, registry.Command{Version: 1, AddSweep: &add}); !reply.Accepted {
		t.Fatal(reply.Refused)
	}
	tracker.Follow(m.View())
	return tracker.Follow(registry.New().View()) // as after the sweep's removal
}

func marshal(t *testing.T, value any) []byte {
	t.Helper()
	text, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	return text
}

func TestEveryWayToQuoteAValueHidesIt(t *testing.T) {
	for _, value := range []string{"hunter2", `hunter <"\&> hunter`, "hunterhunterhunterhunter", "hünter'hunter"} {
		env := map[string]string{"HF_TOKEN": value}
		secrets := store(t, env)
		pair := proto.EnvString(env)
		quotes := []any{env, string(marshal(t, env)), "with " + pair + ", it", fmt.Sprintf("%q", pair),
			fmt.Sprintf("%.15s", pair), "?env=" + url.QueryEscape(pair)}
		if len(value) > 16 {
			quotes = append(quotes, "the job says that "+value+" is not valid")
		}
		for _, quote := range quotes {
			got := secrets.Hide(marshal(t, quote))
			if !json.Valid(got) || strings.Contains(string(got), "nter") {
				t.Errorf("%v becomes %s", quote, got)
			}
		}
	}
}

func TestTheRestOfAnAnswerStays(t *testing.T) {
	secrets := store(t, map[string]string{"token": "128", "PROXY": "http://user:hunter2@proxy.example"},
		map[string]string{"PROXY": "http://proxy.example", "MAX_NEW_TOKENS": "128"})
	const text = `{"seq_len":128,"token":"ci","why":"with MAX_NEW_TOKENS=128 PROXY=http://proxy.example, it fails"}`
	if got := string(secrets.Hide([]byte(text))); got != text {
		t.Errorf("it becomes %s", got)
	}
	if store(t, map[string]string{"MAX_NEW_TOKENS": "128"}) != nil {
		t.Error("a registry without credentials has its answers searched")
	}
}

func TestTwoValuesOfOneNameStayApart(t *testing.T) {
	pairs := []string{"HF_TOKEN=hunter", "HF_TOKEN=hunter2"}
	secrets := store(t, map[string]string{"HF_TOKEN": "hunter"}, map[string]string{"HF_TOKEN": "hunter2"})
	for _, pair := range pairs {
		shown := string(secrets.Hide([]byte(pair)))
		asked := secrets.Reveal(url.Values{"env": {shown}, "gpu": {shown}}.Encode())
		if want := (url.Values{"env": {pair}, "gpu": {shown}}).Encode(); asked != want || shown == pair {
			t.Errorf("%s is shown as %s, which asks for %s", pair, shown, asked)
		}
	}
}
