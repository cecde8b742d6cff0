package quota

import (
	"cmp"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/advice/cards"
	"github.com/oomfleet/oomfleet/internal/advice/jobspec"
	"github.com/oomfleet/oomfleet/internal/advice/workloads"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// screen writes an answer in about twelve lines: the result, its assumptions, the next step.
type screen struct {
	*cli.Table
	w       io.Writer
	q       *request
	r       api.Recommendation
	tooLong string
	// loopCap says what a loop over the answer's batches needs.
	loopCap string
	// variants is the answer on the same model of card with another size or ECC setting, if it differs.
	variants string
}

func newScreen(w io.Writer, q *request, r api.Recommendation) *screen {
	if card, _ := q.Card(); card.Usable > 0 && r.CardName == "" { // an older coordinator
		r.CardName, r.CardTotal = "your card", card.Usable
	}
	return &screen{Table: cli.NewTable(w), w: w, q: q, r: r}
}

func (s *screen) writeRecommendation() {
	job := jobspec.DescribeJob(s.r)
	if s.r.ForwardSeconds > 0 && !s.r.OverCard() {
		job += fmt.Sprintf("; about %.1f s on %s", s.r.ForwardSeconds, s.r.TimedOn)
		job += cli.Prefixed(" with recycles=", s.r.Params["recycles"])
	}
	if s.r.OverCard() {
		s.Field("fits", describeFit(s.r))
	}
	s.Field("job", job)
	s.addAmounts()
	if !s.r.OverCard() {
		s.Field("fits", describeFit(s.r))
	}
	if s.tooLong != "" {
		s.Field("too long", s.tooLong)
	}
	switch {
	case !s.r.OverCard():
		s.addRemedies("to save", describeSaving)
	case s.tooLong == "" || s.r.Advice.HasFittingRemedy():
		s.addRemedies("remedy", quota.Alternative.Describe)
	}
	s.finish()
}

// addAmounts adds the numbers that a job is given. An older coordinator names only the quota.
func (s *screen) addAmounts() {
	r := s.r
	switch {
	case r.Reserve > 0 && r.IsLowerBound():
		s.Row("reserve", r.DescribeNeed()+" of GPU memory; --gpu with a card that holds this gives the full amount")
	case r.Reserve > 0 && r.AllocatorCap > 0:
		s.Row("reserve", cli.MiB(r.Reserve)+" of GPU memory for the whole process; holds only while the cap is set")
	case r.Reserve > 0:
		s.Row("reserve", cli.MiB(r.Reserve)+" of GPU memory for the whole process")
	case r.AllocatorCap == 0:
		s.Row("quota", fmt.Sprintf("%s (%s)", cli.MiB(r.Quota), r.QuotaKind))
	}
	switch {
	case r.AllocatorCap == 0 || r.IsLowerBound():
	case r.UpperBound:
		s.Row("cap", cli.MiB(r.AllocatorCap)+" for PyTorch's allocator: an upper bound")
	default:
		s.Row("cap", cli.MiB(r.AllocatorCap)+" for PyTorch's allocator, margin included")
	}
	label := "boundary"
	least := r.Boundary
	what := "the minimum for PyTorch"
	if r.QuotaKind != proto.QuotaAllocator && r.Outside > 0 {
		least = max(0, least-r.Outside).RoundDown(r.Step)
	} else if r.QuotaKind != proto.QuotaAllocator {
		label, what = "minimum", "for the whole process, with the CUDA context"
	}
	isModelTooHigh := r.UpperBound && r.Basis == quota.BasisProgram && !r.IsBuiltIn()
	if isModelTooHigh || r.AtMost {
		label = "at most"
		what = "an upper bound of the boundary"
	}
	if r.Basis == quota.BasisCoefficients || r.Basis == quota.BasisNeighbour {
		label, what = "estimate", "which may be far from the boundary"
	}
	s.Field(label, fmt.Sprintf("%s, %s; %s", cli.MiB(least), what, jobspec.DescribeBasis(r)))
	if s.q.Margin != "" && !s.q.explain {
		s.Field("margin", r.MarginWhy)
	}
}

func describeFit(r api.Recommendation) string {
	need := r.Boundary
	if r.QuotaKind == proto.QuotaAllocator {
		need += r.Outside
	}
	switch card, _ := cards.Lookup(r.CardName); {
	case r.OverCard() && card.Usable == r.CardTotal && card.MayHold(r.Total()):
		return "not known: it needs more than the cautious estimate for " + r.DescribeCard()
	case r.OverCard() && r.Basis == quota.BasisBoundary && r.BorrowedFor == "" && need <= r.CardTotal:
		return "NO: its boundary fits " + r.DescribeCard() + ", but its safety margin does not"
	case r.OverCard():
		return "NO: it is too large for " + r.DescribeCard()
	case r.Reserve == 0:
		return "unknown: the memory outside PyTorch was not measured"
	case r.CardTotal > 0 && (r.CardName != "" || !r.IsBuiltIn()):
		return describeYes(r) + ": " + r.DescribeCard() + "; assumes an empty GPU"
	case r.BorrowedFor != "" && r.CardTotal == 0:
		return "unknown: give --card-memory for " + cli.OneLine(r.BorrowedFor)
	}
	return r.DescribeFittingCards() + "; name yours with --gpu, as other cards need a larger margin"
}

func describeYes(r api.Recommendation) string {
	if r.BeyondSweep != nil {
		return "yes, if the prediction holds"
	}
	return "yes"
}

// lineWidth is the room beside a label.
const lineWidth = 108

// describeSaving makes clear that a remedy's amount is the new reserve, not what it saves.
func describeSaving(remedy quota.Alternative) string { return "reserve only " + remedy.Describe() }

// addRemedies adds a row for each remedy. Flags and code are never wrapped.
func (s *screen) addRemedies(label string, describe func(quota.Alternative) string) {
	for _, remedy := range s.r.Advice.Remedies {
		line, flags := describe(remedy), "("+remedy.Flags+")"
		if remedy.Python != "" {
			flags += ":"
		}
		for _, part := range []string{flags, remedy.Python} {
			if len(line)+len(part) >= lineWidth {
				s.Row(label, line)
				label, line = " ", " "
			}
			line += " " + part
		}
		if strings.TrimSpace(line) != "" {
			s.Row(label, strings.TrimRight(line, " "))
		}
		label = " "
	}
}

func (s *screen) addAssumptions() {
	r, inputs := s.r, "one input per process (for many: quota recommend --lengths FILE, or --seq-len FROM..TO)"
	if r.Batch > 1 && r.Workload != workloads.ESMFold2 { // whose batch is the samples of one input
		inputs = fmt.Sprintf("one batch per process (for many: quota recommend --lengths FILE --batch %d)", r.Batch)
	}
	if r.Stream != nil {
		if inputs = r.Stream.Assumption(); r.Stream.LoopStyle == (quota.LoopStyle{}) && r.Workload == "esmfold" {
			inputs += "; for esm-fold's batches add --max-tokens-per-batch 1024"
		}
	}
	if r.IsCommand() && r.Stream == nil {
		inputs = "the command does what it did in the sweep, with the same model, settings and kind of data"
	}
	s.Field("assumes", inputs)
	if l := r.Advice.Loading; l != nil {
		s.Row(" ", l.Description+": "+l.Python)
	}
	if settings, _ := allocator.SettingsFromEnv(proto.Cell{Env: r.Env}.AllocatorEnv()); settings.Expandable && r.IsBuiltIn() && s.q.Torch == "" {
		s.Row(" ", "torch 2.1 or later, for expandable segments")
	}
	if s.loopCap != "" {
		s.Row("in a loop", s.loopCap)
	}
	label := "otherwise"
	for _, other := range r.Advice.OtherLoadings {
		if !slices.ContainsFunc(r.Advice.Remedies, func(remedy quota.Alternative) bool { return remedy.Flags == other.Flags }) {
			s.Field(label, fmt.Sprintf("%s (%s)", other.Describe(), other.Flags))
			label = " "
		}
	}
	if warning := cmp.Or(s.variants, s.q.WarnOfMemory(r)); warning != "" {
		s.Field("warning", warning)
	}
	if allocator.IsNewerTorch(s.q.Torch) && (r.Basis != quota.BasisBoundary || r.IsBuiltIn()) {
		s.Field("warning", fmt.Sprintf("not verified on torch %s, which is newer than the releases that this build knows: check the cap with fleetctl measure --certify", s.q.Torch))
	}
}

// describeSource says where the numbers were measured.
func describeSource(r api.Recommendation) string {
	text := fmt.Sprintf("%s on %s, driver %s", r.Origin, cli.NameOr(r.GPU), cli.NameOr(r.DriverSummary()))
	if r.IsBuiltIn() {
		text = "built-in, " + text
	}
	return text + cli.Prefixed("; an estimate for ", cli.OneLine(r.BorrowedFor))
}

// suggestLargerCard is for a job that no remedy fits on its card.
func (s *screen) suggestLargerCard() string {
	if len(s.r.Advice.Remedies) == 0 {
		return "the job fits " + s.r.DescribeFittingCards()
	}
	changed := api.Recommendation{Needs: s.r.Advice.Remedies[0].Needs}
	changed.BorrowedFor = s.r.BorrowedFor
	return "with the remedy, the job fits " + changed.DescribeFittingCards()
}

// mayFitShorter is false if the model's weights alone are too large for the card.
func (s *screen) mayFitShorter() bool {
	model, err := workloads.Open(s.r.Workload, nil) // the defaults load the least
	return err != nil || !s.r.IsBuiltIn() || model.Weights()+model.Outside() < s.r.CardTotal
}

// listUncoveredSettings names this shell's allocator variables that differ from the answer's.
func listUncoveredSettings(r api.Recommendation) []string {
	return slices.DeleteFunc([]string{allocator.EnvConf, allocator.EnvConfNew}, func(name string) bool {
		value := os.Getenv(name)
		return value == "" || value == r.Env[name]
	})
}

// addRunCommand adds the command that starts the job. The job would inherit this shell's
// allocator settings, so the command unsets those that the cap was not computed for.
func (s *screen) addRunCommand(command string) {
	var unset string
	for _, name := range listUncoveredSettings(s.r) {
		s.Field("note", "the cap is not for this shell's "+name+"; to keep that setting, pass it with --env")
		unset += "-u " + name + " "
	}
	if allocator.TorchBefore(s.q.Torch, 1, 12) {
		s.Field("warning", "fleetctl run needs torch 1.12 or later")
	}
	s.Row("run", cli.Prefixed("env ", unset)+command)
}

// finish adds the rows that every answer ends with, and writes the screen.
func (s *screen) finish() {
	s.addAssumptions()
	source := describeSource(s.r)
	if !s.q.explain {
		source += " (details: --explain)"
	}
	s.Field("source", source)
	s.Fields("warning", lists.Map(s.r.Warnings(), cli.OneLine))
	for _, d := range s.r.Drivers {
		if d.KeptBy != "" {
			s.Field("note", cli.OneLine(d.KeptBy))
		}
	}
	if !s.q.explain { // that lists all notes
		s.Fields("note", lists.Map(s.r.HostNotes(), cli.OneLine))
	}
	switch command := jobspec.RunCommand(s.r); {
	case command != "":
		s.addRunCommand(command)
	case s.r.OverCard() && s.r.Advice.HasFittingRemedy():
		s.Row("next", "for the remedy's cap: "+s.q.commandFor(s.q.command.CommandPath(), s.r.Advice.Remedies[0].Flags))
		if plan := s.q.suggestPlan(); plan != "" {
			s.Row(" ", "or, "+plan)
		}
	case s.r.OverCard() && s.q.suggestPlan() != "":
		s.Row("next", s.q.suggestPlan())
	case s.r.OverCard() && s.mayFitShorter():
		s.Field("next", s.suggestLargerCard()+"; quota max-seq-len says whether a shorter input fits this card")
	case s.r.OverCard():
		s.Field("next", s.suggestLargerCard()+"; on this card, not even the model's weights fit")
	}
	s.Flush()
	if s.q.explain {
		writeExplanation(s.w, s.r)
	}
}
