//go:build long

package web_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// pausable serves a node's pages, and can keep requests waiting as a stalled coordinator does.
type pausable struct {
	*httptest.Server
	paused sync.RWMutex
	// waiting tells that a page waits for its news.
	waiting chan struct{}
}

func newPausable(n *node) *pausable {
	p := &pausable{waiting: make(chan struct{}, 1)}
	p.Server = httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !p.paused.TryRLock() {
			if r.URL.Query().Has("live") {
				select {
				case p.waiting <- struct{}{}:
				default:
				}
			}
			p.paused.RLock()
		}
		p.paused.RUnlock()
		n.server.Config.Handler.ServeHTTP(w, r)
	}))
	n.Cleanup(p.Close)
	return p
}

func (p *pausable) pause() (resume func()) {
	p.paused.Lock()
	return sync.OnceFunc(p.paused.Unlock)
}

// smallCard is Home up to the length, with a card on which the search for the longest input is short.
const smallCard = "/?card=12&seq_len="

// amounts is a script for the reserve and the cap that a region shows.
func amounts(region string) string {
	return `[...document.querySelectorAll("` + region + ` [data-bytes]")].map(e => e.dataset.bytes).join()`
}

// says is a script for whether the first element of a selector has a text.
func says(selector, text string) string {
	return fmt.Sprintf(`document.querySelector(%q)?.innerText.includes(%q)`, selector, text)
}

// untilQuota waits until Home shows the API's answer to the question that its form shows.
func (b *browser) untilQuota(n *node) {
	b.Helper()
	q, err := url.ParseQuery(b.text(`document.querySelector("#subject").value`))
	if err != nil {
		b.Fatal(err)
	}
	b.until("the form", `document.querySelector("[data-typed=batch]") !== null`)
	for _, name := range []string{"seq_len", "batch"} {
		q.Set(name, b.text(`document.querySelector("[data-typed=`+name+`]").value`))
	}
	want, err := n.client().Quota(b.Context(), q)
	if err != nil {
		b.Fatal(err)
	}
	b.until("the answer to "+q.Encode(),
		fmt.Sprintf(`%s === "%d,%d"`, amounts("#need"), want.Reserve, want.AllocatorCap))
}

// typeInto replaces the text of a box by keyboard.
func (b *browser) typeInto(selector, text string) {
	b.Helper()
	b.do(chromedp.Focus(selector))
	b.text(`document.activeElement.select()`)
	b.do(chromedp.KeyEvent(kb.Backspace), chromedp.KeyEvent(text))
}

// TestAnAnswerBelongsToItsQuestion uses measured results, which the demo does not have.
func TestAnAnswerBelongsToItsQuestion(t *testing.T) {
	w := quotatest.NewMeasured(t, "../../agent/sim/traces")
	w.SettlePredicted()
	n := serve(t, w.Machine, readOnly{w}, false)
	p := newPausable(n)
	b := newBrowser(t, p.URL)
	key := registry.Key{Origin: proto.OriginMeasured, Cell: quotatest.Cell(384, 1, 0).ID()}
	run := p.URL + "/runs/" + string(n.View().Records.Get(key).Recording().Trace.Digest)
	t.Run("trusted", func(t *testing.T) { testTrustedAnswer(b.in(t), n, p.URL, run) })
	t.Run("mistyped", func(t *testing.T) { testMistypedNumbers(b.in(t), n, p.URL) })
	t.Run("paused", func(t *testing.T) { testPausedCoordinator(b.in(t), n, p, run) })
	t.Run("menus", func(t *testing.T) { testMenusAndBack(b.in(t), n, p.URL, run) })
	t.Run("no script", func(t *testing.T) { testWithoutScript(b.in(t), n, p.URL) })
}

func testTrustedAnswer(b *browser, n *node, home, run string) {
	b.do(chromedp.Navigate(home + smallCard + "384"))
	b.untilQuota(n)
	need := b.text(`document.querySelector("#need").innerText`)
	if !strings.Contains(need, "fleetctl run --cap") || !strings.Contains(need, "Trusted: yes") ||
		strings.Contains(need, "Cause") {
		b.Errorf("a trusted answer reads:\n%s", need)
	}
	cell := home + "/cells/" + string(quotatest.Cell(384, 1, 0).ID()) + "?origin=measured"
	for i, address := range []string{home + smallCard + "384", home + "/saves?seq_len=384", home + "/coefficients",
		home + "/sweeps/rollout", home + "/compare", cell, run} {
		b.fits(fmt.Sprint("measured-", i), address)
		if text := b.text("document.body.innerText"); strings.Contains(strings.ToLower(text), "simulated") {
			b.Errorf("%s calls measured results simulated:\n%s", address, text)
		}
	}
}

func testMistypedNumbers(b *browser, n *node, home string) {
	b.do(chromedp.Navigate(home + smallCard + "384"))
	for _, c := range []struct{ box, good, bad, regions string }{
		{"seq_len", "300", "-5", "#need #update"}, {"seq_len", "256", "0", "#need"}, {"seq_len", "300", "abc", "#need"},
		{"seq_len", "256", "", "#need"}, {"batch", "1", "1.5", "#need #fits #update"},
		{"batch", "1", strings.Repeat("9", 20), "#need"},
	} {
		box := "[data-typed=" + c.box + "]"
		b.typeInto(box, c.bad)
		for region := range strings.FieldsSeq(c.regions) {
			b.until(c.box+" "+c.bad, says(region, "must be a whole number")+" && !"+amounts(region))
		}
		b.typeInto(box, c.good)
		b.untilQuota(n)
	}
	b.noErrors("typing")
}

func testPausedCoordinator(b *browser, n *node, p *pausable, run string) {
	whilePaused := func(answer string, change func()) {
		b.Helper()
		shown := `document.querySelector("` + answer + `") !== null`
		b.until(answer, shown)
		resume := p.pause()
		defer resume()
		change()
		if b.text(shown) == "true" {
			b.Errorf("%s stays under another question", answer)
		}
		resume()
		b.until(answer+" again", shown)
	}
	nextOption := func(menu string) func() {
		return func() { b.do(chromedp.Focus(menu), chromedp.KeyEvent(kb.ArrowDown)) }
	}
	b.do(chromedp.Navigate(p.URL + smallCard + "128"))
	whilePaused("#need [data-bytes]", func() { b.typeInto("[data-typed=seq_len]", "320") })
	b.untilQuota(n)
	whilePaused("#need [data-bytes]", nextOption("#subject"))
	b.untilQuota(n)
	b.do(chromedp.Navigate(p.URL + "/stream?lengths=128"))
	whilePaused("#stream [data-bytes]", func() { b.typeInto("#lengths", "96") })
	b.do(chromedp.Navigate(p.URL + "/coefficients"))
	whilePaused(".fitted", nextOption("#group"))
	b.do(chromedp.Navigate(run))
	whilePaused(".edges", nextOption("#conf"))
	b.do(chromedp.Focus("#quota0"), chromedp.KeyEvent(kb.Home))
	b.until("the new chart's slider", says(".said .case:not([hidden])", "Runs out of memory"))
	b.noErrors("waiting")
}

// testMenusAndBack: the arrow keys go through a menu on the same page, and Back shows the earlier choice with its own
// answer.
func testMenusAndBack(b *browser, n *node, home, run string) {
	const name = `document.querySelector(".selection")?.textContent === menu.selectedOptions[0].text`
	for _, c := range []struct{ address, menu, agrees string }{
		{home + smallCard + "384", "#subject", name},
		{home + "/coefficients", "#group", name},
		{run, "#conf", `document.querySelector("section.run")?.dataset.conf === menu.value`},
	} {
		shows := func(option int) {
			b.Helper()
			b.until(fmt.Sprint("option ", option, " of ", c.menu), fmt.Sprintf(
				`(menu => menu?.selectedIndex === %d && %s)(document.querySelector(%q))`, option, c.agrees, c.menu))
			if c.menu == "#subject" {
				b.untilQuota(n)
			}
		}
		b.do(chromedp.Navigate(c.address), chromedp.Focus(c.menu))
		b.text("window.isSamePage = true")
		b.do(chromedp.KeyEvent(kb.ArrowDown))
		shows(1)
		if b.text(`window.isSamePage && document.activeElement.matches("`+c.menu+`")`) != "true" {
			b.Fatalf("%s has reloaded the page, or lost the focus", c.menu)
		}
		b.do(chromedp.KeyEvent(kb.ArrowUp))
		shows(0)
		b.text("history.back()")
		shows(1)
	}
}

func testWithoutScript(b *browser, n *node, home string) {
	_, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled,
		emulation.SetScriptExecutionDisabledParams{Value: true})
	if err != nil {
		b.Fatal(err)
	}
	b.do(chromedp.Navigate(home + smallCard + "384"))
	b.typeInto("[data-typed=seq_len]", "256"+kb.Enter)
	b.do(chromedp.WaitVisible("#fits [data-value]"))
	want, err := n.client().Quota(b.Context(), url.Values{"driver": {"all"}, "seq_len": {"256"}})
	if err != nil {
		b.Fatal(err)
	}
	if got := b.text(amounts("#need")); got != fmt.Sprintf("%d,%d", want.Reserve, want.AllocatorCap) {
		b.Errorf("length 256 gets %s, and %d from the API", got, want.Reserve)
	}
}

func TestPagesFollowTheFleet(t *testing.T) {
	f := newEmptyFleet(t)
	p := newPausable(f.node)
	b := newBrowser(t, "http://127.0.0.1:")
	t.Run("home", func(t *testing.T) { testHomeFollows(b.in(t), f) })
	t.Run("others", func(t *testing.T) { testOtherPagesFollow(b.in(t), f) })
	t.Run("stall", func(t *testing.T) { testStall(b.in(t), f, p) })
}

func testHomeFollows(b *browser, f *largeFleet) {
	b.do(chromedp.Navigate(f.server.URL))
	b.until("the empty fleet", says("main", "Nothing is known yet"))
	cells := cellsOn(rtx6000, "embed", 100, 200)
	f.submit(registry.AddSweep{ID: "embed", Cells: cells}, rtx6000)
	b.until("the questions", `document.querySelector("#subject") !== null`)
	b.typeInto("[data-typed=seq_len]", "200")
	b.untilQuota(f.node)
	b.text(`document.querySelector("#need details").open = true`)
	before := b.text(amounts("#need"))

	f.submit(registry.AddSweep{ID: "again", Cells: cells, Remeasure: true}, upgraded(rtx6000, rtx6000.driver, 500))
	f.submit(registry.AddSweep{ID: "dock", Cells: cellsOn(rtx6000, "dock", 100)}, rtx6000)
	b.until("the new amounts", fmt.Sprintf(`!["", %q].includes(%s)`, before, amounts("#need")))
	b.until("the new workload", says("#subject", "dock"))
	b.untilQuota(f.node)
	const place = `[document.querySelector("#subject").selectedOptions[0].text.slice(0, 5),
		document.activeElement.value, document.querySelector("#need details").open]`
	if got := b.text(place); got != "embed,200,true" {
		b.Errorf("the reader's place is %s", got)
	}
}

func testOtherPagesFollow(b *browser, f *largeFleet) {
	wakes := 0
	follows := func(path, before, after string, change func()) {
		b.Helper()
		b.do(chromedp.Navigate(f.server.URL + path))
		if b.text(says("main", before)) != "true" {
			b.Errorf("%s does not say %q", path, before)
		}
		change()
		wakes++
		f.add(proto.MatrixID(fmt.Sprint("wake", wakes)), "wake", cell(wakes)) // so as not to wait for the next poll
		b.until(path, says("main", after))
	}
	late := cellsOn(rtx6000, "late", 100)
	f.submit(registry.AddSweep{ID: "late", Cells: late}, stack{})
	follows("/cells/"+string(late[0].ID())+"?sweep=late", "Nothing was run", "recording without a quota",
		func() { f.measure(late, rtx6000) })
	follows("/coefficients", "no formula yet", "1024", func() { f.commitCaps(proto.CheckPassed) })
	follows("/jobs", "embed", "newer", func() {
		f.submit(registry.AddSweep{ID: "newer", Cells: cellsOn(rtx6000, "newer", 100)}, rtx6000)
	})
	follows("/compare", "No matrix was swept", "Raise the reserve", func() {
		f.rollOut("job", oldL40S, upgraded(oldL40S, "590.1", 100), 128)
	})
	f.agents.add(proto.AgentInfo{ID: "a", Origin: proto.OriginSimulated, Stack: rtx6000.versions(),
		State: proto.AgentIdle})
	follows("/health", "1 online", "None is online", func() {
		f.agents.mu.Lock()
		defer f.agents.mu.Unlock()
		f.agents.list = nil
	})
}

// testStall lets 35 seconds pass on the page's clocks while a request waits.
func testStall(b *browser, f *largeFleet, p *pausable) {
	b.do(chromedp.Navigate(p.URL + "/sweeps"))
	resume := p.pause()
	defer resume()
	f.add("before", "before", cell(500))
	select {
	case <-p.waiting:
	case <-time.After(patience):
		b.Fatal("the page does not ask for news")
	}
	b.text(`[Date, performance].forEach(clock => {
		const now = clock.now.bind(clock);
		clock.now = () => now() + 35000;
	})`)
	b.until("the page's age", says("[role=alert]", "This page is from"))
	resume()
	b.until("the end of the warning", `document.querySelector("[role=alert]") === null`)
	f.add("after-the-stall", "after", cell(501))
	b.until("the next change", says("main", "after-the-stall"))
}
