//go:build long

package web_test

import (
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// TestInBrowser holds the views to the API in a real browser.
func TestInBrowser(t *testing.T) {
	n, w := newFleet(t)
	n.add("large", "large", manyCells()...)
	b := newBrowser(t, n.server.URL)
	t.Run("stream", func(t *testing.T) { testStream(b.in(t), n) })
	t.Run("views", func(t *testing.T) { testViews(b.in(t), n, w) })
	t.Run("answers", func(t *testing.T) { testAnswers(b.in(t), n) })
	t.Run("keyboard", func(t *testing.T) { testCompareByKeyboard(b.in(t), n) })
	t.Run("live", func(t *testing.T) { testLive(b.in(t), n) })
	t.Run("quota", func(t *testing.T) { testQuotaLine(b.in(t), n, w) })
}

// testViews: each view opens at two widths without an error, a request to anybody
// else or something that does not fit.
func testViews(b *browser, n *node, w *quotatest.World) {
	var digest proto.Digest
	for _, r := range w.View().Records.All() {
		if r.Cell.SeqLen == 512 {
			digest = r.Recording().Trace.Digest
		}
	}
	failed := quotatest.Cell(1000, 1, 0).ID()
	for path, words := range map[string]string{
		"/":                   "How much memory does this run need?",
		"/sweeps":             "rollout",
		"/nodes":              "1 GPU on 1 node",
		"/rollouts":           "action needed",
		"/sweeps/rollout":     "The boundary of each cell",
		"/sweeps/large":       "2000–2002",
		"/saves":              "What saves memory at length",
		"/stream?lengths=128": "Order of the inputs",
		"/sweeps/broken":      "it crashed 3 times: <b>CUDA error</b>",
		"/cells/" + string(failed) + "?sweep=broken": "it crashed 3 times: <b>CUDA error</b>",
		"/compare":                "context +40 MiB",
		"/coefficients":           "CUDA context",
		"/runs":                   "Recorded by the fleet",
		"/runs/" + string(digest): "10662 MiB",
		"/sign-in":                "Token",
	} {
		for _, width := range []int64{1280, 390} {
			b.do(chromedp.EmulateViewport(width, 900), chromedp.Navigate(n.server.URL+path))
			if text := b.text("document.body.innerText"); !strings.Contains(text, words) {
				b.Errorf("%s does not say %q:\n%s", path, words, text)
			}
			if over := b.text("document.documentElement.scrollWidth - innerWidth"); over != "0" {
				b.Errorf("%s is %s pixels too wide for %d", path, over, width)
			}
			b.noErrors(fmt.Sprintf("%s at %d", path, width))
		}
	}
}

// testAnswers: with the keyboard alone somebody asks for another length,
// and reads what the API says; the address then asks the same.
func testAnswers(b *browser, n *node) {
	client := n.client()
	b.do(chromedp.Navigate(n.server.URL+"/?card=RTX+5090&seq_len=300"+oldDriver),
		chromedp.Focus("#seq_len"), chromedp.KeyEvent(kb.ArrowRight), chromedp.KeyEvent(kb.ArrowRight))
	b.until("two steps to the right", `location.search.includes("seq_len=302")`)
	question := url.Values{"driver": {quotatest.Driver}, "origin": {"simulated"}, "seq_len": {"302"}, "batch": {"1"}}
	want, err := client.Quota(b.Context(), question)
	if err != nil {
		b.Fatal(err)
	}
	b.until("the answer for 302",
		fmt.Sprintf(`[...document.querySelectorAll("#need [data-bytes]")].map(e => e.dataset.bytes).join() === "%d,%d"`,
			want.Reserve, want.AllocatorCap))
	address := b.text("location.href")
	b.do(chromedp.Navigate(address))
	got := b.text(`document.querySelector("#need [data-bytes]").dataset.bytes`)
	if got != strconv.FormatInt(int64(want.Reserve), 10) {
		b.Errorf("the shared address shows %s, the API says %d", got, want.Reserve)
	}
	question.Del("seq_len")
	question.Set("card_memory", "RTX 5090")
	question.Set("quota_kind", "device")
	largest, err := client.MaxSeqLen(b.Context(), question)
	if err != nil {
		b.Fatal(err)
	}
	b.until("the longest protein", `document.querySelector("#fits [data-value]") !== null`)
	if got := b.text(`document.querySelector("#fits [data-value]").dataset.value`); got != strconv.Itoa(largest.Value) {
		b.Errorf("the longest protein is %s on the page and %d in the API", got, largest.Value)
	}
	b.text(`document.querySelector("[data-typed=seq_len]").select()`)
	b.do(chromedp.Focus("[data-typed=seq_len]"), chromedp.KeyEvent("9001"))
	b.until("a typed length beyond the slider's end", `location.search.includes("seq_len=9001") && document.querySelector("#need").innerText.includes("This does not fit")`)
	b.noErrors("asking")
}

// testStream: the answer for one input says so, and leads to the API's answer for many.
func testStream(b *browser, n *node) {
	want, err := n.client().StreamQuota(b.Context(), "1..130", url.Values{"driver": {quotatest.Driver}, "origin": {"simulated"}})
	if err != nil {
		b.Fatal(err)
	}
	b.do(chromedp.Navigate(n.server.URL + "/?seq_len=130" + oldDriver))
	if said := b.text(`document.querySelector("#need").innerText`); !strings.Contains(said, "one input per process") {
		b.Errorf("the answer does not say what it is for: %s", said)
	}
	b.do(chromedp.Focus(`#need a[href^="/stream"]`), chromedp.KeyEvent(kb.Enter))
	b.until("the answer for many",
		fmt.Sprintf(
			`[...document.querySelectorAll("#stream [data-bytes]")].map(e => e.dataset.bytes).join() === "%d,%d"`,
			want.Reserve, want.AllocatorCap))
	b.noErrors("asking for a stream")
}

// testCompareByKeyboard: from the start page to the cells that a new driver moved,
// with the keyboard alone.
func testCompareByKeyboard(b *browser, n *node) {
	b.do(chromedp.Navigate(n.server.URL))
	b.tabTo("Which caps and reserves to change")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.until("the comparison", `document.querySelector("#conclusion")?.innerText.includes("reserves by 40 MiB")`)
	b.tabTo("L384 B1")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.until("the cell", `document.querySelector("h1").innerText.includes("length 384, batch 1")`)
	b.noErrors("comparing")
}

// testLive: a page that is open shows a cell that settles, by itself.
func testLive(b *browser, n *node) {
	b.do(chromedp.Navigate(n.server.URL + "/sweeps/late"))
	b.until("the sweep", `document.querySelector("main").innerText.includes("0 of 1 cells")`)
	b.do(chromedp.Focus(".heat a"))
	key := registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(900, 1, 0).ID()}
	reply, err := n.Propose(b.Context(), registry.Command{Settle: &registry.Settle{Key: key,
		Settlement: registry.Settlement{State: proto.CellFailed, Reason: "no card is large enough", Boundary: proto.Boundary{FailBands: []proto.Band{}}}}})
	if err != nil || reply.Refused != "" {
		b.Fatal(err, reply.Refused)
	}
	b.until("the cell that settled", `document.querySelector("main").innerText.includes("no card is large enough")`)
	if b.text(`document.activeElement.matches(".heat a")`) != "true" {
		b.Error("the keyboard has lost its place")
	}
	b.noErrors("watching")
}

// TestSignInByKeyboard: a guarded page asks for a token, and leads on to where
// somebody wanted to go.
func TestSignInByKeyboard(t *testing.T) {
	n := newNode(t, true)
	b := newBrowser(t, n.server.URL)
	b.do(chromedp.Navigate(n.server.URL + "/sweeps"))
	b.until("the focus on the token", `document.activeElement.id === "token"`)
	b.do(chromedp.KeyEvent(n.token.Reveal()), chromedp.KeyEvent(kb.Enter))
	b.until("the page behind the form", `document.querySelector("h1").innerText === "Sweeps"`)
	if path, cookie := b.text("location.pathname"), b.text("document.cookie"); path != "/sweeps" || cookie != "" {
		t.Errorf("the form leads to %q, and scripts see the cookie %q", path, cookie)
	}
	b.noErrors("signing in")
}

// testQuotaLine: each place of the quota line says what a replay under that quota
// comes to, at once and without asking anybody.
func testQuotaLine(b *browser, n *node, w *quotatest.World) {
	c := quotatest.Cell(512, 1, 64)
	program := w.Recorded(512, 1, 64)
	for _, r := range w.View().Records.All() {
		if r.Cell.ID() == c.ID() {
			b.do(chromedp.Navigate(n.server.URL + "/runs/" + string(r.Recording().Trace.Digest)))
		}
	}
	b.do(chromedp.Focus("#quota0"))
	for quota := int64(10662); quota > 10646; quota -= 2 {
		r := program.Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: quota << 20}})
		said := b.text(`document.querySelector(".said .case:not([hidden])").innerText`)
		if strings.HasPrefix(said, "Runs out of memory") != r.OOM || !strings.Contains(said, strconv.Itoa(r.Retries)) {
			b.Errorf("under %d MiB the page says %q, a replay %+v", quota, said, r)
		}
		b.do(chromedp.KeyEvent(kb.ArrowLeft))
	}
	if got := b.text("location.search"); got != "?quota=10646" {
		b.Errorf("the address asks for %q", got)
	}
	b.text(`(s => { for (let n = 300; n >= 0; n--) { s.value = 10700 + 2 * n; s.dispatchEvent(new Event("input")); } })(document.querySelector("#quota0"))`)
	b.until("the address after a long drag", `location.search === "?quota=10700"`)
	b.noErrors("dragging")
}

// TestRunAsAFile: the one file that is sent on needs nobody, asks nobody, and
// answers under another setting as well.
func TestRunAsAFile(t *testing.T) {
	path := "file://" + writeRun(t, snapshotFile)
	b := newBrowser(t, path)
	b.do(chromedp.Navigate(path), chromedp.Focus("#quota0"), chromedp.KeyEvent(kb.End))
	if said := b.text(`document.querySelector(".said .case:not([hidden])").innerText`); !strings.HasPrefix(said, "Fits") {
		t.Errorf("the largest quota: %q", said)
	}
	b.do(chromedp.SetValue("#conf", "expandable_segments:True"))
	b.text(`document.querySelector("#conf").dispatchEvent(new Event("change"))`)
	if conf := b.text(`document.querySelector("section.run:not([hidden])").dataset.conf`); conf != "expandable_segments:True" {
		t.Errorf("the file shows the setting %q", conf)
	}
	b.noErrors("the file")
}
