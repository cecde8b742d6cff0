package web

import (
	"cmp"
	"fmt"
	"html/template"
	"math"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/coordinator/rollout/diff"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/formulaset"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// defaultSettings names a run without chunks or variables.
const defaultSettings = "default settings"

// words are the functions that templates call.
func words() template.FuncMap {
	return template.FuncMap{
		"asset": asset, "mark": markOf, "state": stateText, "basis": basisText, "env": proto.EnvString, "ago": ago, "holders": holdersOf,
		"bytes": bytesText, "amount": amountText,
		"gib": func(b proto.Bytes) string {
			return fmt.Sprintf("%.1f GiB", math.Ceil(10*float64(b)/float64(proto.GiB))/10)
		},
		"mib": mibText, "counted": lists.Counted, "shortGPU": diff.ShortGPU, "coverage": rollout.DescribeCoverage,
		"termValue": termValue, "sizes": describeSizes, "stateName": stateName,
		"term": termText, "percent": func(v float64) string { return fmt.Sprintf("%.1f %%", 100*v) },
		"isTrusted": formulaset.IsTrusted, "describeTrust": formulaset.DescribeTrust,
		"sweepState": wording.SweepState, "cellProgress": wording.CellProgress, "countTested": wording.CountTested,
		"verdictOn": verdictOn, "notes": listNotes,
		"runCommand": jobspec.RunCommand,
		"runRemark":  jobspec.RemarkOnRun,
		"minus":      func(b proto.Bytes) proto.Bytes { return -b },
		"finished":   func(c proto.Counts) int { return c.Settled() - c.Cancelled },
		"jobFlags":   dropServerFlags,
		"job":        nameJob,

		"shortError": shortError, "distinctWaits": statustext.DistinctWaits, "firstSentence": statustext.FirstSentence,
		"isCarriedOver": isCarriedOver, "finishedCells": countFinishedCells,
		"contains": strings.Contains, "outcome": describeRunOutcome, "keepFlags": keepFlagsWhole,
	}
}

// shortError returns the end of an error chain, which has its root cause.
func shortError(chain string) string { return statustext.Shorten(chain, statustext.LineLimit/2) }

// isCarriedOver reports whether an answer's amount under some driver is estimated from another driver's results.
func isCarriedOver(r answer.Recommendation) bool {
	return slices.ContainsFunc(r.Drivers, func(d answer.DriverQuota) bool { return d.CarriedFrom != "" })
}

// bytesText returns an amount in MiB, however large it is, since that is the unit in which caps and reserves are set.
func bytesText(b proto.Bytes) string {
	if b > -proto.MiB && b < proto.MiB {
		return b.String()
	}
	return b.InMiB()
}

// amountText is bytesText for an amount that is 0 where it is not known.
func amountText(b proto.Bytes) string {
	if b == 0 {
		return "not known"
	}
	return bytesText(b)
}

// mibText returns an amount in whole MiB, rounded up.
func mibText(b proto.Bytes) string {
	return fmt.Sprintf("%.0f MiB", math.Ceil(float64(b)/float64(proto.MiB)))
}

// dropServerFlags removes the flags that only tell the command line where to ask.
func dropServerFlags(flags string) string {
	flags, _, _ = strings.Cut(flags, " --server none")
	return flags
}

// basisText says what an answer rests on, in the words of quota recommend.
func basisText(r answer.Recommendation) string { return "Basis: " + jobspec.DescribeBasis(r) + "." }

// ago is how long a time lies back, roughly.
func ago(t time.Time) string {
	d := time.Since(t)
	switch {
	case t.IsZero():
		return ""
	case d < time.Minute:
		return "just now"
	case d < time.Hour:
		return fmt.Sprintf("%d min ago", int(d.Minutes()))
	case d < 48*time.Hour:
		return fmt.Sprintf("%d h ago", int(d.Hours()))
	}
	return t.UTC().Format("2006-01-02")
}

// termValue is a fixed term as an amount, and one that grows as a number.
func termValue(value float64, unit string) string {
	if unit == "bytes" {
		return proto.Bytes(value).String()
	}
	if value >= 1e4 {
		return fmt.Sprintf("%.0f", value)
	}
	return fmt.Sprintf("%.5g", value)
}

// termText is a term for people.
func termText(name string) string {
	texts := map[string]string{"context": "CUDA context", "modules": "loaded kernels", "slack": "reserved, not in use", "BL": "activations, with length",
		"BL2": "activations, with length²", "BL3": "activations, with length³", "CL": "chunks, with length", "CL2": "chunks, with length²"}
	return cmp.Or(texts[name], name)
}

// describeSizes returns a range like "64–96", or one number if it holds only one.
func describeSizes(r proto.Range) string {
	if r[0] == r[1] {
		return fmt.Sprint(r[0])
	}
	return fmt.Sprintf("%d–%d", r[0], r[1])
}

var commandFlag = regexp.MustCompile(` (--[a-z][a-z-]{0,30})`)

// keepFlagsWhole escapes a text, and keeps a browser from breaking its line at a hyphen of a command's flag.
func keepFlagsWhole(text string) template.HTML {
	escaped := template.HTMLEscapeString(text)
	return template.HTML(commandFlag.ReplaceAllString(escaped, ` <span class="together">$1</span>`))
}
