package matrix

import (
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vbauerster/mpb/v8"
	"github.com/vbauerster/mpb/v8/decor"
	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// progress shows how far a sweep is: a bar on a terminal or, where it is
// watched, a screen; elsewhere a line now and then.
type progress struct {
	w        io.Writer
	terminal bool
	watch    bool
	verbose  bool
	explain  bool
	// isOfSize says that the sweep is that of a single size, whose formulas nobody waits for.
	isOfSize bool
	settledBar
	stage  string    // the step, and the counts of cells, runs and the backlog
	moved  time.Time // when that changed last
	began  time.Time
	warned []string     // to what is no screen, each once
	waits  []proto.Wait // as the fleet said last
	cells  cellLines
	size   func() (columns, rows int) // of the terminal; zero where unknown
}

// settledBar is the bar on a terminal; nil until it is shown.
type settledBar struct {
	bars    *mpb.Progress
	bar     *mpb.Bar
	label   atomic.Value // a string, which the bar reads on its own goroutine
	printed time.Time    // without a terminal: when the last line was
	// milestone tells the step of that line, and whether a cell had failed.
	milestone string
}

func newProgress(w io.Writer) *progress {
	p := &progress{w: w, began: time.Now()}
	if f, ok := w.(*os.File); ok {
		_, err := unix.IoctlGetTermios(int(f.Fd()), unix.TCGETS)
		p.terminal = err == nil
		p.size = func() (columns, rows int) {
			if s, err := unix.IoctlGetWinsize(int(f.Fd()), unix.TIOCGWINSZ); err == nil {
				return int(s.Col), int(s.Row)
			}
			return 0, 0
		}
	}
	return p
}

func (p *progress) show(r proto.Report) {
	settled := r.Counts.Settled()
	step := describeStep(r)
	stage := fmt.Sprint(settled, r.Runs.Done, r.Backlog.Jobs(), r.Checks, len(r.Missing), step)
	if stage != p.stage {
		p.stage = stage
		p.moved = time.Now()
	}
	if p.watch && p.terminal {
		p.screen(r)
		return
	}
	if step == "" { // the status follows
		return
	}
	text := describeProgress(r, p.explain)
	if p.isOfSize {
		text = describeProgressOfSize(r)
	}
	line := fmt.Sprintf("[%s] %s", describeElapsed(time.Since(p.began)), text)
	if r.State == "running" && r.Counts.Failed > 0 {
		line += fmt.Sprintf(" %s failed.", lists.Counted(r.Counts.Failed, "cell"))
	}
	if !p.terminal {
		p.log(r, line)
		return
	}
	p.label.Store(line)
	if p.bar == nil {
		p.bars = mpb.New(mpb.WithOutput(p.w), mpb.WithWidth(barWidth))
		p.bar = p.bars.AddBar(barSteps, mpb.AppendDecorators(decor.Any(func(decor.Statistics) string { return p.label.Load().(string) })))
	}
	done, all := settled, r.Counts.Total
	if r.Runs.Left > 0 {
		done, all = r.Runs.Done, r.Runs.Done+r.Runs.Left
	}
	if r.IsFitting() { // a full bar would stop showing its label
		done, all = barSteps-1, barSteps
	}
	p.bar.SetCurrent(int64(barSteps * done / max(1, all)))
}

// log writes a line at once for a new step or a failure, and else now and then while something happens.
func (p *progress) log(r proto.Report, line string) {
	quiet := min(quietFor, max(firstQuiet, time.Since(p.began)*2/3))
	milestone := fmt.Sprint(r.State, r.Checks.Runs+r.Checks.Left > 0, r.Counts.Failed > 0)
	isBusy := r.IsFitting() || r.Backlog.Jobs() > 0 || p.moved.After(p.printed)
	if milestone == p.milestone && (!isBusy || time.Since(p.printed) < quiet) {
		return
	}
	p.milestone = milestone
	p.printed = time.Now()
	fmt.Fprintln(p.w, line)
}

const (
	barSteps = 1000
	barWidth = 16
	// The least time between two lines of a log grows from firstQuiet to quietFor.
	firstQuiet = 3 * time.Second
	quietFor   = 15 * time.Second
)

// mostOnScreen is how many of the cells in work a screen lists.
const mostOnScreen = 15

// stillLimit is after how long a screen on which nothing changes says so.
const stillLimit = 2 * time.Minute

// oldCells is from what age on a screen says how old its cells are.
const oldCells = 5 * time.Second

// cellLines are what a screen says of a report's cells. They are made once for each
// whole report, not for each look.
type cellLines struct {
	of           []proto.CellReport
	read         time.Time
	head, inWork []string
}

func (c *cellLines) update(r proto.Report) {
	if len(r.Cells) == 0 || len(r.Cells) != len(c.of) || &r.Cells[0] != &c.of[0] {
		c.of = r.Cells
		c.head = describeCells(r, false)
		c.inWork = inWork(r)
	}
}

// screen draws the head of the status anew, and the cells that are in work.
func (p *progress) screen(r proto.Report) {
	columns, rows := 0, 0
	if p.size != nil {
		columns, rows = p.size()
	}
	r.Waits = p.waits
	var lines []string
	p.cells.update(r)
	head := lists.AddNew(nil, describeResult(r), describeOutlook(r, p.explain))
	head = append(head, lists.Map(p.cells.head, cli.OneLine)...)
	if age := time.Since(p.cells.read); !p.cells.read.IsZero() && age > oldCells {
		head = append(head, fmt.Sprintf("the cells are shown as they were %s ago", cli.Roughly(age)))
	}
	for _, w := range p.waits {
		head = append(head, cli.Wrapped(cli.WaitText(w, time.Now(), p.verbose)))
	}
	still := time.Since(p.moved)
	if still > stillLimit && len(p.waits) == 0 && r.Backlog.Jobs() == 0 {
		head = append(head, fmt.Sprintf("no run has finished for %s; fleetctl agents list shows what runs", cli.Roughly(still)))
	}
	for _, line := range head {
		lines = append(lines, fitted(line, columns)...)
	}
	open, room := p.cells.inWork, mostOnScreen
	if rows > 0 {
		room = max(0, min(room, rows-2-len(lines)))
	}
	if len(open) > room {
		open = append(open[:room:room], fmt.Sprintf("  and %d more in progress", len(open)+r.Omitted.InWork-room))
	}
	for _, line := range open {
		if columns > 0 && len([]rune(line)) > columns { // a line each, whatever it takes
			line = " " + strings.Join(strings.Fields(line), " ")
			line = string([]rune(line)[:min(len([]rune(line)), columns)])
		}
		lines = append(lines, line)
	}
	if rows > 0 && len(lines) >= rows { // what scrolls away is drawn twice
		lines = lines[:rows-1]
	}
	// Home, then each line with what stood behind it cleared, then all below: a
	// screen that is wiped first would flicker.
	fmt.Fprintf(p.w, "\x1b[H%s\x1b[K\n\x1b[J", strings.Join(lines, "\x1b[K\n"))
}

// inWork lists the cells that are queued or run.
func inWork(r proto.Report) (open []string) {
	name := cellNamer(r.Cells)
	for _, c := range r.Cells {
		if !r.IsInWork(&c) {
			continue
		}
		state := wording.CellProgress(c)
		open = append(open, fmt.Sprintf("  %-9s  %-12s  %s", state, lists.Counted(c.Probes, "test run"), name(c)))
	}
	return open
}

// fitted breaks a text so that no line is wider than a terminal. One of a few
// columns, or of an unknown size, gets it as it is.
func fitted(text string, columns int) (lines []string) {
	for line := range strings.SplitSeq(text, "\n") {
		runes := []rune(line)
		for columns >= 10 && len(runes) > columns {
			cut := columns
			for i := columns; i > columns/2; i-- {
				if runes[i] == ' ' {
					cut = i
					break
				}
			}
			lines = append(lines, string(runes[:cut]))
			runes = []rune("  " + strings.TrimLeft(string(runes[cut:]), " "))
		}
		lines = append(lines, string(runes))
	}
	return lines
}

// warn takes what a sweep waits for now, and says it once where there is no
// screen to say it each time.
func (p *progress) warn(waits []proto.Wait) {
	p.waits = statustext.DistinctWaits(waits)
	if p.watch && p.terminal {
		return
	}
	for _, w := range p.waits {
		if !slices.Contains(p.warned, w.Message) {
			p.warned = append(p.warned, w.Message)
			w.Since = time.Time{} // the line stays in a log, where an age would soon be wrong
			fmt.Fprintln(p.w, cli.WaitText(w, time.Now(), p.verbose))
		}
	}
}

// silent says that the fleet does not answer any more, once it has lasted longer
// than an election does. What was last seen stays on the screen.
func (p *progress) silent(last proto.Report, lasted time.Duration) {
	if lasted < silenceSaid {
		return
	}
	p.warn([]proto.Wait{{Message: fmt.Sprintf("no coordinator answers; waiting for one, %.0f s at most", silenceLimit.Seconds())}})
	if last.Matrix.ID != "" {
		p.show(last)
	}
}

func (p *progress) done() {
	if p.bar == nil {
		return
	}
	if !p.bar.Completed() {
		p.bar.Abort(false)
	}
	p.bars.Wait()
}

// followEvery is how often a sweep is looked at by those who wait for it, and
// silenceLimit how long they bear a fleet that does not answer, which they say after
// silenceSaid.
const (
	followEvery  = 200 * time.Millisecond
	silenceLimit = time.Minute
	silenceSaid  = 3 * time.Second
)

// awaitSettled polls a sweep until it has ended and its formulas are final. A coordinator
// that does not answer for a moment is waited for; ctx ends the wait, and so does a task that panics.
func awaitSettled(ctx context.Context, client sweepReader, id proto.MatrixID, p *progress) (proto.Report, error) {
	defer p.done()
	var silentSince time.Time
	var last proto.Report
	f := follower{client: client, id: id, cells: p.watch && p.terminal}
	for range cli.Poll(ctx, followEvery) {
		report, err := f.look(ctx, time.Now())
		if panicked := findPanic(report); panicked != nil {
			return proto.Report{}, panicked
		}
		switch {
		case err == nil:
			silentSince, last = time.Time{}, report
			p.cells.read = f.read
			p.warn(report.Waits)
			p.show(report)
			running := report.State == "running"
			if !running && !report.IsFitting() {
				return report, nil
			}
			if !running && report.Checks.Left == 0 && time.Since(p.moved) > fitWait {
				p.warn([]proto.Wait{{Message: "the formulas are not final yet; fleetctl matrix status --wait goes on waiting for them"}})
				return report, nil
			}
		case silentSince.IsZero():
			silentSince = time.Now()
		case time.Since(silentSince) > silenceLimit:
			return proto.Report{}, err
		default:
			p.silent(last, time.Since(silentSince))
		}
	}
	return proto.Report{}, fmt.Errorf("stopped waiting for %s: %w; the sweep goes on in the fleet", id, context.Cause(ctx))
}

// fitWait is how long formulas are waited for while no check run is left and nothing changes.
const fitWait = time.Hour
