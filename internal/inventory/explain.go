package inventory

import (
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// conclude turns a GPU's findings into its verdict.
func (m *Verdict) conclude() {
	check := finishedCheck(m.gpu)
	if m.Running = m.gpu.Check.IsRunning(); m.Running {
		m.Runs = len(m.gpu.Check.Runs)
	} else if check != nil {
		m.Runs, m.Checked = len(check.Runs), check.Ended
	}
	m.Verdict = proto.GPUUnknown
	switch {
	case len(m.findings) > 0:
		var sentences []string
		for _, f := range m.findings {
			m.Differences = append(m.Differences, f.GPUDifference)
			sentences = append(sentences, f.explain(m.gpu.Card.Total))
		}
		m.Verdict, m.Why = proto.GPUDiffers, strings.Join(sentences, " ")
		m.SetAside = slices.ContainsFunc(m.findings, func(f finding) bool { return f.outvoted })
	case m.Running:
		m.Why = "Its check is running."
	case m.gpu.Check == nil:
		m.Why = "It has not been checked."
	case check == nil:
		m.Why = "It has not been checked since its driver, torch or memory changed."
	case check.Problem != "":
		m.Why = "Its check could not be completed: " + check.Problem + "."
	case m.peers == 0:
		m.Verdict, m.Why = proto.GPUGood, "It needs no more than the certified cells did. No other GPU of this model and driver has run them."
	default:
		m.Verdict, m.Why = proto.GPUGood, fmt.Sprintf("Its usable memory, context and boundaries are normal among the %d GPUs compared.", m.peers+1)
	}
}

// maxECCShare is the most of a card that ECC takes. It is a sixteenth on recent cards with GDDR memory, and an eighth on old ones.
const maxECCShare = 0.13

// explain says by how much a GPU differs, the likely cause, and what that means for jobs.
func (f finding) explain(total proto.Bytes) string {
	amount, more := max(f.Bytes, -f.Bytes).InMiB(), f.Bytes > 0
	switch f.Reading {
	case proto.ReadingUsable:
		return explainUsable(f.Bytes, total)
	case proto.ReadingOccupied:
		return fmt.Sprintf("Before a job starts, %s more are in use than on the other GPUs, probably by a display or a leftover process "+
			"(see nvidia-smi). Jobs have that much less room.", amount)
	case proto.ReadingContext:
		if more {
			return fmt.Sprintf("Its CUDA context is %s larger%s Jobs on it exceed their reserve by up to that much.", amount, f.cause())
		}
		return fmt.Sprintf("Its CUDA context is %s smaller%s Jobs on it are safe.", amount, f.cause())
	case proto.ReadingBoundary:
		if max(f.Bytes, -f.Bytes) > proto.DefaultStep {
			amount = "about " + amount
		} else {
			amount = "at least " + amount
		}
		if more {
			return fmt.Sprintf("A certified cell needs %s more%s Jobs on it can run out of memory under their cap.", amount, f.cause())
		}
		return fmt.Sprintf("A certified cell needs %s less%s Other jobs may need more, so their caps are not confirmed on it.", amount, f.cause())
	}
	panic("inventory: the reading " + string(f.Reading) + " has no explanation")
}

func explainUsable(difference, total proto.Bytes) string {
	size := max(difference, -difference)
	cause := "it is another size of this model, or only a part of a card"
	if float64(size) <= maxECCShare*float64(max(total, total-difference)) {
		cause = map[bool]string{true: "ECC is on here and off there", false: "ECC is off here and on there"}[difference < 0]
	}
	if difference < 0 {
		return fmt.Sprintf("It has %s less usable memory than the other GPUs, probably because %s. Jobs that reserve over %s do not fit, "+
			"and a cap that is set as a fraction of the card is too low.", size.InMiB(), cause, total.InMiB())
	}
	return fmt.Sprintf("It has %s more usable memory than the other GPUs, probably because %s. "+
		"A cap that is set as a fraction of the card lets a job exceed its reserve.", size.InMiB(), cause)
}

// cause ends a sentence about a context or a boundary with what it was compared to, and the likely cause.
func (f finding) cause() string {
	switch {
	case f.certified:
		return " than when the cell was certified, so the fleet's answers are out of date: measure again with fleetctl matrix submit --remeasure."
	case f.isOfTorch():
		return fmt.Sprintf(" than on the other GPUs, probably because it has another build of torch (%s, not %s).", f.torch, f.normalTorch)
	}
	return " than on the other GPUs, probably because it has another build of torch or of a library, or other CUDA settings."
}

// isOfTorch reports whether another version of torch explains the finding.
func (f finding) isOfTorch() bool {
	return f.torch != f.normalTorch && f.torch != "" && f.normalTorch != ""
}
