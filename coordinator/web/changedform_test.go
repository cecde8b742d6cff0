//go:build long

package web_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"

	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

func isVisible(selector string) string {
	return `document.querySelector("` + selector + `")?.checkVisibility({visibilityProperty: true}) === true`
}

func (b *browser) expectHidden(selector string) {
	b.Helper()
	if b.text(`document.querySelector("`+selector+`") !== null && !(`+isVisible(selector)+`)`) != "true" {
		b.Errorf("%s is missing, or stays under another question", selector)
	}
}

func TestAChangedFormHidesItsAnswer(t *testing.T) {
	n, _ := newFleet(t)
	p := newPausable(n)
	b := newBrowser(t, p.URL)
	t.Run("compare", func(t *testing.T) { testChangedComparison(b.in(t), p.URL) })
	t.Run("plan", func(t *testing.T) { testChangedPlan(b.in(t), p.URL) })
	t.Run("long wait", func(t *testing.T) { testLongWait(b.in(t), n, p) })
	t.Run("no script", func(t *testing.T) { testChangedWithoutScript(b.in(t), p.URL) })
}

func testChangedComparison(b *browser, home string) {
	b.do(chromedp.EmulateViewport(390, 900), chromedp.Navigate(home+"/compare"))
	b.until("the legend", isVisible(".changes .chip"))
	b.expectHidden(".changes svg.wide-only")
	const driver = `document.querySelector("#after_driver")`
	b.text("window.isKept = true")
	b.typeInto("#after_driver", "1.2")
	b.expectHidden("#conclusion")
	b.do(chromedp.KeyEvent(kb.Enter))
	b.until("the next page", `location.search.includes("1.2") && document.readyState === "complete"`)
	b.text("history.back()")
	b.until("the first question", driver+`?.value === `+driver+`?.defaultValue && `+isVisible("#conclusion"))
	if b.text("window.isKept") != "true" {
		b.Error("the page has not come from the back/forward cache, so that was not tested")
	}
}

func testChangedPlan(b *browser, home string) {
	file := filepath.Join(b.TempDir(), "a.fasta")
	if err := os.WriteFile(file, []byte(">a\nMKV\n"), 0o600); err != nil {
		b.Fatal(err)
	}
	b.do(chromedp.Navigate(home+"/plan"), chromedp.SetUploadFiles("#file", []string{file}))
	b.typeInto("#cards", "1"+kb.Enter)
	b.until("the plan", isVisible(".download")+` && document.readyState === "complete"`)
	b.typeInto("#cards", "2")
	b.expectHidden(".download")
}

// testLongWait runs the page's timers at once.
func testLongWait(b *browser, n *node, p *pausable) {
	key := registry.Key{Origin: proto.OriginSimulated, Cell: quotatest.Cell(384, 1, 0).ID()}
	b.do(chromedp.Navigate(p.URL + "/runs/" + string(n.View().Records.Get(key).Recording().Trace.Digest)))
	defer p.pause()()
	b.text(`(wait => { window.setTimeout = (work, time) => wait(work, time === 30000 ? 0 : time); })(setTimeout)`)
	b.do(chromedp.Focus("#conf"), chromedp.KeyEvent(kb.ArrowDown))
	b.until("the reason for the wait", says("#replay", "No answer after 30 seconds"))
}

// testChangedWithoutScript covers Back too, which at worst brings the page back as it was left.
func testChangedWithoutScript(b *browser, home string) {
	_, err := chromedp.Call(b.ctx, emulation.SetScriptExecutionDisabled,
		emulation.SetScriptExecutionDisabledParams{Value: true})
	if err != nil {
		b.Fatal(err)
	}
	for _, c := range []struct{ path, field, keys, answer string }{
		{smallCard + "384", "#subject", kb.ArrowDown, "#need [data-bytes]"},
		{smallCard + "384", "[data-typed=seq_len]", "1" + kb.Tab, "#need [data-bytes]"},
		{"/coefficients", "#group", kb.ArrowDown, ".fitted"},
		{"/compare", "#after_driver", "1" + kb.Tab, "#conclusion"},
	} {
		b.do(chromedp.Navigate(home + c.path))
		if b.text(isVisible(c.answer)) != "true" {
			b.Errorf("%s does not show %s", c.path, c.answer)
		}
		b.do(chromedp.Focus(c.field), chromedp.KeyEvent(c.keys))
		b.expectHidden(c.answer)
	}
}
