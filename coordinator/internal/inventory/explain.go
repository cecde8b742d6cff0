package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// conclude turns a GPU's findings into its verdict.
func (m *Verdict) conclude() {
	check := m.gpu.Check
	m.Running = check.IsRunning()
	m.Incomplete = m.gpu.IsCurrent(check) && check.Problem != ""
	if m.Running || m.gpu.IsCurrent(check) {
		m.Runs = len(check.Runs)
	}
	if m.readings != nil {
		m.Checked = m.readings.Ended
	}
	m.dropUnconfirmed()
	m.noteGrowth()
	m.keepStrongest()
	for _, f := range m.findings {
		m.Differences = append(m.Differences, f.GPUDifference)
		m.SetAside = m.SetAside || f.outvoted
		m.OutOfDate = m.OutOfDate || f.outdatesAnswers()
	}
	if f, isOdd := m.findTolerated(); isOdd && !f.carried && !f.isSmallerContext() {
		m.OthersAreOffline = m.normalOnesAreOffline
		m.NoMajority = !m.normalOnesAreOffline
	}
	m.Verdict, m.Why = m.decide()
	if m.restsOnEarlierCheck() {
		m.Why += " A newer check could not be completed: " + check.Problem + "."
	}
	if m.Incomplete && blamesAgent(check.Problem) {
		m.Why += " It is tried again as soon as the agent takes work."
	}
	if m.Replaced {
		m.Why += " It is offline, and its host has a new GPU. If the card was swapped, remove it with " +
			"fleetctl agents forget " + string(m.gpu.ID) + "."
	}
}

func (m *Verdict) decide() (verdict proto.GPUVerdict, why string) {
	check := m.gpu.Check
	switch {
	case len(m.findings) > 0:
		return proto.GPUDiffers, m.explainFindings()
	case m.Running:
		return proto.GPUUnknown, "Its check is running."
	case check == nil:
		return proto.GPUUnknown, "It has not been checked."
	case !m.gpu.IsCurrent(check):
		return proto.GPUUnknown, "It has not been checked since its driver, torch, memory or context changed."
	case m.Incomplete && !m.restsOnEarlierCheck():
		return proto.GPUUnknown, "Its check could not be completed: " + check.Problem + "."
	case m.readings == nil:
		return proto.GPUUnknown, "It has not been checked since its cells were measured again with other results."
	case m.peers == 0:
		return proto.GPUGood, "Nothing shows that it needs more than the fleet says. " +
			"No other GPU of this model, driver and torch has run its cells."
	}
	why = fmt.Sprintf("Its usable memory, context and boundaries are normal among the %d GPUs compared.", m.peers+1)
	return proto.GPUGood, why
}

// restsOnEarlierCheck reports whether the last check was not completed, and the verdict is that of the one before.
func (m *Verdict) restsOnEarlierCheck() bool {
	switch {
	case !m.Incomplete:
		return false
	case len(m.findings) > 0:
		return m.gpu.Previous != nil
	case m.readings == nil || m.readings.Problem != "":
		return false
	}
	// A check that was cut short, and not ended by its own runs, says nothing against an earlier one.
	next, _ := NextRun(m.gpu)
	return next != nil
}

func (m *Verdict) explainFindings() string {
	var sentences []string
	for _, f := range m.findings {
		sentences = append(sentences, f.explain(m.gpu.Card.Total))
	}
	if why := m.explainNotSetAside(); why != "" {
		sentences = append(sentences, why)
	}
	return strings.Join(sentences, " ")
}

// explainNotSetAside returns a sentence that says why a GPU which differs from the others goes on running cells, or "".
func (m *Verdict) explainNotSetAside() string {
	switch f, isOdd := m.findTolerated(); {
	case !isOdd:
		return ""
	case f.carried:
		return fmt.Sprintf("That was under driver %s and torch %s, and no normal GPU has its new ones yet.",
			m.gpu.From.Driver, m.gpu.From.Torch)
	case f.isSmallerContext():
		return "Its results are raised to the context of the others."
	case m.normalOnesAreOffline:
		return OthersAreOffline
	}
	return NoMajority
}

// findTolerated returns the first difference from the other GPUs, unless the GPU is set aside.
func (m *Verdict) findTolerated() (_ finding, isOdd bool) {
	at := slices.IndexFunc(m.findings, func(f finding) bool { return !f.certified })
	if m.SetAside || at < 0 {
		return finding{}, false
	}
	return m.findings[at], true
}

func (f finding) isSmallerContext() bool { return f.inBaseline && f.Bytes < 0 }

func (f finding) outdatesAnswers() bool { return f.certified && f.Reading != proto.ReadingOccupied }

// NoMajority ends the verdict of a GPU that differs from too few others to be called the odd one.
const NoMajority = "No majority of online GPUs contradicts it, so it is not set aside. Check more GPUs."

// OthersAreOffline takes its place if the GPU differs only from offline ones.
const OthersAreOffline = "Those are offline, so it is not set aside. Forget them if they are gone."

// maxECCShare is the most of a card that ECC takes. It is a sixteenth on recent cards with GDDR memory, and an eighth
// on old ones.
const maxECCShare = 0.13

// remeasureAdvice follows a difference from the run that certified a cell.
const remeasureAdvice = "The fleet's answers are out of date: run " + statustext.RemeasureCommand +
	" to measure again."

// explanation says by how much a GPU differs, the likely cause, and what that means for jobs.
type explanation struct{ what, cause, effect string }

// explain returns a finding as two sentences. total is the GPU's memory.
func (f finding) explain(total proto.Bytes) string {
	var e explanation
	switch f.Reading {
	case proto.ReadingUsable:
		e = f.explainUsable(total)
	case proto.ReadingOccupied:
		e = f.explainOccupied()
	case proto.ReadingContext:
		e = f.explainContext()
	case proto.ReadingBoundary:
		e = f.explainBoundary()
	default:
		panic("inventory: the reading " + string(f.Reading) + " has no explanation")
	}
	than := "than on the other GPUs"
	if f.certified {
		than = "than when the cells were tested"
	}
	if f.outdatesAnswers() {
		e.effect = remeasureAdvice
	}
	return fmt.Sprintf("%s %s, probably because %s. %s", e.what, than, e.cause, e.effect)
}

func (f finding) explainUsable(total proto.Bytes) explanation {
	e := explanation{
		what:   fmt.Sprintf("Its usable memory is %s larger", f.Bytes.InMiB()),
		cause:  "ECC is off or its firmware differs",
		effect: "A cap that is set as a fraction of the card lets a job exceed its reserve.",
	}
	if f.Bytes < 0 {
		e = explanation{
			what:  fmt.Sprintf("Its usable memory is %s smaller", abs(f.Bytes).InMiB()),
			cause: "ECC is on or its firmware differs",
			effect: fmt.Sprintf("Jobs that reserve over %s do not fit, and a cap that is set as a fraction of the "+
				"card is too low.", total.RoundDown(proto.MiB).InMiB()),
		}
	}
	largerCard := max(total, total-f.Bytes)
	if float64(abs(f.Bytes)) > maxECCShare*float64(largerCard) {
		e.cause = "it is another size of this model, or only a part of a card"
	}
	return e
}

func (f finding) explainOccupied() explanation {
	return explanation{
		what:   fmt.Sprintf("Before a job starts, %s more are in use", abs(f.Bytes).InMiB()),
		cause:  "of a display or a leftover process (see nvidia-smi)",
		effect: "Jobs have that much less room.",
	}
}

func (f finding) explainContext() explanation {
	e := explanation{what: fmt.Sprintf("Its CUDA context is %s larger", f.Bytes.InMiB()), cause: f.guessCause()}
	switch {
	case f.Bytes < 0:
		e.what = fmt.Sprintf("Its CUDA context is %s smaller", abs(f.Bytes).InMiB())
		e.effect = "Jobs on it are safe."
	case f.inBaseline && !f.outvoted:
		e.effect = "Reserves include that."
	default:
		e.effect = "Jobs on it can exceed their reserve by that much."
	}
	return e
}

func (f finding) explainBoundary() explanation {
	amount := "about " + abs(f.Bytes).InMiB()
	if abs(f.Bytes) <= proto.DefaultStep {
		amount = "at least " + abs(f.Bytes).InMiB()
	}
	if f.Bytes < 0 {
		return explanation{
			what:   "A tested cell needs " + amount + " less",
			cause:  f.guessCause(),
			effect: "Other jobs may need more, so the others' caps are not confirmed on it.",
		}
	}
	return explanation{
		what:   "A tested cell needs " + amount + " more",
		cause:  f.guessCause(),
		effect: "Jobs on it can run out of memory under the others' caps.",
	}
}

// guessCause returns the likely cause of a context or a boundary that differs.
func (f finding) guessCause() string {
	switch {
	case f.certified:
		return "the job, a library or the firmware has changed"
	case f.isOfTorch():
		return fmt.Sprintf("it has another build of torch (%s, not %s)", f.torch, f.normalTorch)
	case f.inBaseline:
		return "it has other firmware, another kernel module, or other CUDA settings"
	}
	return "it has another build of torch or of a library, or other CUDA settings"
}
