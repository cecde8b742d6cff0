package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// conclude turns a GPU's findings into its verdict.
func (m *Verdict) conclude() {
	check := m.gpu.Check
	if m.Running = check.IsRunning(); m.Running || m.gpu.IsCurrent(check) {
		m.Runs = len(check.Runs)
	}
	if m.readings != nil {
		m.Checked = m.readings.Ended
	}
	m.dropUnconfirmed()
	m.noteGrowth()
	m.keepStrongest()
	m.Verdict, m.Incomplete = proto.GPUUnknown, m.gpu.IsCurrent(check) && check.Problem != ""
	// A check that was cut short, and not ended by its own runs, says nothing against an earlier one.
	keepsEarlier := false
	if m.Incomplete && m.readings != nil && m.readings.Problem == "" {
		next, _ := NextRun(m.gpu)
		keepsEarlier = next != nil
	}
	switch {
	case len(m.findings) > 0:
		var sentences []string
		for _, f := range m.findings {
			m.Differences = append(m.Differences, f.GPUDifference)
			sentences = append(sentences, f.explain(m.gpu.Card.Total))
		}
		m.Verdict, m.Why = proto.GPUDiffers, strings.Join(sentences, " ")
		m.SetAside = slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted })
		m.Why += m.explainNotSetAside()
		keepsEarlier = m.Incomplete && m.gpu.Previous != nil
	case m.Running:
		m.Why = "Its check is running."
	case check == nil:
		m.Why = "It has not been checked."
	case !m.gpu.IsCurrent(check):
		m.Why = "It has not been checked since its driver, torch, memory or context changed."
	case m.Incomplete && !keepsEarlier:
		m.Why = "Its check could not be completed: " + check.Problem + "."
	case m.readings == nil:
		m.Why = "It has not been checked since its cells were measured again with other results."
	case m.peers == 0:
		m.Verdict, m.Why = proto.GPUGood, "Nothing shows that it needs more than the fleet says. No other GPU of this model, driver and torch has run its cells."
	default:
		m.Verdict, m.Why = proto.GPUGood, fmt.Sprintf("Its usable memory, context and boundaries are normal among the %d GPUs compared.", m.peers+1)
	}
	if keepsEarlier {
		m.Why += " A newer check could not be completed: " + check.Problem + "."
	}
	if m.Incomplete && waitsForAgent(check) {
		m.Why += " It is tried again as soon as the agent takes work."
	}
}

// explainNotSetAside returns a sentence that says why a GPU which differs from the others goes on running cells, or "".
func (m *Verdict) explainNotSetAside() string {
	at := slices.IndexFunc(m.findings, func(f finding) bool { return !f.certified })
	switch {
	case m.SetAside || at < 0:
		return ""
	case m.findings[at].carried:
		return fmt.Sprintf(" That was under driver %s and torch %s, and no normal GPU has its new ones yet.", m.gpu.From.Driver, m.gpu.From.Torch)
	case m.findings[at].inBaseline && m.findings[at].Bytes < 0:
		return " Its results are raised to the context of the others."
	}
	return " No majority with an online GPU contradicts it, so it is not set aside. Check more GPUs, and forget those that are gone."
}

// maxECCShare is the most of a card that ECC takes. It is a sixteenth on recent cards with GDDR memory, and an eighth on old ones.
const maxECCShare = 0.13

// RemeasureCommand measures every sweep again whose results are out of date.
const RemeasureCommand = "fleetctl matrix submit --remeasure"

// remeasureAdvice follows a difference from the run that certified a cell.
const remeasureAdvice = "The fleet's answers are out of date: run " + RemeasureCommand + " to measure again."

// explain says by how much a GPU differs, the likely cause, and what that means for jobs.
func (f finding) explain(total proto.Bytes) string {
	size, more := max(f.Bytes, -f.Bytes), f.Bytes > 0
	amount, than := size.InMiB(), "than on the other GPUs"
	if f.certified {
		than = "than when the cells were certified"
	}
	var what, effect string
	cause := "it has another build of torch or of a library, or other CUDA settings"
	if f.inBaseline {
		cause = "it has other firmware, another kernel module, or other CUDA settings"
	}
	if f.isOfTorch() {
		cause = fmt.Sprintf("it has another build of torch (%s, not %s)", f.torch, f.normalTorch)
	}
	switch f.Reading {
	case proto.ReadingUsable:
		what, cause = fmt.Sprintf("Its usable memory is %s %s", amount, choose(more, "larger", "smaller")), choose(more, "ECC is off", "ECC is on")+" or its firmware differs"
		if float64(size) > maxECCShare*float64(max(total, total-f.Bytes)) {
			cause = "it is another size of this model, or only a part of a card"
		}
		effect = choose(more, "A cap that is set as a fraction of the card lets a job exceed its reserve.",
			fmt.Sprintf("Jobs that reserve over %s do not fit, and a cap that is set as a fraction of the card is too low.", total.RoundDown(proto.MiB).InMiB()))
	case proto.ReadingOccupied:
		what, cause = fmt.Sprintf("Before a job starts, %s more are in use", amount), "of a display or a leftover process (see nvidia-smi)"
		effect = "Jobs have that much less room."
	case proto.ReadingContext:
		what = fmt.Sprintf("Its CUDA context is %s %s", amount, choose(more, "larger", "smaller"))
		effect = choose(more, "Jobs on it can exceed their reserve by that much.", "Jobs on it are safe.")
		if more && f.inBaseline && !f.outvoted {
			effect = "Reserves include that."
		}
	case proto.ReadingBoundary:
		what = fmt.Sprintf("A certified cell needs %s %s %s", choose(size > proto.DefaultStep, "about", "at least"), amount, choose(more, "more", "less"))
		effect = choose(more, "Jobs on it can run out of memory under the others' caps.", "Other jobs may need more, so the others' caps are not confirmed on it.")
	default:
		panic("inventory: the reading " + string(f.Reading) + " has no explanation")
	}
	if f.certified && f.Reading != proto.ReadingOccupied {
		effect = remeasureAdvice
	}
	if f.certified && (f.Reading == proto.ReadingContext || f.Reading == proto.ReadingBoundary) {
		cause = "the job, a library or the firmware has changed"
	}
	return fmt.Sprintf("%s %s, probably because %s. %s", what, than, cause, effect)
}

func choose[T any](first bool, a, b T) T {
	if first {
		return a
	}
	return b
}

// isOfTorch reports whether another version of torch explains the finding, as when a command has its own Python.
func (f finding) isOfTorch() bool {
	return f.torch != f.normalTorch && f.torch != "" && f.normalTorch != ""
}
