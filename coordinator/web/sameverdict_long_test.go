//go:build long

package web_test

import (
	"fmt"
	"html"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// examiner asks the pages what a program asks the API. The program takes no estimate, so an answer is trusted exactly
// if it gets one.
type examiner struct {
	*node
	program *api.Client
	// seen has, for each page, the verdicts that it was held to.
	seen map[string]map[bool]bool
}

func TestEveryPageGivesTheVerdictOfTheAPI(t *testing.T) {
	seen := map[string]map[bool]bool{}
	examine := func(n *node) examiner {
		program, err := api.NewClient(n.server.URL)
		if err != nil {
			t.Fatal(err)
		}
		return examiner{n, program, seen}
	}

	w := quotatest.NewMeasured(t, "../../agent/sim/traces")
	w.SettlePredicted()
	e := examine(serve(t, w.Machine, readOnly{w}, false))
	for _, driver := range []string{"all", quotatest.Driver, quotatest.Synthetic} {
		for _, size := range [][2]int{{384, 1}, {300, 1}, {600, 1}, {2000, 1}, {300, 4}} {
			e.compareQuotas(askAbout(driver, size[0], size[1]))
		}
	}
	e.compareStream(askAbout(quotatest.Driver, 128, 1))
	e.compareStream(askAbout(quotatest.Driver, 128, 8))
	e.compareRun()

	// A GPU with a driver that nobody has swept ends the trust in what was right before.
	e.apply(addGPU(proto.OriginMeasured, upgraded(oldH200, "600.1", 0)))
	e.compareQuotas(askAbout("all", 384, 1))
	e.compareRun()

	// This job has no trace to replay, so a search for its longest input is quick.
	f := newEmptyFleet(t)
	f.rollOut("job", oldL40S, newL40S, 128)
	e = examine(f.node)
	for _, on := range []stack{newL40S, upgraded(newL40S, "600.1", 0)} {
		e.apply(addGPU(proto.OriginSimulated, on))
		e.compareLongest(url.Values{"workload": {"job"}, "origin": {"simulated"}, "driver": {"all"}}, "L40S")
		e.compareStanding("job-new")
	}

	e = examine(newNode(t, false))
	for _, second := range []string{proto.CheckPassed, proto.CheckUntested, proto.CheckMissed, proto.CheckDraft} {
		e.commitCaps(proto.CheckPassed, second)
		e.compareFormulas()
	}

	for page, verdicts := range seen {
		if len(verdicts) != 2 {
			t.Errorf("%s was compared only where trusted is %v", page, slices.Collect(maps.Keys(verdicts)))
		}
	}
}

// question is one job in the words of the API, and in those of the pages.
type question struct{ api, page url.Values }

func askAbout(driver string, seqLen, batch int) question {
	subject := url.Values{
		"gpu": {quotatest.GPU}, "driver": {driver}, "workload": {"esmfold"}, "origin": {"measured"},
		"param": {"model=esmfold_v1", "recycles=1", "stem=bfloat16", "trunk=float32", "weights=random"},
	}
	size := url.Values{"seq_len": {strconv.Itoa(seqLen)}, "batch": {strconv.Itoa(batch)}}
	return question{api: merge(subject, size), page: merge(size, url.Values{"subject": {subject.Encode()}})}
}

func merge(query, more url.Values) url.Values {
	query = query.Clone()
	maps.Copy(query, more)
	return query
}

var (
	shownVerdict = regexp.MustCompile(
		`<strong>(Trusted: yes|Trusted: yes, but simulated, so not for production|Trusted: no)\.`)
	shownAmount = regexp.MustCompile(`data-bytes="(\d+)"`)
)

// compare holds a part of a page to what the API has answered: an amount, or an error.
func (e examiner) compare(page, address, part string, amount proto.Bytes, err error) {
	e.Helper()
	isTrusted := e.note(page, err == nil)
	verdicts := shownVerdict.FindAllStringSubmatch(part, -1)
	shown := shownAmount.FindStringSubmatch(part)

	switch {
	case strings.Contains(part, "extrapolate"):
		e.Errorf("%s advises a parameter that it does not take:\n%s", address, part)
	case !isTrusted && shown == nil && strings.Contains(part, `class="refused"`):
	case len(verdicts) != 1:
		e.Errorf("%s has %d verdicts:\n%s", address, len(verdicts), part)
	case (verdicts[0][1] != "Trusted: no") != isTrusted:
		e.Errorf("%s says %q, and the API's error is: %v", address, verdicts[0][1], err)
	case !isTrusted && strings.Count(part, "Cause: ") != 1:
		e.Errorf("%s does not give one cause:\n%s", address, part)
	case isTrusted && shown != nil && shown[1] != fmt.Sprintf("%d", amount):
		e.Errorf("%s shows %s bytes, and the API gives %d", address, shown[1], amount)
	}
}

func (e examiner) note(page string, isTrusted bool) bool {
	if e.seen[page] == nil {
		e.seen[page] = map[bool]bool{}
	}
	e.seen[page][isTrusted] = true
	return isTrusted
}

// section returns a page from a text on, up to the end of that section.
func (e examiner) section(address, start string) string {
	e.Helper()
	_, rest, _ := strings.Cut(e.shows(address, start), start)
	part, _, _ := strings.Cut(rest, "</section>")
	return part
}

// compareQuotas asks Home, its parts and the table of settings about one size.
func (e examiner) compareQuotas(q question) {
	want, err := e.program.Quota(e.Context(), q.api)
	home := "/?" + q.page.Encode()
	e.compare("home", home, e.section(home, `id="need"`), want.Reserve, err)
	part := "/answer/need?" + q.page.Encode()
	e.compare("home, changed", part, e.shows(part), want.Reserve, err)

	saves := "/saves?" + q.page.Encode()
	for heading, setting := range map[string]url.Values{
		"(as you asked)": nil,
		"<h2>PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True": {
			"env": {"PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True"},
		},
	} {
		want, err := e.program.Quota(e.Context(), merge(q.api, setting))
		e.compare("saves", saves, e.section(saves, heading), want.Reserve, err)
	}

	if q.api.Get("driver") == quotatest.Driver {
		with := url.Values{"with": {"driver=" + quotatest.Synthetic}}
		both, err := e.program.CompareQuotas(e.Context(), merge(q.api, with))
		part := "/answer/update?other=" + quotatest.Synthetic + "&" + q.page.Encode()
		e.compare("other driver", part, e.shows(part), both.A.Reserve, err)
	}
}

func (e examiner) compareStream(q question) {
	query := q.api.Clone()
	query.Del("seq_len")
	want, err := e.program.StreamQuota(e.Context(), "128", query)
	address := "/stream?answer&lengths=128&" + q.page.Encode()
	e.compare("many inputs", address, e.section(address, `id="stream"`), want.Reserve, err)
}

func (e examiner) compareLongest(subject url.Values, card string) {
	want, err := e.program.MaxSeqLen(e.Context(), merge(subject, url.Values{"card_memory": {card}}))
	address := "/answer/fits?" + url.Values{"card": {card}, "subject": {subject.Encode()}}.Encode()
	e.compare("longest", address, e.shows(address), want.At.Quota, err)
}

func (e examiner) compareRun() {
	key := registry.Key{Origin: proto.OriginMeasured, Cell: quotatest.Cell(384, 1, 0).ID()}
	run := "/runs/" + string(e.View().Records.Get(key).Recording().Trace.Digest)
	_, err := e.program.Quota(e.Context(), askAbout("all", 384, 1).api)
	e.compare("run", run, e.section(run, "Recommended cap"), 0, err)
}

func (e examiner) compareStanding(id string) {
	standing, err := e.program.Standing(e.Context(), proto.MatrixID(id))
	if err != nil {
		e.Fatal(err)
	}

	for _, address := range []string{"/sweeps/" + id, "/compare?after=" + id} {
		e.note(address, standing.Trusted)
		page := e.shows(address, html.EscapeString(standing.Headline()))
		isGreen := strings.Contains(page, `"banner good"`) || strings.Contains(page, `good">trusted`)
		if isGreen && !standing.Trusted {
			e.Errorf("%s is green, although the API says %q", address, standing.Headline())
		}
	}
}

// compareFormulas holds each row of the formulas of commitCaps to the pieces that a program gets.
func (e examiner) compareFormulas() {
	list, err := e.program.Coefficients(e.Context(), url.Values{"origin": {"simulated"}, "driver": {"all"}})
	if err != nil {
		e.Fatal(err)
	}

	for batch := 1; batch <= 2; batch++ {
		isTrusted := e.note("coefficients", slices.ContainsFunc(list.Coefficients, func(c proto.Coefficients) bool {
			return c.Domain.Batch[0] == batch
		}))
		row, _, _ := strings.Cut(e.section("/coefficients", fmt.Sprintf(`"Batches B">%d<`, batch)), "</tr>")
		if strings.Contains(row, `good">yes`) != isTrusted {
			e.Errorf("the API gives the piece of batch %d: %t, and its row is %s", batch, isTrusted, row)
		}
	}
}
