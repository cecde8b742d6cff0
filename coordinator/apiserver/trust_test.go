package apiserver_test

import (
	"encoding/json"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
)

// The models that make a formula untrusted.
const (
	draftModel    = `{"draft": true, "checked": {"verdict": "draft"}}`
	untestedModel = `{"checked": {"verdict": "untested"}}`
)

// commitHalfDraft commits a reserve of 900 bytes that is trusted at batch 1, and a draft at batch 2.
func (c *cluster) commitHalfDraft() {
	c.commitLike(900, func(f *proto.Coefficients) {
		if f.Domain.Batch[0] == 2 {
			f.Model = []byte(draftModel)
		}
	})
}

func onL4(f *proto.Coefficients) { f.Group.GPU = "NVIDIA L4" }

func withModel(model string) func(*proto.Coefficients) {
	return func(f *proto.Coefficients) { f.Model = []byte(model) }
}

func withOrigin(origin proto.Origin) func(*proto.Coefficients) {
	return func(f *proto.Coefficients) { f.Origin = origin }
}

// readList returns the list at an address, and its ETag.
func (c *cluster) readList(address string) (list api.CoefficientList, tag string) {
	c.Helper()
	response, err := http.Get(address)
	if err != nil {
		c.Fatal(err)
	}
	defer response.Body.Close()
	if err := json.NewDecoder(response.Body).Decode(&list); err != nil || response.StatusCode != http.StatusOK {
		c.Fatalf("%s has the status %d: %v", address, response.StatusCode, err)
	}
	return list, response.Header.Get("ETag")
}

func TestAListNamesThePiecesThatItLeavesOut(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	c.commitHalfDraft()
	for _, route := range []string{"/v1/coefficients", "/v1/formula"} {
		address := server.URL + route
		list, _ := c.readList(address)
		if len(list.Coefficients) != 1 || len(list.LeftOut) != 1 || !list.Trusted {
			t.Fatalf("%s gives %+v", route, list)
		}
		named := list.LeftOut[0]
		if named.Domain.Batch[0] != 2 || named.Group.GPU != card || named.Reasons[0].Code != "draft" {
			t.Errorf("%s leaves out %+v", route, named)
		}
		whole, _ := c.readList(address + "?allow_untrusted=true")
		if len(whole.Coefficients) != 2 || len(whole.LeftOut) != 0 || whole.Trusted {
			t.Errorf("with allow_untrusted, %s gives %+v", route, whole)
		}
		c.request("GET", address+"?batch=2", "").wantProblem(t, 422, api.CodeNotForProduction, "allow_untrusted=true")
		c.request("GET", address+"?allow_untrusted", "").wantProblem(t, 422, api.CodeBadRequest, "has no value")
	}
	checkBothClients(t, server.URL, []formulaCase{
		{formula.Query{}, "900 not_for_production"},
		{formula.Query{Strict: true}, "900 not_for_production"},
		{formula.Query{AllowUntrusted: true}, "900 900 untrusted"},
		{formula.Query{Production: true}, "not_for_production draft"},
		{formula.Query{Production: true, AllowUntrusted: true}, "not_for_production draft"},
	})
	command := python(t, "../../deploy/python/oomfleet.py", "coefficients")
	command.Env = append(command.Env, "OOMFLEET_SERVER="+server.URL)
	command.Stderr = nil
	out, err := command.CombinedOutput()
	if command.ProcessState.ExitCode() != 3 || !strings.Contains(string(out), `"left_out"`) {
		t.Errorf("Python's command ends with %v: %s", err, out)
	}
}

func TestAToolThatPollsHearsOnceOfWhatIsLeftOut(t *testing.T) {
	c := newCluster(t)
	address := c.serve("n1", nil).URL + "/v1/coefficients"
	c.commitLike(50, onL4)
	_, tag := c.readList(address)
	for _, step := range []struct {
		name, model string
		bytes       float64
		status      int
	}{
		{"a draft for another GPU", draftModel, 900, http.StatusOK},
		{"its next draft", draftModel, 950, http.StatusNotModified},
		{"another reason", untestedModel, 950, http.StatusOK},
		{"its test runs", passedModel, 950, http.StatusOK},
		{"the loss of its trust", untestedModel, 950, http.StatusOK},
	} {
		c.commitLike(step.bytes, withModel(step.model))
		if got := c.requestWith(http.Header{"If-None-Match": {tag}}, "GET", address, ""); got.status != step.status {
			t.Errorf("after %s, the status is %d, want %d", step.name, got.status, step.status)
		}
		_, tag = c.readList(address)
	}
	address += "?gpu=H200"
	_, ofEstimate := c.readList(address + "&allow_untrusted=true")
	polled := c.requestWith(http.Header{"If-None-Match": {ofEstimate}}, "GET", address, "")
	polled.wantProblem(t, 422, api.CodeNotForProduction, "no run has tested")
}

func TestAnotherGPUsFormulaNeverTakesThePlaceOfAnUntrustedOne(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil)
	c.commitLike(900, withModel(untestedModel))
	c.commitLike(50, onL4)
	checkBothClients(t, server.URL, []formulaCase{
		{formula.Query{}, "not_for_production untested"},
		{formula.Query{Revision: 1}, "not_for_production untested"},
		{formula.Query{GPU: "H200"}, "not_for_production untested"},
		{formula.Query{GPU: "L4"}, "50 50"},
		{formula.Query{AllowUntrusted: true}, "ambiguous"},
	})
	// These ask for one job, as the Go and Python clients do.
	for _, query := range []string{
		"as_of=0&chunk_size=0&compact=true&env=none&quota_kind=allocator&revision=0&target=reserve",
		"target=reserve&env=none&chunk_size=0&quota_kind=allocator&compact=true",
	} {
		got := c.request("GET", server.URL+"/v1/coefficients?"+query, "")
		got.wantProblem(t, 422, api.CodeNotForProduction, "no run has tested")
	}
	c.request("GET", server.URL+"/v1/formula", "").wantProblem(t, 400, "ambiguous", "set gpu")
	list, _ := c.readList(server.URL + "/v1/coefficients")
	if len(list.Coefficients) != 2 || len(list.LeftOut) != 2 || list.LeftOut[0].Group.GPU != card {
		t.Errorf("a list that is not for one job is %+v", list)
	}
}

func TestAPinThatIsTooLowIsRefusedWithTheRevisionToTake(t *testing.T) {
	c := newCluster(t)
	c.commitLimits("1.1", 128, 1_000_000_000, 0)
	c.commitLimits("1.1", 128, 2_000_000_000, 0)
	for name, wrap := range listCoordinators() {
		t.Run(name, func(t *testing.T) {
			checkBothClients(t, c.serve("n1", wrap).URL, []formulaCase{
				{formula.Query{Revision: 1}, "not_for_production too_low take 2"},
				{formula.Query{Revision: 1, Strict: true}, "too_low too_low take 2"},
				{formula.Query{Revision: 1, Strict: true, AllowUntrusted: true}, "too_low too_low take 2"},
				{formula.Query{Revision: 1, AllowUntrusted: true}, "1000000064 outside_domain untrusted"},
				{formula.Query{Revision: 2, Strict: true}, "2000000064 outside_domain"},
			})
		})
	}
}

func TestSimulatedFormulasAreOnlyForThoseWhoAskAndForDemos(t *testing.T) {
	c := newCluster(t)
	c.commitLike(900, withOrigin(proto.OriginSimulated))
	checkBothClients(t, c.serve("n1", nil).URL, []formulaCase{
		{formula.Query{}, "not_for_production"},
		{formula.Query{AllowUntrusted: true}, "not_for_production"},
		{formula.Query{Origin: "simulated"}, "900 900"},
		{formula.Query{Origin: "simulated", Production: true}, "not_for_production"},
	})
	c.allowsSimulated = true
	checkBothClients(t, c.serve("n1", nil).URL, []formulaCase{
		{formula.Query{}, "900 900"},
		{formula.Query{Production: true}, "not_for_production"},
	})
}

func TestImportedFormulasAreOnlyForThoseWhoAsk(t *testing.T) {
	c := newCluster(t)
	c.commitLike(900, func(f *proto.Coefficients) {
		f.Origin = proto.OriginImported
		f.Model = nil
	})
	for name, wrap := range listCoordinators() {
		t.Run(name, func(t *testing.T) {
			checkBothClients(t, c.serve("n1", wrap).URL, []formulaCase{
				{formula.Query{}, "not_for_production untested"},
				{formula.Query{Origin: "imported"}, "900 900 untrusted"},
				{formula.Query{Origin: "imported", Production: true}, "not_for_production untested"},
			})
		})
	}
}

// importPeaks imports the measured curves as those of the workload "mine".
func importPeaks(t *testing.T, client *api.Client) {
	list, err := client.Coefficients(t.Context(), nil)
	if err != nil {
		t.Fatal(err)
	}
	for i := range list.Coefficients {
		list.Coefficients[i].Origin = proto.OriginImported
		list.Coefficients[i].Group.Workload.Name = "mine"
	}
	if _, err := client.Import(t.Context(), list.Coefficients); err != nil {
		t.Fatal(err)
	}
}

func TestEachOptionOfAQuotaLiftsOnlyItsOwnDoubt(t *testing.T) {
	c, client := measuredFleet(t)
	importPeaks(t, client)
	cases := []quotaCase{
		{"driver=580.1&seq_len=64", "trusted"},
		{"driver=580.1&seq_len=64&production=true", "trusted"},
		{"driver=580.1&seq_len=160", "not_for_production"},
		{"driver=580.1&seq_len=160&allow_untrusted=true", "estimate"},
		{"driver=580.1&seq_len=160&allow_untrusted=true&production=true", "not_for_production"},
		{"driver=580.1&seq_len=160&extrapolate=true", "not_for_production"},
		{"driver=580.1&seq_len=300", "outside_domain"},
		{"driver=580.1&seq_len=300&extrapolate=true", "estimate"},
		{"driver=580.1&seq_len=300&extrapolate=true&production=true", "not_for_production"},
		{"seq_len=300&extrapolate=true", "not_for_production"}, // it does not cover two drivers
		{"workload=mine&seq_len=160", "not_for_production"},
		{"workload=mine&seq_len=160&origin=imported", "estimate"},
		{"workload=mine&seq_len=160&origin=imported&production=true", "not_for_production"},
		{"workload=mine&seq_len=300&extrapolate=true", "not_for_production"},
		{"workload=mine&seq_len=300&extrapolate=true&origin=imported", "estimate"},
	}
	for name, wrap := range listCoordinators() {
		t.Run(name, func(t *testing.T) { checkQuotaClients(t, c.serve("n1", wrap).URL, cases) })
	}
}

// listCoordinators returns what makes a coordinator apply the rule for trust, or leave it to the client.
func listCoordinators() map[string]func(http.Handler) http.Handler {
	return map[string]func(http.Handler) http.Handler{"careful": nil, "careless": sendEstimatesUnasked}
}

// sendEstimatesUnasked makes a coordinator take every request as one with allow_untrusted.
func sendEstimatesUnasked(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		given := r.URL.Query()
		given.Set("allow_untrusted", "true")
		r.URL.RawQuery = given.Encode()
		next.ServeHTTP(w, r)
	})
}

func TestClientsRefuseEstimatesThatTheyDidNotAskFor(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", sendEstimatesUnasked)
	c.commitHalfDraft()
	checkBothClients(t, server.URL, []formulaCase{
		{formula.Query{}, "not_for_production draft"},
		{formula.Query{AllowUntrusted: true}, "900 900 untrusted"},
		{formula.Query{AllowUntrusted: true, Production: true}, "not_for_production draft"},
	})
	list, err := c.client(server).Coefficients(t.Context(), nil)
	if err != nil || len(list.Coefficients) != 1 || len(list.LeftOut) != 1 {
		t.Errorf("the list is %+v: %v", list, err)
	}
	list, err = c.clientForEstimates(server).Coefficients(t.Context(), nil)
	if err != nil || len(list.Coefficients) != 2 {
		t.Errorf("the list with estimates is %+v: %v", list, err)
	}

	c.commitLike(900, withModel(untestedModel))
	c.commitLike(50, onL4)
	checkBothClients(t, server.URL, []formulaCase{{formula.Query{}, "ambiguous"}})
	list, err = c.client(server).Coefficients(t.Context(), url.Values{"env": {"none"}})
	if !api.IsNotForProduction(err) {
		t.Errorf("a request for one job gets %+v, %v", list, err)
	}
}

func TestClientsAskTheNextCoordinatorIfOneIsCutOff(t *testing.T) {
	c := newCluster(t)
	leader := c.serve("n1", nil)
	cutOff := c.serve("n2", nil)
	c.commitLike(900, withModel(passedModel))
	c.mu.Lock()
	c.ages["n2"] = time.Minute
	c.mu.Unlock()
	checkBothClients(t, cutOff.URL+","+leader.URL, []formulaCase{{formula.Query{Strict: true}, "900 900"}})
	checkBothClients(t, cutOff.URL, []formulaCase{
		{formula.Query{}, "not_for_production stale"},
		{formula.Query{Strict: true}, "too_low stale"},
		{formula.Query{AllowUntrusted: true}, "900 900 untrusted"},
	})
}
