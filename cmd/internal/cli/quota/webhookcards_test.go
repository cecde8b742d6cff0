package quota

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/webhook"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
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
		if err := json.NewEncoder(w).Encode(list); err != nil {
			t.Error(err)
		}
	}))
	defer fleet.Close()
	client, err := api.NewClient(fleet.URL)
	if err != nil {
		t.Fatal(err)
	}
	f := webhookFlags{models: &fleetModels{}}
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

func TestPodIsToldOfAnotherJobAndCanAskForMore(t *testing.T) {
	fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, request *http.Request) {
		margin, _ := strconv.ParseInt(request.URL.Query().Get("margin_bytes"), 10, 64)
		var r api.Recommendation
		r.QuotaKind = proto.QuotaAllocator
		r.Quota = 500*proto.MiB + proto.Bytes(margin)
		r.Reserve = r.Quota + 500*proto.MiB
		r.CardTotal = 4000 * proto.MiB
		r.Trusted = true
		note := "this cap was too low for another job"
		r.Reasons = warning.List{warning.New(warning.JobReported, note)}.Reasons()
		w.Header().Set("Content-Type", "application/json")
		if err := json.NewEncoder(w).Encode(r); err != nil {
			t.Error(err)
		}
	}))
	defer fleet.Close()
	client, err := api.NewClient(fleet.URL)
	if err != nil {
		t.Fatal(err)
	}
	pod := webhook.Question{Workload: "fold", GPU: "L4", Lengths: "64", Format: "kubernetes", Hook: true}
	pod.Margin = "1GiB"
	spec, err := webhookFlags{}.answer(t.Context(), client, pod, jobreport.Fleet{})
	if err != nil || spec.Bytes != int64(1524*proto.MiB) {
		t.Fatalf("the cap is %d (%v)", spec.Bytes, err)
	}
	if notes := strings.Join(spec.ReportNotes, "|"); !strings.HasSuffix(notes, "with the annotation oomfleet/margin") {
		t.Errorf("the notes are %q", notes)
	}
	if vars := fmt.Sprint(spec.Vars); !strings.Contains(vars, `"setting":"the pod the annotation oomfleet/margin:"`) {
		t.Errorf("the job is told %s", vars)
	}
}
