package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/proto"
)

// TextWidth is how many columns the screens of sweeps, formulas and quotas take.
const TextWidth = 100

// mostOfOneCode is how many reasons of one kind a screen shows without --explain. Each cell can have its own.
const mostOfOneCode = 5

// ExplainFlag gives a command --explain. what names the details that it adds.
func ExplainFlag(c *cobra.Command, explain *bool, what string) {
	c.Flags().BoolVar(explain, "explain", false, "add the details: "+what)
}

// WriteText writes a text within TextWidth. It escapes what could steer a terminal, and indents continued lines.
func WriteText(w io.Writer, indent, text string) {
	const hanging = "  "
	wrapped := prose.Wrap(OneLine(text), TextWidth-len(indent)-len(hanging))
	fmt.Fprintln(w, indent+strings.ReplaceAll(wrapped, "\n", "\n"+indent+hanging))
}

// Trust is what a screen says before its numbers: whether they can be trusted, and why not.
type Trust struct {
	Reasons warning.List
	// HasTrustedRows says that the doubts concern only some rows, which their tables mark.
	HasTrustedRows bool
	// Explain adds the remarks, and sets no limit to the number of reasons.
	Explain bool
}

// Add takes in the reasons of one more answer. It says only once that the data is old or simulated, and likewise
// leaves out those with a repeated code that it has already.
func (t *Trust) Add(reasons warning.List, repeated ...warning.Code) {
	for _, code := range append(repeated, warning.Stale, warning.Simulated) {
		if t.Reasons.Has(code) {
			reasons = reasons.Without(code)
		}
	}
	t.Reasons = t.Reasons.With(reasons...)
}

// AddOrigin notes that the results are simulated, if they are and no reason says so yet.
func (t *Trust) AddOrigin(origin proto.Origin, driver string) {
	t.Add(warning.List{wording.Simulated(origin, driver)})
}

// Verdict says whether the numbers can be trusted, as a label and the words that follow it.
func (t *Trust) Verdict() (label, verdict string) {
	label, verdict = wording.Trust(t.Reasons)
	if t.HasTrustedRows && !t.Reasons.Trusted() {
		verdict = "partly; the rows that are not trusted say so"
	}
	return label, verdict
}

// Warnings returns the messages of the reasons that make the numbers untrusted, the gravest first.
func (t *Trust) Warnings() []string { return t.listMessages(t.Reasons.Doubts()) }

// Notes returns the messages of the other reasons.
func (t *Trust) Notes() []string {
	notes := warning.List(lists.Keep(t.Reasons, warning.Warning.IsNote))
	if !t.Explain {
		notes = notes.Without(warning.Remark)
	}
	return t.listMessages(notes)
}

func (t *Trust) listMessages(reasons warning.List) (messages []string) {
	// Two reasons with one cause share their sentence.
	alike := lists.Group(reasons.Reasons(), func(r proto.Reason) string { return r.Message })
	distinct := lists.Map(alike, func(same []proto.Reason) proto.Reason { return same[0] })
	for _, same := range lists.Group(distinct, func(r proto.Reason) warning.Code { return r.Code }) {
		shown := same
		switch {
		case t.Explain:
		case same[0].Code == warning.OutOfDate: // they differ in their amounts, and one command mends them all
			shown = same[:1]
		default:
			shown = same[:min(len(same), mostOfOneCode)]
		}
		messages = append(messages, warning.FromReasons(shown).Messages()...)
		if more := len(same) - len(shown); more > 0 {
			messages = append(messages, fmt.Sprintf("and %d more like this; --explain lists all", more))
		}
	}
	return messages
}

// Write writes the verdict and the reasons. The warnings go to their own writer, which may be the same.
func (t *Trust) Write(w, warnings io.Writer) {
	label, verdict := t.Verdict()
	fmt.Fprintf(w, "%s: %s.\n", label, verdict)
	t.AfterVerdict().WriteReasons(w, warnings)
}

// AfterVerdict returns what is left to say below the verdict, which may have said that the numbers are simulated.
func (t *Trust) AfterVerdict() *Trust {
	rest := *t
	if t.Reasons.Trusted() && !t.Explain {
		rest.Reasons = t.Reasons.Without(warning.Simulated)
	}
	return &rest
}

// WriteReasons is Write for a screen without a cap or a reserve, of which there is nothing to trust.
func (t *Trust) WriteReasons(w, warnings io.Writer) {
	for _, message := range t.Warnings() {
		WriteText(warnings, "", "Warning: "+message)
	}
	for _, message := range t.Notes() {
		WriteText(w, "", "Note: "+message)
	}
}
