package measure

import (
	"cmp"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/cards"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/jobspec"
	"github.com/oomfleet/oomfleet/internal/recording"
	"github.com/oomfleet/oomfleet/proto"
)

// write shows the answer on one screen.
func (m *measuring) write(w io.Writer, a measurement) error {
	first := &a.Needs[0]
	taken := slices.Collect(maps.Values(a.cards()))
	fmt.Fprintf(w, "\n%s on %s, driver %s: %s\n\n", m.name, first.run.GPU, cli.NameOr(first.run.Driver), a.ended())
	if len(a.Needs) > 1 {
		if err := writeNeeds(w, a.Needs); err != nil {
			return err
		}
	}
	t := cli.NewTable(w)
	if first.Quota == nil {
		t.Row("needs", "more than "+cli.MiB(first.least())+" for PyTorch's allocator")
	} else {
		reserve := "not known: the driver does not tell what the process holds beside PyTorch's memory"
		if first.Card > 0 {
			reserve = cli.MiB(first.Card) + " of the card: what the job takes, CUDA context and libraries included"
		}
		t.Field("reserve", reserve)
		t.Field("set", cli.MiB(first.AllocatorCap)+" as the cap of PyTorch's allocator, which counts no context; the lines below do")
		t.Field("margin", first.Quota.MarginWhy)
	}
	first.verdictRows(t, a.Certified)
	if slices.Min(taken) > 0 { // the one that is not known may be the largest
		t.Field("fits", cards.DescribeFit(slices.Max(taken)))
	}
	if first.verdict.Bounds == nil {
		t.Field("settings", bestSetting(a.Settings))
	}
	t.Field("recording", first.Trace)
	for _, note := range a.Notes {
		t.Field("note", note)
	}
	if err := t.Flush(); err != nil || first.Quota == nil {
		return err
	}
	return m.writeForms(w, *first.Quota, len(taken))
}

// ended is how the run went.
func (a *measurement) ended() string {
	text := fmt.Sprintf("%.0f s", a.Seconds)
	switch {
	case a.TimedOut:
		return text + ", then it was ended"
	case a.Interrupted:
		return text + ", then it was interrupted"
	}
	return fmt.Sprintf("%s, exit code %d", text, a.Code)
}

// cards are what the processes take of each card, together; 0 where it is not known of one.
func (a *measurement) cards() map[string]proto.Bytes {
	cards, unknown := map[string]proto.Bytes{}, map[string]bool{}
	for _, n := range a.Needs {
		card := cmp.Or(n.UUID, fmt.Sprint(n.Device))
		cards[card] += n.Card
		unknown[card] = unknown[card] || n.Card == 0
	}
	for card := range unknown {
		if unknown[card] {
			cards[card] = 0
		}
	}
	return cards
}

// writeNeeds has a row for each process and card.
func writeNeeds(w io.Writer, needs []need) error {
	t := cli.NewTable(w, "PROCESS", "GPU", "RESERVE", "SET", "SURVIVE", "NO-RETRY", "RECORDING")
	for _, n := range needs {
		who := fmt.Sprint(n.PID)
		if n.Rank != "" {
			who = "rank " + n.Rank
		}
		survive, noRetry := cli.MiB(n.verdict.Least()), cli.MiB(n.verdict.NoRetry)
		if b := n.verdict.Bounds; b != nil {
			survive, noRetry = "at least "+cli.MiB(b.AtLeast), ""
		}
		t.Row(who, fmt.Sprint(n.Device), cli.MiB(n.Card), cli.MiB(n.AllocatorCap), survive, noRetry, n.Trace)
	}
	t.Row()
	return t.Flush()
}

// verdictRows say what the recording shows, and what runs under quotas have.
func (n *need) verdictRows(t *cli.Table, c *certificate) {
	if b := n.verdict.Bounds; b != nil {
		between := "at least " + cli.MiB(b.AtLeast)
		if b.AtMost != nil {
			between += ", at most " + cli.MiB(*b.AtMost)
		}
		t.Row("survive", between)
		if b.Refused != nil {
			t.Field("refused", b.Refused.String())
			t.Field("settings", b.DescribeSettings())
		}
		t.Field("why", b.Reason)
		t.Field("next", b.RecordNext)
		for _, note := range n.verdict.Notes {
			t.Field("note", note)
		}
	} else {
		survive := cli.MiB(n.verdict.Least()) + " (allocator quota), read off the recording"
		if c != nil && c.Holds {
			survive = fmt.Sprintf("%s (allocator quota), certified: it passed with it, and was out of memory with %s", cli.MiB(c.Runs[0].Quota), cli.MiB(c.Runs[1].Quota))
		}
		t.Field("survive", survive)
		t.Row("no-retry", cli.MiB(n.verdict.NoRetry)+" (from here on the allocator never flushes and tries again)")
		if len(n.verdict.FailBands) > 0 {
			t.Field("fail bands", cli.Bands(n.verdict.Boundary.Boundary))
		}
	}
	if c != nil && !c.Holds {
		t.Field("not certified", c.Why)
	}
	for _, note := range n.verdict.Notes {
		t.Field("note", note)
	}
}

// bestSetting is what the best of the compared allocator settings would save.
func bestSetting(rows []recording.Comparison) string {
	for _, r := range rows { // best first
		if r.Saves > 0 && r.Warning == "" {
			return fmt.Sprintf("PYTORCH_CUDA_ALLOC_CONF=%s would save %s", cmp.Or(r.Setting, "''"), cli.MiB(proto.Bytes(r.Saves)))
		}
	}
	if len(rows) == 0 {
		return "not compared"
	}
	return fmt.Sprintf("none of %d that were compared needs less", len(rows))
}

// writeForms has the lines that set the answer.
func (m *measuring) writeForms(w io.Writer, r api.Recommendation, cards int) error {
	for _, f := range []struct{ title, format string }{{"Shell", jobspec.Env}, {"Slurm", jobspec.Slurm}, {"Kubernetes", jobspec.Kubernetes}} {
		spec, err := jobspec.New(r, jobspec.Options{Format: f.format, Card: m.card, GPUs: cards})
		if err != nil {
			return cli.WriteNote(w, "", "\nno lines for a scheduler: "+err.Error())
		}
		text, err := spec.Brief().Text()
		if err != nil {
			return err
		}
		fmt.Fprintf(w, "\n%s\n  %s\n", f.title, strings.ReplaceAll(strings.TrimSpace(text), "\n", "\n  "))
	}
	return nil
}
