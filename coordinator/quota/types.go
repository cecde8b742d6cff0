package quota

import (
	"github.com/oomfleet/oomfleet/fit"
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// The questions and answers. Package internal/advice/answer documents their fields and methods.
type (
	Advice         = answer.Advice
	Alternative    = answer.Alternative
	Amounts        = answer.Amounts
	Asked          = answer.Asked
	Basis          = answer.Basis
	Code           = answer.Code
	Driver         = parts.Driver
	DriverQuota    = answer.DriverQuota
	Evidence       = answer.Evidence
	Grounds        = answer.Grounds
	Job            = answer.Job
	Largest        = answer.Largest
	Lengths        = answer.Lengths
	Loading        = answer.Loading
	Loop           = answer.Loop
	LoopStyle      = answer.LoopStyle
	Margin         = answer.Margin
	Needs          = answer.Needs
	Order          = answer.Order
	Question       = answer.Question
	Recommendation = answer.Recommendation
	Recorded       = answer.Recorded
	Refusal        = answer.Refusal
	Replicas       = answer.Replicas
	Rule           = answer.Rule
	SideBySide     = answer.SideBySide
	Stamp          = answer.Stamp
	Stream         = answer.Stream
	Subject        = answer.Subject
	TermPair       = answer.TermPair
	Timing         = answer.Timing
	Translation    = answer.Translation
	Verdict        = answer.Verdict
)

// The values of Basis, Code, Order and Verdict, and the defaults and limits of a question.
const (
	BasisBoundary     = answer.BasisBoundary
	BasisPrediction   = answer.BasisPrediction
	BasisRecording    = answer.BasisRecording
	BasisProgram      = answer.BasisProgram
	BasisTranslated   = answer.BasisTranslated
	BasisNeighbour    = answer.BasisNeighbour
	BasisCoefficients = answer.BasisCoefficients
	BasisStream       = answer.BasisStream
	BadQuestion       = answer.BadQuestion
	UnknownDriver     = answer.UnknownDriver
	Ambiguous         = answer.Ambiguous
	OutsideDomain     = answer.OutsideDomain
	NotCovered        = answer.NotCovered
	NothingFits       = answer.NothingFits
	AnyOrder          = answer.AnyOrder
	LongestFirst      = answer.LongestFirst
	ShortestFirst     = answer.ShortestFirst
	Passes            = answer.Passes
	Fails             = answer.Fails
	NotAssured        = answer.NotAssured
	AllDrivers        = answer.AllDrivers
	DefaultRisk       = answer.DefaultRisk
	MaxKeptResults    = answer.MaxKeptResults
	MostDriverReserve = answer.MostDriverReserve
)

// LengthsOf sorts lengths and drops repeats. The error is a *Refusal.
func LengthsOf(all []int) (Lengths, error) { return answer.LengthsOf(all) }

// ParseLengths reads lengths and ranges between commas, like 64,100..384. The error is a *Refusal.
func ParseLengths(text string) (Lengths, error) { return answer.ParseLengths(text) }

// ParseCounts is ParseLengths, and also reads how often each length occurs, like 120x3,256x1.
func ParseCounts(text string) (Lengths, map[int]int, error) { return answer.ParseCounts(text) }

// BeforeTorch210 reports whether a version of torch is known and older than 2.10.
func BeforeTorch210(version string) bool { return answer.BeforeTorch210(version) }

// CheckSettings refuses allocator settings that are newer than the job's version of torch.
func CheckSettings(vars map[string]string, torch string) error {
	return answer.CheckSettings(vars, torch)
}

// ForRecorded returns the cap and reserve of a run that was recorded without a fleet.
func ForRecorded(r Recorded) Recommendation { return answer.ForRecorded(r) }

// BorrowedMargin returns the margin for a process of this size that was measured on another GPU model.
func BorrowedMargin(process proto.Bytes) proto.Bytes { return sizing.BorrowedMargin(process) }

// ModelOf decodes stored coefficients into a curve that can be evaluated. An error's text continues
// a sentence that starts with "the coefficients".
func ModelOf(c proto.Coefficients) (fit.Model, error) { return facts.CurveOf(c) }
