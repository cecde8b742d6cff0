package quota

import (
	"cmp"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// writeExplanation shows all that an answer rests on.
func writeExplanation(w io.Writer, r api.Recommendation) {
	fmt.Fprintln(w)
	t := cli.NewTable(w)
	label := "margin"
	for _, m := range r.Margins {
		t.Field(label, fmt.Sprintf("%s: %s (%s)", m.Bytes, m.Why, m.Rule))
		label = " "
	}
	if len(r.Margins) == 0 { // a fitted bound
		t.Field(label, r.DescribeMargins())
	}
	if r.Predicted > 0 {
		t.Row("estimate", cli.MiB(r.Predicted))
	}
	if r.NoRetry != nil {
		t.Field("no-retry", cli.MiB(*r.NoRetry)+" (no allocator retries from here up)")
	}
	if s := r.Stream; s != nil {
		alone := s.Alone
		if r.QuotaKind != proto.QuotaAllocator {
			alone = max(0, alone-r.Outside).RoundDown(r.Step)
		}
		t.Field("alone", cli.MiB(alone)+" is the boundary of the largest input by itself")
		t.Field("retries", fmt.Sprintf("%d in %d replayed inputs; each costs time", s.Flushes, s.Inputs))
	} else {
		t.Field("fail bands", cmp.Or(cli.ListBands(r.FailBands), "none known"))
	}
	if r.ForwardSeconds > 0 && !r.OverCard() {
		recycles := cli.Prefixed(" with recycles=", r.Params["recycles"])
		t.Field("time", fmt.Sprintf("about %.1f s on %s%s", r.ForwardSeconds, r.TimedOn, recycles))
	}
	t.Field("parameters", proto.EnvString(r.Params))
	t.Field("torch", cli.NameOr(r.Torch))
	for _, e := range r.Evidence {
		t.Field("evidence", evidenceText(e))
		if text := referenceText(e); text != "" {
			t.Row(" ", text)
		}
	}
	if d := r.Domain; d != nil {
		t.Row("covers", fmt.Sprintf("lengths %d to %d, batches %d to %d", d.SeqLen[0], d.SeqLen[1], d.Batch[0], d.Batch[1]))
	}
	if r.Risk != nil {
		t.Row("risk", fmt.Sprintf("%g: the probability that one run needs more", *r.Risk))
	}
	if x := r.Translation; x != nil {
		t.Field("converted", translationText(*x))
	}
	t.Flush()
	writeRulesOfThumb(w, r.Article)
}

func writeRulesOfThumb(w io.Writer, rules []answer.Rule) {
	if len(rules) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := cli.NewTable(w, "RULE OF THUMB", "ASKS FOR", "COMPARED")
	for _, rule := range rules {
		t.Row(rule.Rule, gib(rule.Asks), againstText(rule))
	}
	t.Flush()
	for _, rule := range rules {
		cli.WriteText(w, "", rule.Rule+" uses: "+rule.Basis)
	}
}

func evidenceText(e answer.Evidence) string {
	what := cmp.Or(map[string]string{"program": "memory model", "coefficients": "formula"}[e.What], e.What)
	text := what + cli.Prefixed(" ", e.Cell) + cli.Prefixed(", ", string(e.State))
	if e.Bytes > 0 {
		text += ", " + cli.MiB(e.Bytes)
	}
	if e.Passes+e.Fails > 0 {
		text += fmt.Sprintf(", test runs: %d fitted there, %d ran out of memory one step below", e.Passes, e.Fails)
	}
	return text + cli.Prefixed(", ", e.Detail)
}

// referenceText is where a piece of evidence is found, and how old it is.
func referenceText(e answer.Evidence) string {
	var parts []string
	if len(e.Trace) >= 12 {
		parts = append(parts, "trace "+string(e.Trace[:12]))
	}
	if len(e.Program) >= 12 {
		parts = append(parts, "memory model "+string(e.Program[:12]))
	}
	if e.Index > 0 {
		parts = append(parts, fmt.Sprintf("index %d", e.Index))
	}
	if e.AgeSeconds > 0 {
		parts = append(parts, cli.Roughly(time.Duration(e.AgeSeconds*float64(time.Second)))+" ago")
	}
	return strings.Join(parts, ", ")
}

func translationText(x answer.Translation) string {
	if x.Outside == 0 {
		return fmt.Sprintf("%s and %s quotas both count the whole process", x.From, x.To)
	}
	text := fmt.Sprintf("%s to %s: %s outside the allocator", x.From, x.To, cli.MiB(x.Outside))
	if x.Context > 0 {
		text += fmt.Sprintf(" (context %s, modules and libraries %s)", cli.MiB(x.Context), cli.MiB(x.Modules))
	}
	return text + fmt.Sprintf(", measured in %d recordings", x.Recordings)
}

func againstText(rule answer.Rule) string {
	against := cmp.Or(rule.Against, proto.TargetReserve)
	switch {
	case rule.Verdict == answer.Fails:
		return fmt.Sprintf("%s below the %s: runs out of memory", gib(-rule.Waste), against)
	case rule.Waste < 0:
		return fmt.Sprintf("%s below the %s with its margins: not sure to fit", gib(-rule.Waste), against)
	case rule.Verdict != answer.Passes:
		return fmt.Sprintf("%s above the %s, but not sure to fit", gib(rule.Waste), against)
	}
	return fmt.Sprintf("%s above the %s: fits", gib(rule.Waste), against)
}

// gib shows an amount in GiB, as such rules do.
func gib(b proto.Bytes) string { return fmt.Sprintf("%.2f GiB", float64(b)/float64(proto.GiB)) }
