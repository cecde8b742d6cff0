//go:build long

package web_test

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/log"
	"github.com/chromedp/cdproto/network"
	"github.com/chromedp/cdproto/runtime"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// patience is for a browser on a machine that has other work.
const patience = 2 * time.Minute

// browser is a headless Chromium with one page open. What the page complains of,
// and what it asks of others than its own address, is noted.
type browser struct {
	*testing.T
	ctx context.Context
	*notes
}

// notes are what a page complains of.
type notes struct {
	mu       sync.Mutex // guards complain
	complain []string
}

// in is the same browser for a part of the test.
func (b *browser) in(t *testing.T) *browser { return &browser{t, b.ctx, b.notes} }

// chromium is the browser on the PATH; a test that needs one fails without.
func chromium(tb testing.TB) string {
	tb.Helper()
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome", "google-chrome-stable"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	tb.Fatal("the page is tested in a browser: put chromium on the PATH (Debian: apt-get install chromium)")
	return ""
}

func openBrowser(tb testing.TB) context.Context {
	tb.Helper()
	options := append(chromedp.DefaultExecAllocatorOptions[:], chromedp.ExecPath(chromium(tb)), chromedp.DisableGPU,
		chromedp.Flag("disable-quic", true), chromedp.Flag("disable-component-update", true), chromedp.WSURLReadTimeout(patience))
	if os.Geteuid() == 0 {
		options = append(options, chromedp.NoSandbox) // it does not start as root otherwise
	}
	ctx, end := chromedp.NewExecAllocator(context.Background(), options...)
	tb.Cleanup(end)
	ctx, closed := chromedp.NewContext(ctx)
	tb.Cleanup(closed)
	if err := chromedp.Do(ctx, chromedp.Navigate("about:blank")); err != nil {
		tb.Fatalf("start the browser: %v", err)
	}
	return ctx
}

// newBrowser opens one; home is the beginning of the addresses that a page may ask.
func newBrowser(t *testing.T, home string) *browser {
	t.Helper()
	b := &browser{t, openBrowser(t), &notes{}}
	err := chromedp.Listen(b.ctx, func(event any) {
		b.mu.Lock()
		defer b.mu.Unlock()
		switch e := event.(type) {
		case *runtime.EventExceptionThrown:
			b.complain = append(b.complain, "exception: "+e.ExceptionDetails.Text)
		case *runtime.EventConsoleAPICalled:
			b.complain = append(b.complain, "console: "+e.Type.String())
		case *log.EventEntryAdded:
			b.complain = append(b.complain, "log: "+e.Entry.Text+" "+e.Entry.URL)
		case *network.EventRequestWillBeSent:
			if !strings.HasPrefix(e.Request.URL, home) && !strings.HasPrefix(e.Request.URL, "data:") {
				b.complain = append(b.complain, "request elsewhere: "+e.Request.URL)
			}
		}
	})
	_, err1 := chromedp.Call(b.ctx, network.Enable, network.EnableParams{})
	_, err2 := chromedp.Call(b.ctx, log.Enable, cdp.Empty{})
	_, err3 := chromedp.Call(b.ctx, runtime.Enable, cdp.Empty{})
	if err := errors.Join(err, err1, err2, err3); err != nil {
		t.Fatal(err)
	}
	return b
}

func (b *browser) do(steps ...chromedp.Action[chromedp.Void]) {
	b.Helper()
	if err := chromedp.Do(b.ctx, steps...); err != nil {
		b.Fatal(err)
	}
}

// tabTo presses Tab until an element with this text has the focus.
func (b *browser) tabTo(what string) {
	b.Helper()
	for range 60 {
		b.do(chromedp.KeyEvent(kb.Tab))
		if strings.Contains(b.text("document.activeElement.innerText"), what) {
			return
		}
	}
	b.Fatalf("the keyboard does not reach %q on:\n%s", what, b.text("document.body.innerText"))
}

// noErrors fails for everything that was noted since.
func (b *browser) noErrors(what string) {
	b.Helper()
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, c := range b.complain {
		b.Errorf("%s: %s", what, c)
	}
	b.complain = nil
}

// until waits for a script to be true, on this page or on one that it leads to.
//
// It does not use chromedp.Poll, which can lose track of a page that returns from the back/forward cache, and then
// waits for ever. chromedp.Evaluate leaves it to the browser to find the page.
func (b *browser) until(what, script string) {
	b.Helper()
	wait := chromedp.Evaluate[bool](`(async () => {
		while (!(`+script+`)) await new Promise(requestAnimationFrame);
		return true;
	})()`, chromedp.EvalAwaitPromise)

	for end := time.Now().Add(patience); ; {
		// A page that goes into the back/forward cache is frozen, and with it the script and its own time limit.
		attempt, cancel := context.WithTimeout(b.ctx, 5*time.Second)
		_, err := chromedp.Run(attempt, wait)
		cancel()
		if err == nil {
			return
		}
		// While one page gives way to the next, a script fails in many ways.
		if b.ctx.Err() != nil || time.Now().After(end) {
			b.Fatalf("%s: %v; the page says:\n%s", what, err, b.text("document.body.innerText"))
		}
	}
}

// text is what a script comes to.
func (b *browser) text(script string) string {
	b.Helper()
	out, err := chromedp.Run(b.ctx, chromedp.Evaluate[string]("String("+script+")"))
	if err != nil {
		b.Fatalf("%s: %v", script, err)
	}
	return out
}
