//go:build long

package web_test

import (
	"regexp"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestExploringARun uses a job that really ran out of memory, at line 189 in cross_entropy.
func TestExploringARun(t *testing.T) {
	path := "file://" + writeRun(t, "../../storage/trace/snapshot/testdata/gpt2-256-oom3000.pickle.gz")
	b := newBrowser(t, path)
	shows := func(selector, want string) {
		t.Helper()
		if got := b.text(`document.querySelector("` + selector + `").innerText`); !regexp.MustCompile("(?s)" + want).MatchString(got) {
			t.Errorf("%s shows %q, want %q", selector, got, want)
		}
	}
	const chartTop = `document.querySelector(".course").offsetTop`
	for _, width := range []int64{1280, 390} {
		b.do(chromedp.EmulateViewport(width, 900), chromedp.Navigate(path))
		top := b.text(chartTop)
		b.text(`(s => { s.value = 3000; s.dispatchEvent(new Event("input")); })(document.querySelector("#quota0"))`)
		shows(".said .case:not([hidden])", `^Runs out of memory at \S+people.py:189.*loss_utils.py:40`)
		if now := b.text(chartTop); now != top {
			t.Errorf("the chart moved from %s to %s with the cap", top, now)
		}
		b.do(chromedp.Focus("[data-zoom]"), chromedp.KeyEvent(kb.Enter))
		shows(".from", "^50 %")
		b.text(`(c => c.dispatchEvent(new PointerEvent("pointermove", {bubbles: true, clientX: c.getBoundingClientRect().x + .8 * c.clientWidth})))(document.querySelector(".plot"))`)
		shows(".tip", `^90 % of the run\nallocated 1866 MiB\nreserved 2738 MiB\nlast request at people.py:189`)
		b.do(chromedp.Focus(".sites summary"), chromedp.KeyEvent(kb.Enter), chromedp.KeyEvent(kb.Tab), chromedp.KeyEvent(kb.Enter))
		shows(".sites", `people.py:189.*activations.*transformers/.*snap.py:26`)
		if over := b.text("document.documentElement.scrollWidth - innerWidth"); over != "0" {
			t.Errorf("%s pixels too wide for %d", over, width)
		}
	}
	b.noErrors("exploring")
}
