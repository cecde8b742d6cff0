//go:build long

package web_test

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/oomfleet/oomfleet/coordinator/web"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
)

const longRun = "../../agent/sim/traces/L512_B1_c64.parquet" // 135,099 events

// BenchmarkQuotaLine is what a move of the quota line costs in the browser, layout
// included, beside one plain replay of the same recording.
func BenchmarkQuotaLine(b *testing.B) {
	b.Run("replay", func(b *testing.B) {
		events, _, err := trace.ReadFile(longRun)
		if err != nil {
			b.Fatal(err)
		}
		program, err := allocator.Compile(events)
		if err != nil {
			b.Fatal(err)
		}
		for b.Loop() {
			program.Replay(allocator.Settings{}, allocator.ReplayOptions{Limit: allocator.Limit{Cap: 10655 << 20}})
		}
	})
	b.Run("move", func(b *testing.B) {
		ctx := openBrowser(b)
		if err := chromedp.Do(ctx, chromedp.Navigate("file://"+writeRun(b, longRun))); err != nil {
			b.Fatal(err)
		}
		b.ResetTimer()
		script := fmt.Sprintf(`(() => { const s = document.querySelector("#quota0"); let seen = 0;
			for (let n = 0; n < %d; n++) { s.value = +s.min + 2 * (n * 37 %% ((s.max - s.min) / 2)); s.dispatchEvent(new Event("input")); seen += document.querySelector(".said").offsetHeight + document.querySelector(".plot").getBoundingClientRect().width; }
			return seen > 0; })()`, b.N)
		if moved, err := chromedp.Run(ctx, chromedp.Evaluate[bool](script)); err != nil || !moved {
			b.Fatal(moved, err)
		}
	})
}

// BenchmarkLists compares Nodes and Sweeps at 2,000 rows with the same pages at 200. "serve" is the coordinator's
// share, with its processor time, and "open" is the whole load in a browser.
func BenchmarkLists(b *testing.B) {
	browser := openBrowser(b)
	processorTime := func() time.Duration {
		var used syscall.Rusage
		if err := syscall.Getrusage(syscall.RUSAGE_SELF, &used); err != nil {
			b.Fatal(err)
		}
		return time.Duration(used.Utime.Nano() + used.Stime.Nano())
	}
	for _, rows := range []int{200, 2000} {
		f := newLargeFleet(b, rows, rows)
		for _, path := range []string{"/nodes", "/nodes?q=gpu&sort=-driver", "/sweeps", "/sweeps?q=sub&sort=-driver"} {
			f.shows(path, "<tbody><tr")
			b.Run(fmt.Sprintf("serve%s/rows=%d", path, rows), func(b *testing.B) {
				began := processorTime()
				for b.Loop() {
					f.ask("GET", path, "", nil)
				}
				b.ReportMetric(float64((processorTime()-began).Microseconds())/1000/float64(b.N), "cpu-ms/op")
			})
			b.Run(fmt.Sprintf("open%s/rows=%d", path, rows), func(b *testing.B) {
				for b.Loop() {
					if err := chromedp.Do(browser, chromedp.Navigate(f.server.URL+path), chromedp.Navigate("about:blank")); err != nil {
						b.Fatal(err)
					}
				}
			})
		}
	}
}

// writeRun writes the page of a recording and returns where it is.
func writeRun(tb testing.TB, recording string) string {
	tb.Helper()
	file, err := web.OpenFile(recording, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		tb.Fatal(err)
	}
	out, err := os.Create(filepath.Join(tb.TempDir(), "run.html"))
	if err != nil {
		tb.Fatal(err)
	}
	defer out.Close()
	if err := file.Write(out, nil); err != nil {
		tb.Fatal(err)
	}
	return out.Name()
}
