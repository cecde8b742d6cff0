package measure

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
)

// certificate is what two runs under quotas have shown.
type certificate struct {
	// Holds is whether the program passed at the boundary and was out of memory one
	// step below. Why says what came instead.
	Holds bool   `json:"holds"`
	Why   string `json:"why,omitempty"`
	Runs  []try  `json:"runs"`
}

// try is a run under a quota.
type try struct {
	Quota proto.Bytes `json:"quota_bytes"`
	// Outcome is one of the tries below.
	Outcome string  `json:"outcome"`
	Seconds float64 `json:"seconds"`
	// Said is the program's last line, where it failed otherwise.
	Said string `json:"said,omitempty"`
}

// What a run under a quota comes to.
const (
	tryPassed = "passed"
	tryOOM    = "out of memory"
	tryCaught = "passed, after it caught an out-of-memory" // such a program goes another way where memory is short
	tryFailed = "failed otherwise"
)

// certify runs the program under the largest boundary of its processes and one step
// below. Where the boundary is not enough, the second run is under the quota that
// the answer tells people to set.
func (m *measuring) certify(a *measurement) error {
	c := &certificate{Runs: []try{}}
	a.Certified = c
	first := &a.Needs[0]
	switch {
	case a.Interrupted:
		c.Why = "an interrupted program is not run again"
	case a.Code != 0 && !a.TimedOut:
		c.Why = fmt.Sprintf("the program itself ended with exit code %d", a.Code)
	case first.verdict.Bounds != nil:
		c.Why = "the recording does not show the boundary"
	}
	if c.Why != "" {
		return nil
	}
	boundary := first.verdict.Least()
	at, err := m.try(*a, boundary)
	if err != nil {
		return err
	}
	c.Runs = append(c.Runs, at)
	next := boundary - proto.DefaultStep
	if at.Outcome != tryPassed {
		next = first.AllocatorCap
	}
	if next <= 0 { // a quota of 0 would be none
		c.Why = fmt.Sprintf("it passed with %s, and there is no smaller quota to try", cli.MiB(boundary))
		return nil
	}
	below, err := m.try(*a, next)
	if err != nil {
		return err
	}
	c.Runs = append(c.Runs, below)
	c.judge()
	if c.Holds {
		first.run.Probed = true
		first.recommend()
	}
	return nil
}

// judge compares the two runs with what replay said.
func (c *certificate) judge() {
	at, next := c.Runs[0], c.Runs[1]
	switch {
	case at.Outcome == tryPassed && next.Outcome == tryOOM:
		c.Holds = true
	case at.Outcome == tryPassed && next.Outcome == tryFailed:
		c.Why = fmt.Sprintf("it passed with %s, and with %s it failed otherwise: %s", cli.MiB(at.Quota), cli.MiB(next.Quota), next.Said)
	case at.Outcome == tryPassed:
		c.Why = fmt.Sprintf("it passed with %s and with %s too: where memory is short it needs less than its recording shows, so the quota is enough and not the smallest", cli.MiB(at.Quota), cli.MiB(next.Quota))
	case next.Outcome == tryPassed:
		c.Why = fmt.Sprintf("with %s it came to: %s. With the cap above, %s, it passed", cli.MiB(at.Quota), at.text(), cli.MiB(next.Quota))
	default:
		c.Why = fmt.Sprintf("with %s it came to: %s; with the cap above, %s, to: %s. Its runs differ, so give it more", cli.MiB(at.Quota), at.text(), cli.MiB(next.Quota), next.text())
	}
}

func (t try) text() string {
	if t.Said == "" {
		return t.Outcome
	}
	return t.Outcome + " (" + t.Said + ")"
}

// try runs the program once more with the allocator of each process held to a quota.
// Its output is not shown again.
func (m *measuring) try(a measurement, limit proto.Bytes) (try, error) {
	t := try{Quota: limit, Outcome: tryFailed}
	name := fmt.Sprintf("quota-%d", int64(limit))
	log, err := os.Create(filepath.Join(m.folder, name+".log"))
	if err != nil {
		return t, fmt.Errorf("make a log for the run under a quota: %w", err)
	}
	defer log.Close()
	fmt.Fprintf(m.Err, "fleetctl: running it again under a quota of %s\n", cli.MiB(limit))
	p := program{command: m.command, in: rewound(m.In), out: log, err: log, length: m.length}
	if p.length == 0 { // ranks may wait for one that is gone, for ever
		p.length = time.Duration(3*a.Seconds)*time.Second + time.Minute
	}
	order := recorder.Order{Quota: int64(limit), NoSnapshot: true}
	for _, n := range a.Needs {
		order.Devices = append(order.Devices, n.Device)
	}
	end, err := m.run(p, name, order)
	if err != nil {
		return t, err
	}
	t.Seconds = end.Seconds
	reports, err := m.reports(name)
	if err != nil {
		return t, err
	}
	text, err := os.ReadFile(log.Name())
	if err != nil {
		return t, fmt.Errorf("read the log of the run under a quota: %w", err)
	}
	refused := slices.ContainsFunc(reports, func(r recorder.Report) bool {
		return slices.ContainsFunc(r.Devices, func(d recorder.Device) bool { return d.OOMs > 0 })
	})
	limited := len(reports) > 0 && !slices.ContainsFunc(reports, func(r recorder.Report) bool { return r.Quota != int64(limit) })
	ended := end.Code == 0 || end.TimedOut && m.length > 0
	switch {
	case end.Interrupted:
		return t, fmt.Errorf("interrupted in the run under a quota of %s", cli.MiB(limit))
	case !limited:
		t.Said = "the quota was not in force"
	case ended && refused:
		t.Outcome = tryCaught
	case ended:
		t.Outcome = tryPassed
	case refused || outcome.Read(string(text)).Kind != outcome.KindNotOOM:
		t.Outcome = tryOOM
	default:
		t.Said = lastWords(string(text))
	}
	return t, nil
}

// rewound is the program's input once more, where it is a file; nil for a pipe or a
// terminal.
func rewound(in io.Reader) io.Reader {
	if file, ok := in.(io.Seeker); ok {
		if _, err := file.Seek(0, io.SeekStart); err == nil {
			return in
		}
	}
	return nil
}

// lastWords is the last line of a log.
func lastWords(log string) string {
	lines := strings.Split(strings.TrimSpace(log), "\n")
	return cli.OneLine(lines[len(lines)-1])
}
