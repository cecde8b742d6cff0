package quota

import (
	"fmt"
	"io"
	"math"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/jobspec"
	"github.com/oomfleet/oomfleet/proto"
)

// writeRecommendation shows an answer with all that it rests on, and whether it fits
// a card of so much memory; 0 for no card in mind.
func writeRecommendation(w io.Writer, r api.Recommendation, card proto.Bytes) error {
	if err := cli.WriteNote(w, "", titleOf(r)); err != nil {
		return fmt.Errorf("write the answer: %w", err)
	}
	fmt.Fprintln(w)
	t := needsTable(w, r)
	switch {
	case card == 0 && r.OverCard():
		t.Row("fits", fitsText(r))
	case card > 0 && r.Card > card:
		t.Row("fits", fmt.Sprintf("NO: the card has %s", cli.MiB(card)))
	case card > 0 && r.Card > 0 && nominal(card, r.Card):
		t.Field("fits", fmt.Sprintf("if %s are free; %s", cli.MiB(card), driverKeeps))
	case card > 0 && r.Card > 0:
		t.Row("fits", fmt.Sprintf("yes: the card has %s, as long as nothing else is on it", cli.MiB(card)))
	}
	if r.Stream == nil {
		t.Row("for", "one input in a process of its own; many need more (--seq-len FROM..TO, --lengths FILE)")
	}
	t.Row("survive", fmt.Sprintf("%s (%s quota)", cli.MiB(r.Survive), r.QuotaKind))
	if r.Predicted > 0 {
		t.Row("expected", cli.MiB(r.Predicted))
	}
	t.Field("margin", r.MarginWhy)
	noRetry := "unknown"
	if r.NoRetry != nil {
		noRetry = cli.MiB(*r.NoRetry) + " (from here on the allocator never flushes and tries again)"
	}
	if r.Stream != nil {
		writeStream(t, r)
	} else {
		t.Field("no-retry", noRetry)
		t.Field("fail bands", cli.Bands(proto.Boundary{FailBands: r.FailBands, BandsKnown: r.BandsKnown}))
	}
	t.Field("evidence", basisText(r))
	for _, e := range r.Evidence {
		t.Field(" ", evidenceText(e))
		if text := referenceText(e); text != "" {
			t.Row(" ", text)
		}
	}
	if d := r.Domain; d != nil {
		t.Row("domain", fmt.Sprintf("lengths %d to %d, batches %d to %d", d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1]))
	}
	if r.Risk != nil {
		t.Row("risk", fmt.Sprintf("%g: the probability that one run needs more", *r.Risk))
	}
	if x := r.Translation; x != nil {
		t.Field("translation", translationText(*x))
	}
	if err := t.Flush(); err != nil {
		return fmt.Errorf("write the answer: %w", err)
	}
	if len(r.Article) > 0 {
		fmt.Fprintln(w)
		t = cli.NewTable(w, "RULE OF THUMB", "ASKS FOR", "AGAINST THE QUOTA", "FROM")
		for _, rule := range r.Article {
			t.Row(rule.Rule, gib(rule.Asks), againstText(rule), rule.Basis)
		}
		if err := t.Flush(); err != nil {
			return fmt.Errorf("write the answer: %w", err)
		}
	}
	for i, note := range r.Notes {
		if i == 0 {
			fmt.Fprintln(w)
		}
		if err := cli.WriteNote(w, "", "note: "+strings.Replace(note, "ask with order ", "--order ", 1)); err != nil {
			return fmt.Errorf("write the answer: %w", err)
		}
	}
	return nil
}

// fitsText says whether the card that the evidence comes from holds the run.
func fitsText(r api.Recommendation) string {
	switch {
	case r.OverCard():
		return "NO: the card has " + cli.MiB(r.CardTotal)
	case r.CardTotal == 0 || r.Card == 0:
		return "unknown"
	}
	return "yes"
}

const driverKeeps = "a driver keeps some hundred MiB, so give nvidia-smi's memory.free"

// nominal is whether a card's memory looks like that of its data sheet, and what the
// driver keeps of it could matter to a run that needs so much.
func nominal(card, needs proto.Bytes) bool {
	return card%proto.GiB == 0 && card-needs < quota.MostDriverReserve
}

// needsTable begins with the two numbers that a job is given. An older coordinator
// names neither, and says the quota alone.
func needsTable(w io.Writer, r api.Recommendation) *cli.Table {
	t := cli.NewTable(w)
	if r.Card > 0 {
		t.Row("reserve", cli.MiB(r.Card)+" of the card: what the job takes, CUDA context and libraries included")
	}
	if r.AllocatorCap > 0 {
		t.Row("set", cli.MiB(r.AllocatorCap)+" as the cap of PyTorch's allocator, which counts no context (--format env prints it)")
	}
	if r.Card == 0 && r.AllocatorCap == 0 {
		t.Row("ask for", cli.MiB(r.Quota))
	}
	return t
}

// titleOf is the question as it was understood.
func titleOf(r api.Recommendation) string {
	return fmt.Sprintf("%s quota for %s on %s, driver %s (%s)", r.QuotaKind, jobspec.DescribeJob(r), cli.NameOr(r.GPU), cli.NameOr(r.Driver), r.Origin)
}

func basisText(r api.Recommendation) string {
	if s := r.Stream; s != nil {
		return fmt.Sprintf("replay: %d orders of these lengths, each in one process, all pass at this quota", s.Orders)
	}
	switch r.Basis {
	case quota.BasisBoundary:
		return "boundary: this very cell is " + string(r.CellState)
	case quota.BasisPrediction:
		return "prediction: replay named this very cell's boundary"
	case quota.BasisRecording:
		return "recording: this length and batch, replayed under these settings"
	case quota.BasisProgram:
		return "program: what a run of this length would allocate, replayed under these settings"
	case quota.BasisTranslated:
		return "translated: this very cell under another kind of quota"
	case quota.BasisNeighbour:
		return "neighbour: the quota of a larger run, an upper bound"
	case quota.BasisCoefficients:
		if r.Extrapolated {
			return "coefficients, EXTRAPOLATED"
		}
		return "coefficients: the upper bound of the fit at the risk"
	}
	return string(r.Basis) // of a newer coordinator
}

func evidenceText(e quota.Evidence) string {
	text := e.What
	if e.Cell != "" {
		text += " " + e.Cell
	}
	if e.State != "" {
		text += ", " + string(e.State)
	}
	if e.Bytes > 0 {
		text += ", " + cli.MiB(e.Bytes)
	}
	if e.Passes+e.Fails > 0 {
		text += fmt.Sprintf(", probes: %d passed at it, %d failed one step below", e.Passes, e.Fails)
	}
	if e.Detail != "" {
		text += ", " + e.Detail
	}
	return text
}

// referenceText is where a piece of evidence is found, and how old it is.
func referenceText(e quota.Evidence) string {
	var parts []string
	if len(e.Trace) >= 12 {
		parts = append(parts, "trace "+string(e.Trace[:12]))
	}
	if len(e.Program) >= 12 {
		parts = append(parts, "program "+string(e.Program[:12]))
	}
	if e.Index > 0 {
		parts = append(parts, fmt.Sprintf("index %d", e.Index))
	}
	if e.AgeSeconds > 0 {
		parts = append(parts, ago(e.AgeSeconds))
	}
	return strings.Join(parts, ", ")
}

func translationText(x quota.Translation) string {
	if x.Outside == 0 {
		return fmt.Sprintf("%s and %s quotas both count the whole process", x.From, x.To)
	}
	text := fmt.Sprintf("%s to %s: %s outside the allocator", x.From, x.To, cli.MiB(x.Outside))
	if x.Context > 0 {
		text += fmt.Sprintf(" (context %s, modules and libraries %s)", cli.MiB(x.Context), cli.MiB(x.Modules))
	}
	return text + fmt.Sprintf(", measured in %d recordings", x.Recordings)
}

func againstText(rule quota.Rule) string {
	switch {
	case rule.Verdict == quota.Fails:
		return gib(-rule.Waste) + " short: the run fails"
	case rule.Waste < 0:
		return gib(-rule.Waste) + " short: passing is not assured"
	}
	return gib(rule.Waste) + " wasted"
}

// ago is an age in the unit that suits it.
func ago(seconds float64) string {
	for _, u := range []struct {
		from, unit float64
		name       string
	}{{2 * 86400, 86400, "days"}, {2 * 3600, 3600, "hours"}, {120, 60, "minutes"}} {
		if seconds >= u.from {
			return fmt.Sprintf("%.0f %s ago", math.Floor(seconds/u.unit), u.name)
		}
	}
	return fmt.Sprintf("%.0f seconds ago", seconds)
}

// gib shows an amount in GiB, as such rules do.
func gib(b proto.Bytes) string { return fmt.Sprintf("%.2f GiB", float64(b)/float64(proto.GiB)) }
