package web_test

import (
	"context"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/advicetest"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// carried asks the measurements that come with the program.
func carried() (*api.Client, error) {
	view, err := advicetest.OpenBuiltIn(sim.ProgramText())
	if err != nil {
		return nil, err
	}
	return apiserver.NewCarriedClient(view, onlyPrograms{})
}

type onlyPrograms struct{ apiserver.Traces }

func (onlyPrograms) GetProgram(context.Context, proto.Digest) ([]byte, error) {
	return sim.ProgramText(), nil
}

func TestSimulatedNumbersAreMarked(t *testing.T) {
	n, _ := newFleet(t)
	for _, path := range []string{"/", "/compare", "/coefficients", "/stream", "/saves"} {
		if !strings.Contains(n.ask("GET", path, "", nil).body, "Simulated: these numbers") {
			t.Errorf("%s does not say that its numbers are simulated", path)
		}
	}
}

func TestSettingsAreComparedAtAnyLength(t *testing.T) {
	n, _ := newFleet(t)
	q := url.Values{"driver": {quotatest.Driver}, "origin": {"simulated"}, "seq_len": {"512"}, "with": {"chunk_size=64"}}
	want, err := n.client().CompareQuotas(t.Context(), q)
	if err != nil {
		t.Fatal(err)
	}
	n.shows("/?seq_len=401", `href="/saves?batch=1&amp;seq_len=401`)
	n.shows("/saves?seq_len=512"+oldDriver, "chunk 64", want.B.Reserve.String(), "Saves",
		(want.A.Reserve - want.B.Reserve).String(), "as you asked", want.A.Reserve.String())
	n.shows("/saves?seq_len=2000", "built-in measurements", "does not fit")
	n.shows("/saves?seq_len=60000", "expandable_segments", `class="refused"`)
}

func TestQuestionsWithoutAnAnswer(t *testing.T) {
	n := newNode(t, false)
	n.shows("/stream", "no sweep has results")
	n.shows("/saves", "No sweep has results")
	n.sweep("one", cell(128))
	n.settle(cell(128), proto.GiB)
	n.shows("/saves", "Cap for PyTorch", "expandable_segments", "Trusted: no", "built-in measurements stand in")
	standIn := n.shows("/stream?answer&lengths=100,120&empty_cache=true", "built-in measurements", "empty_cache()")
	if strings.Contains(standIn, "fleetctl run") {
		t.Error("the built-in measurements stand in with a line to paste")
	}
	n.shows("/stream?answer&lengths=%3Cb%3E", `class="refused"`, "&lt;b&gt;")
	n.shows("/?subject=workload%3Dother", "does not know the workload")
}

func TestMenusOfferWhatDiffers(t *testing.T) {
	n := newNode(t, false)
	half, full, elsewhere := cell(128), cell(128), cell(128)
	half.Workload.Params, full.Workload.Params = map[string]string{"trunk": "float16"}, map[string]string{"trunk": "float32"}
	elsewhere.GPU, elsewhere.Driver = "NVIDIA L4", "590.1"
	for i, c := range []proto.Cell{half, full, elsewhere} {
		n.add(proto.MatrixID(fmt.Sprint("s", i)), "one", c)
		n.settle(c, proto.GiB)
	}
	n.shows("/", "trunk=float16</option>", "trunk=float32</option>", "under one driver only")
}

func TestImportedRunsAnswer(t *testing.T) {
	other, _ := newFleet(t)
	list, err := other.client().Coefficients(t.Context(), url.Values{"driver": {quotatest.Driver}})
	if err != nil {
		t.Fatal(err)
	}
	for target, kind := range map[string]string{"reserved": "allocator", "process": "device"} {
		c := list.Coefficients[slices.IndexFunc(list.Coefficients, func(c proto.Coefficients) bool { return c.Target == target })]
		c.Origin, c.Group.Workload = proto.OriginImported, proto.Workload{Name: "notebook"}
		n := newNode(t, false)
		if _, err := n.client().Import(t.Context(), []proto.Coefficients{c}); err != nil {
			t.Fatal(err)
		}
		want, err := n.client().Quota(t.Context(), url.Values{"workload": {"notebook"}, "origin": {"imported"}, "seq_len": {"300"}, "quota_kind": {kind}})
		if err != nil {
			t.Fatal(err)
		}
		n.shows("/?seq_len=300", "imported</option>", `name="kind" value="`+kind, want.Quota.String(), "How long an input")
		n.shows("/answer/need?seq_len=300&subject=workload%3Dnotebook%26origin%3Dimported&kind="+kind, want.Quota.String())
		n.shows("/coefficients", "notebook", "weights")
	}
}

func TestUnlikeEvidenceIsNotBlamedOnTheDriver(t *testing.T) {
	n, w := newFleet(t)
	w.Add("one-driver", quotatest.Cell(301, 1, 0))
	w.Settle(quotatest.Cell(301, 1, 0), registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: 9650 * proto.MiB, BandsKnown: true}})
	n.shows("/?seq_len=301", "different kinds of evidence")
	if strings.Contains(n.shows("/?seq_len=384", "Reserve after"), "different kinds of evidence") {
		t.Error("a cell that both drivers ran is doubted")
	}
}

func TestAMistypedNumberGetsNoAnswer(t *testing.T) {
	f := newEmptyFleet(t)
	f.submit(registry.AddSweep{ID: "embed", Cells: cellsOn(rtx6000, "embed", 100, 200)}, rtx6000)
	f.commitCaps(proto.CheckPassed)
	f.shows("/?seq_len=+200+", "data-bytes")
	for _, text := range []string{"", "0", "-5", "abc", "1.5", "1e3", "99999999999999999999"} {
		for _, path := range []string{"/?seq_len=", "/?answer&batch=", "/saves?seq_len=", "/saves?batch=",
			"/stream?answer&batch=", "/answer/need?subject=workload%3Dembed&seq_len="} {
			page := f.shows(path+text, "must be a whole number from 1 to")
			if strings.Contains(page, "data-bytes") {
				t.Errorf("%s%s has an answer:\n%s", path, text, page)
			}
		}
	}
	if strings.Contains(f.shows("/coefficients?batch=1.5", "must be a whole number"), "by this formula") {
		t.Error("a batch of 1.5 has a chart")
	}
	f.shows("/stream?answer&max_tokens_per_batch=1k", "Tokens per batch must be a whole number")
	f.shows("/stream?answer&keep_results=-1", "results must be a whole number")
	f.shows("/stream?answer&lengths=", "Type the lengths")
}

func TestTheComparisonIsForTheDriverThatItsMenuShows(t *testing.T) {
	f := newEmptyFleet(t)
	f.rollOut("job", oldL40S, newL40S, 128)
	f.shows("/?other="+newL40S.driver, "<option selected>"+oldL40S.driver, "Reserve before: "+oldL40S.driver)
}

func TestASizeBeyondTheSweepHasOneVerdictAndOneNextStep(t *testing.T) {
	n, _ := newFleet(t)
	page := n.shows("/?seq_len=2000"+oldDriver, "Trusted: no", "Cause: this fleet has not swept this size",
		"To do: choose a shorter input", " MiB <small>(273.", `id="update"`, "add it to the job&#39;s matrix")
	_, answers, _ := strings.Cut(page, `id="need"`)
	for text, want := range map[string]int{"stand in": 1, "To do": 1, `class="notice`: 0, "extrapolate": 0} {
		if got := strings.Count(answers, text); got != want {
			t.Errorf("%q occurs %d times, want %d:\n%s", text, got, want, answers)
		}
	}
}

// The page's script parses an answer without scripting, so it would show what is meant for browsers without scripts.
func TestAChangedAnswerHasNothingForBrowsersWithoutScripts(t *testing.T) {
	f := newEmptyFleet(t)
	f.rollOut("job", oldL40S, newL40S, 128, 256)
	f.shows("/?seq_len=128", "<noscript><p class=\"soft after\">For job · NVIDIA L40S")
	query := url.Values{"subject": {"workload=job&origin=simulated&driver=" + newL40S.driver}, "seq_len": {"128"},
		"other": {oldL40S.driver}, "card": {"L40S"}}
	for _, name := range []string{"need", "fits", "update"} {
		if part := f.shows("/answer/"+name+"?"+query.Encode(), "data-bytes"); strings.Contains(part, "<noscript") {
			t.Errorf("%s is:\n%s", name, part)
		}
	}
}
