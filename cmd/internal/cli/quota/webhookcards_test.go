package quota

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/webhook"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

func TestPodThatSelectsNoCardMayLandOnAnyOfTheFleet(t *testing.T) {
	agent := func(model string, origin proto.Origin) proto.AgentInfo {
		return proto.AgentInfo{Origin: origin, Stack: proto.Stack{GPU: model}}
	}
	list := api.AgentList{Agents: []proto.AgentInfo{
		agent("NVIDIA H200", proto.OriginMeasured), agent("NVIDIA L4", proto.OriginMeasured),
		agent("NVIDIA L4", proto.OriginMeasured), agent("NVIDIA B200", proto.OriginSimulated),
	}}
	fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(list)
	}))
	defer fleet.Close()
	client, err := api.NewClient(fleet.URL)
	if err != nil {
		t.Fatal(err)
	}
	f := webhookFlags{models: &fleetModels{}, usesBuiltIn: func(context.Context) bool { return false }}
	for _, c := range []struct{ flag, selected, want string }{
		{"", "", "NVIDIA H200|NVIDIA L4"},
		{"H200", "", "NVIDIA H200|NVIDIA L4"},
		{"T4", "", "T4|NVIDIA H200|NVIDIA L4"},
		{"H200", "A10", "A10"},
	} {
		f.question.GPU = c.flag
		got, err := f.possibleCards(t.Context(), client, webhook.Question{GPU: c.selected})
		if err != nil || strings.Join(got, "|") != c.want {
			t.Errorf("%+v: %s, %v", c, got, err)
		}
	}
	fleet.Close()
	f.models = &fleetModels{}
	if got, err := f.possibleCards(t.Context(), client, webhook.Question{}); err == nil {
		t.Errorf("without the fleet's list, the pod is assumed to land on %s", got)
	}
}
