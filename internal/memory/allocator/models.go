package allocator

import "github.com/oomfleet/oomfleet/internal/memory/allocator/internal/family"

// Recording is the trace of one input size, recorded without a limit.
type Recording = family.Recording

// Family is a job's memory model: it gives a Program for input sizes that nobody recorded. It is immutable and safe for
// concurrent use.
type Family = family.Family

// BuildFamily finds an exact model. It fails rather than leave out a recording or guess a size.
func BuildFamily(recordings []Recording) (*Family, error) { return family.BuildFamily(recordings) }

// FitFamily is BuildFamily, but estimates a model where no exact one exists. stop may be nil.
func FitFamily(recordings []Recording, stop func() bool) (*Family, []Holdout, error) {
	return family.FitFamily(recordings, stop)
}

// FitFamilyWithTies is FitFamily for recordings that follow these tie rules.
func FitFamilyWithTies(recordings []Recording, rules TieRules, stop func() bool) (*Family, []Holdout, error) {
	return family.FitFamilyWithTies(recordings, rules, stop)
}

// ErrSequencesDiffer is returned when the recordings do not run the same operations.
var ErrSequencesDiffer = family.ErrSequencesDiffer

// ErrTooFewTraces is returned when the recordings do not determine every size. Its text says what to record.
var ErrTooFewTraces = family.ErrTooFewTraces

// ErrNotPolynomial is returned when a size follows no formula in the length and batch size.
var ErrNotPolynomial = family.ErrNotPolynomial

// ErrOutOfDomain is returned for an input size of which the recordings say nothing.
var ErrOutOfDomain = family.ErrOutOfDomain

// Domain is the range of input sizes for which one part of a family holds.
type Domain = family.Domain

// Tested says how a model was checked against recordings.
type Tested = family.Tested

// A model has either predicted a recording that was left out, or needed every recording.
const (
	LeftOneOut = family.LeftOneOut
	Untested   = family.Untested
)

// Holdout is a test of a family: one recording was left out and predicted from the others.
type Holdout = family.Holdout

// Foresight says how well a model has predicted each of its recordings from the others.
type Foresight = family.Foresight

// Guesses says what the recordings of a job leave open at one input size.
type Guesses = family.Guesses

// Leaps describes the workspaces that a family leaves out, because they leap from one size to the next.
type Leaps = family.Leaps

// RemoveLeaps returns some recordings without such workspaces, for a job that can do without them.
func RemoveLeaps(recordings []Recording) ([]Recording, Leaps) { return family.RemoveLeaps(recordings) }

// GenerateFamily returns a family whose programs come from a generator. It cannot be stored.
func GenerateFamily(g Generator) *Family { return family.GenerateFamily(g) }

// Generator describes a run of any size of a job whose loops are known.
type Generator = family.Generator

// Outline is a Generator's description of one run.
type Outline = family.Outline

// OpWriter takes the operations of an Outline.
type OpWriter = family.OpWriter

// PassCache keeps the operations that runs of different lengths share. The zero value is ready.
type PassCache = family.PassCache

// Series replays a process that loads its model once and then works through several inputs.
type Series = family.Series

// SeriesInput is one forward pass of a Series.
type SeriesInput = family.SeriesInput

// SeriesOptions say how a Series is replayed.
type SeriesOptions = family.SeriesOptions

// SeriesResult is the result of replaying a Series.
type SeriesResult = family.SeriesResult

// ErrNoSeries is returned by a Series of a job in which no size grows with the length.
var ErrNoSeries = family.ErrNoSeries

// Scalable is a run that says how each of its blocks shrinks with the input.
type Scalable = family.Scalable

// ScalableBlock is one allocation of a Scalable.
type ScalableBlock = family.ScalableBlock

// ErrNoScaling is returned for a model that knows no other size to compare a run with.
var ErrNoScaling = family.ErrNoScaling
