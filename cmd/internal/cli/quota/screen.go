package quota

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/esmfold"
	"github.com/oomfleet/oomfleet/internal/answers/jobspec"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

// screen writes an answer: the result, whether it can be trusted, the amounts, what they assume, and the next step.
type screen struct {
	rows
	q       *request
	r       api.Recommendation
	tooLong string
	// loop says what a loop over the answer's batches needs.
	loop loopAdvice
	// variants is the answer on the same model of card with another size or ECC setting, if it differs.
	variants string
	// hidesSavings says that --explain would show ways to save memory.
	hidesSavings bool
	// isEstimate says that a program would not get this answer.
	isEstimate bool
}

func (a *app) newScreen(q *request, r api.Recommendation) *screen {
	return &screen{rows: rows{a.Out}, q: q, r: r, isEstimate: trust.CheckQuotas(a.Policy(q.Values()), r) != nil}
}

func (s *screen) writeRecommendation() error {
	s.writeField("job", jobspec.DescribeJob(s.r))
	s.writeField("fits", describeFit(s.r))
	if s.tooLong != "" {
		s.writeField("too long", s.tooLong)
	}
	s.writeTrust()
	s.writeAmounts()
	switch {
	case !s.r.OverCard() && s.q.explain:
		s.writeRemedies("to save", describeSaving)
	case !s.r.OverCard():
		s.hidesSavings = len(s.r.Advice.Remedies) > 0
	case s.tooLong == "" || s.r.Advice.HasFittingRemedy():
		s.writeRemedies("remedy", answer.Alternative.Describe)
	}
	return s.finish()
}

// writeTrust writes whether the answer can be trusted, and each of its reasons. more are the command's own warnings.
func (s *screen) writeTrust(more ...string) {
	r := s.r
	// The result says so if the job is too large for its card.
	said := cli.Trust{Reasons: r.WarningList().Without(warning.OverCard, warning.JobReported), Explain: s.q.explain}
	said.AddOrigin(r.Origin, r.Driver)
	label, verdict := said.Verdict()
	s.writeField(strings.ToLower(label), verdict)
	s.writeFields("warning", lists.AddNew(said.Warnings(), append(more, s.listOwnWarnings()...)...))
	notes := append(said.AfterVerdict().Notes(), r.ReportNotes("--margin")...)
	for _, d := range r.Drivers {
		notes = lists.AddNew(notes, d.KeptBy)
	}
	s.writeFields("note", notes)
	fmt.Fprintln(s.w)
}

// listOwnWarnings returns what is doubtful about the flags, of which the fleet knows nothing. Some may be empty.
func (s *screen) listOwnWarnings() []string {
	warnings := []string{cmp.Or(s.variants, s.q.WarnOfMemory(s.r))}
	isTested := s.r.Basis == answer.BasisBoundary && !s.r.IsBuiltIn()
	if allocator.IsNewerTorch(s.q.Torch) && !isTested {
		warnings = append(warnings, fmt.Sprintf("not tested on torch %s, which is newer than the releases that this "+
			"build knows: test the cap with fleetctl measure --certify", s.q.Torch))
	}
	if allocator.TorchBefore(s.q.Torch, 1, 12) {
		warnings = append(warnings, "fleetctl run needs torch 1.12 or later")
	}
	return warnings
}

// writeAmounts writes the numbers that a job is given.
func (s *screen) writeAmounts() {
	r := s.r
	useOfReserve := "Ask your scheduler for this much GPU memory."
	useOfCap := "Limit PyTorch to this much, or the job may use more than you reserved."
	if s.isEstimate {
		useOfReserve = "An estimate for the whole process. It may be too low."
		useOfCap = "An estimate for PyTorch's part of that."
	}
	switch {
	case r.Reserve > 0 && r.IsLowerBound():
		s.writeField("reserve", r.DescribeNeed()+"; --gpu with a card that holds this gives the full amount")
	case r.Reserve > 0:
		s.writeAmount("reserve", cli.MiB(r.Reserve), useOfReserve)
	case r.AllocatorCap == 0:
		s.writeRow("quota", fmt.Sprintf("%s (%s)", cli.MiB(r.Quota), r.QuotaKind))
	}
	if r.AllocatorCap > 0 && !r.IsLowerBound() {
		s.writeAmount("cap", cli.MiB(r.AllocatorCap), useOfCap)
	}
	if s.q.explain || s.q.Margin != "" {
		s.writeBoundary()
	}
	if s.q.Margin != "" && !s.q.explain {
		s.writeField("margin", r.DescribeMargins())
	}
	fmt.Fprintln(s.w)
}

func (s *screen) writeBoundary() {
	r := s.r
	limitsProcess := r.QuotaKind != proto.QuotaAllocator
	amount := cli.MiB(r.Boundary)
	if limitsProcess && r.Outside > 0 {
		amount = cli.MiB(max(0, r.Boundary-r.Outside).RoundDown(r.Step))
	}
	isModelTooHigh := r.UpperBound && r.Basis == answer.BasisProgram && !r.IsBuiltIn()
	switch {
	case r.Basis == answer.BasisCoefficients || r.Basis == answer.BasisNeighbour:
		s.writeAmount("estimate", amount, "This may be far from the boundary.")
	case isModelTooHigh || (r.UpperBound && r.HasReason(warning.AtMost)):
		s.writeAmount("at most", amount, "The boundary is this much or less.")
	case limitsProcess && r.Outside == 0:
		s.writeAmount("minimum", amount, "For the whole process, with the CUDA context. It has no margin.")
	case r.WarningList().SaysJobVaries():
		s.writeAmount("boundary", amount, "It has no margin. The job varies, so some runs may need more.")
	default:
		s.writeAmount("boundary", amount, "The smallest cap from which the job always fits. It has no margin.")
	}
}

func describeFit(r api.Recommendation) string {
	need := r.Boundary
	if r.QuotaKind == proto.QuotaAllocator {
		need += r.Outside
	}
	isMeasuredHere := r.Basis == answer.BasisBoundary && !r.IsBorrowed()
	switch card, _ := cards.Lookup(r.CardName); {
	case r.OverCard() && card.Usable == r.CardTotal && card.MayHold(r.Total()):
		return "not known: it needs more than the cautious estimate for " + r.DescribeCard()
	case r.OverCard() && isMeasuredHere && need <= r.CardTotal:
		return "NO: its boundary fits " + r.DescribeCard() + ", but its safety margin does not"
	case r.OverCard():
		return "NO: it is too large for " + r.DescribeCard()
	case r.Reserve == 0:
		return "unknown: the memory outside PyTorch was not measured"
	case r.CardTotal > 0 && (r.CardName != "" || !r.IsBuiltIn()):
		return describeYes(r) + ": " + r.DescribeCard() + "; assumes an empty GPU"
	case r.IsBorrowed() && r.CardTotal == 0:
		return "unknown: give --card-memory for " + cli.OneLine(r.DescribeBorrower())
	}
	return r.DescribeFittingCards() + "; name yours with --gpu, as other cards need a larger margin"
}

func describeYes(r api.Recommendation) string {
	if r.HasReason(warning.BeyondSweep) {
		return "yes, if the prediction holds"
	}
	return "yes"
}

// describeSaving makes clear that a remedy's amount is the new reserve, not what it saves.
func describeSaving(remedy answer.Alternative) string { return "reserve only " + remedy.Describe() }

// writeRemedies writes a row for each remedy. Flags and code are never wrapped.
func (s *screen) writeRemedies(label string, describe func(answer.Alternative) string) {
	for _, remedy := range s.r.Advice.Remedies {
		line, flags := describe(remedy), "("+remedy.Flags+")"
		if remedy.Python != "" {
			flags += ":"
		}
		for _, part := range []string{flags, remedy.Python} {
			if len(line)+len(part) >= lineWidth {
				s.writeRow(label, line)
				label = ""
				line = " "
			}
			line += " " + part
		}
		if strings.TrimSpace(line) != "" {
			s.writeRow(label, strings.TrimRight(line, " "))
		}
		label = ""
		s.writeHowToTest(remedy)
	}
}

func (s *screen) writeAssumptions() {
	r, inputs := s.r, "one input per process (for many: quota recommend --lengths FILE, or --seq-len FROM..TO)"
	if r.Batch > 1 && r.Workload != workloads.ESMFold2 { // whose batch is the samples of one input
		inputs = fmt.Sprintf("one batch per process (for many: quota recommend --lengths FILE --batch %d)", r.Batch)
	}
	if r.Stream != nil {
		inputs = r.Stream.Assumption()
		if r.Stream.LoopStyle == (answer.LoopStyle{}) && r.Workload == "esmfold" {
			inputs += "; for esm-fold's batches add --max-tokens-per-batch 1024"
		}
	}
	if r.IsCommand() && r.Stream == nil {
		inputs = "the command does what it did in the sweep, with the same model, settings and kind of data"
	}
	s.writeField("assumes", inputs)
	if l := r.Advice.Loading; l != nil {
		s.writeField("", l.Description+":")
		s.writeRow("", "  "+l.Python)
	}
	if settings, _ := allocator.SettingsFromEnv(proto.Cell{Env: r.Env}.AllocatorEnv()); settings.Expandable && r.IsBuiltIn() && s.q.Torch == "" {
		s.writeRow("", "torch 2.1 or later, for expandable segments")
	}
	if s.loop.text != "" {
		s.writeField("in a loop", s.loop.text)
		s.writeRow("", "  "+s.loop.code)
	}
	s.writeOtherLoadings()
}

// writeOtherLoadings says what the job needs if it loads its model in another way. Without --explain, it only says that
// this can be more.
func (s *screen) writeOtherLoadings() {
	others := lists.Keep(s.r.Advice.OtherLoadings, func(other answer.Alternative) bool {
		isSame := func(remedy answer.Alternative) bool { return remedy.Flags == other.Flags }
		return !slices.ContainsFunc(s.r.Advice.Remedies, isSame)
	})
	if s.q.explain {
		for _, other := range others {
			s.writeField("otherwise", esmfold.DescribeOtherLoading(other))
			s.writeRow("", "  ("+other.Flags+")")
			s.writeHowToTest(other)
		}
		return
	}
	mayNeedMore := func(other answer.Alternative) bool {
		isAboutAnotherSize := other.Value > 0 || other.Reserve == 0
		return isAboutAnotherSize || other.Reserve > s.r.Reserve
	}
	if slices.ContainsFunc(others, mayNeedMore) {
		s.writeRow("", "(other ways to load the model can need several GiB more)")
	}
}

// describeSource says where the numbers were measured.
func describeSource(r api.Recommendation) string {
	text := fmt.Sprintf("%s on %s, driver %s", r.Origin, cli.NameOr(r.GPU), cli.NameOr(r.DriverSummary()))
	if r.IsBuiltIn() {
		text = "built-in, " + text
	}
	if r.IsBorrowed() {
		text += "; an estimate for " + cli.OneLine(r.DescribeBorrower())
	}
	return text
}

// suggestLargerCard is for a job that no remedy fits on its card.
func (s *screen) suggestLargerCard() string {
	if len(s.r.Advice.Remedies) == 0 {
		return "the job fits " + s.r.DescribeFittingCards()
	}
	changed := api.Recommendation{Needs: s.r.Advice.Remedies[0].Needs, Reasons: s.r.Reasons}
	return "with the remedy, the job fits " + changed.DescribeFittingCards()
}

// mayFitShorter is false if the model's weights alone are too large for the card.
func (s *screen) mayFitShorter() bool {
	model, err := workloads.Open(s.r.Workload, nil) // the defaults load the least
	return err != nil || !s.r.IsBuiltIn() || model.Weights()+model.Outside() < s.r.CardTotal
}

// listUncoveredSettings names this shell's allocator settings and swept variables that differ from the answer's.
func listUncoveredSettings(r api.Recommendation) []string {
	names := append([]string{allocator.EnvConf, allocator.EnvConfNew}, r.SweptVariables...)
	return slices.DeleteFunc(names, func(name string) bool {
		value := os.Getenv(name)
		return value == "" || value == r.Env[name]
	})
}

// writeRunCommand writes the command that starts the job. The job would inherit this shell's
// variables, so the command unsets those that the cap was not computed for.
func (s *screen) writeRunCommand(command string) {
	var unset string
	for _, name := range listUncoveredSettings(s.r) {
		s.writeField("note", "the cap is not for this shell's "+name+"; to keep that setting, pass it with --env")
		unset += "-u " + name + " "
	}
	s.writeRow("run", jobspec.PrepareRun(s.r)+cli.Prefixed("env ", unset)+command)
	if remark := jobspec.RemarkOnRun(s.r); remark != "" {
		s.writeField("", remark)
	}
}

// finish writes the rows that every answer ends with, and returns the exit code of an estimate.
func (s *screen) finish() error {
	basis := jobspec.DescribeBasis(s.r)
	if s.r.UpperBound {
		basis += "; the job may need much less"
	}
	s.writeField("basis", basis)
	s.writeField("source", describeSource(s.r))
	s.writeAssumptions()
	s.writeNextStep()
	s.writeMeasuring()
	switch {
	case s.q.explain:
		writeExplanation(s.w, s.r)
	case s.hidesSavings:
		fmt.Fprintln(s.w, "\nAdd --explain for ways to save memory, the boundary and the margins.")
	default:
		fmt.Fprintln(s.w, "\nAdd --explain for the boundary and the margins.")
	}
	if s.isEstimate {
		return exitcode.Silent(exitcode.Partial)
	}
	return nil
}

func (s *screen) writeNextStep() {
	switch command := jobspec.RunCommand(s.r); {
	case s.isEstimate && s.findMeasureCommand() != "": // writeMeasuring has the next step
	case command != "" && s.isEstimate:
		s.writeField("next", "get a trusted answer as the warning says, or add --allow-untrusted to use this estimate")
	case command != "":
		s.writeRunCommand(command)
	case s.r.OverCard() && s.r.Advice.HasFittingRemedy():
		remedy := s.r.Advice.Remedies[0]
		ask := s.q.commandFor(s.q.command.CommandPath(), remedy.Flags)
		s.writeRow("next", "for the remedy's cap, run")
		s.writeRow("", "  "+cmp.Or(s.findTestCommand(remedy), ask))
		if plan := s.q.suggestPlan(); plan != "" {
			s.writeRow("", "or, "+plan)
		}
	case s.r.OverCard() && s.q.suggestPlan() != "":
		s.writeRow("next", s.q.suggestPlan())
	case s.r.OverCard() && s.mayFitShorter():
		s.writeField("next", s.suggestLargerCard()+"; quota max-seq-len says whether a shorter input fits this card")
	case s.r.OverCard():
		s.writeField("next", s.suggestLargerCard()+"; on this card, not even the model's weights fit")
	}
}
