package reach

import (
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// HiddenGrowth is an argument for a sweep that may have shortened a loop whose memory rises. It is zero for none.
type HiddenGrowth struct {
	Argument string
	// IsOfTokens says that the loop writes the tokens of a reply.
	IsOfTokens bool
	// IsCertain says that the loop had just as many steps as the argument says.
	IsCertain bool
	// MayBeChance says that the argument's number is also the length of a loop that does not rise. Another size may
	// then clear it; see OutrunsArguments.
	MayBeChance bool
}

// FindHiddenGrowth judges one recording of a command in two parts.
//
// The fleet never runs the real job, so it cannot see what an argument changes. It compares numbers instead. An
// argument is harmless if it only pads or moves the output, or if its number is the length of a loop that does not
// rise. Any other may have shortened one that does, unless the real job's own arguments give that loop its length.
//
// Take a job with --max-new-tokens 48 that has written 48 tokens for each of 2 batches of prompts. The sweep's
// --limit 2 is the length of the loop over the prompts, and its --no-upload is harmless since the job itself says 48.
//
// To run the real job would be surer, but it may upload or overwrite things. The price is that a job which generates is
// not trusted beside an argument like --quick, until its real command names the number of tokens.
func FindHiddenGrowth(cell proto.Cell, steps *proto.Steps) HiddenGrowth {
	loops := steps.Loops
	if len(loops) == 0 && (steps.Rises || WritesSamples(steps)) { // a coordinator of release 0.15.0 cannot store them
		loops = []proto.Loop{{Rises: true}}
	}
	if len(loops) == 0 || !cell.Workload.HasSweepArguments() {
		return HiddenGrowth{}
	}

	s := newShortening(cell, loops)
	var found HiddenGrowth
	for _, l := range loops {
		if l.Rises && !found.IsCertain {
			if suspect := s.findSuspect(l); suspect.IsCertain || found.Argument == "" {
				found = suspect
			}
		}
	}
	return found
}

// OutrunsArguments reports whether a recording's rising loops have all taken more steps than any argument for the sweep
// would allow them. If such a loop has an argument's number of steps at another size, that is then by chance.
//
// An evaluation of 101 samples takes 4 steps at batch 32, which --max-steps 3 might have given it. But it takes 13 at
// batch 8. A shorter loop would show nothing, since it may have run out of data before it reached the limit.
func OutrunsArguments(cell proto.Cell, steps *proto.Steps) bool {
	rising := lists.Keep(steps.Loops, func(l proto.Loop) bool { return l.Rises && !l.WritesTokens })
	if len(rising) == 0 || !cell.Workload.HasSweepArguments() || FindHiddenGrowth(cell, steps).Argument != "" {
		return false
	}

	for _, argument := range newShortening(cell, steps.Loops).arguments {
		for _, number := range argument.numbers {
			mayLimit := func(l proto.Loop) bool { return number > 0 && (l.Steps <= number+1 || l.Steps%number == 0) }
			if slices.ContainsFunc(rising, mayLimit) {
				return false
			}
		}
	}
	return true
}

// shortening is what a sweep's arguments may have done to a job in one cell.
type shortening struct {
	batch int
	// own are the real job's arguments that hold in a sweep too.
	own       []ownArgument
	arguments []sweepArgument
}

// ownArgument is one of the real job's. Its numbers leave out the batch size.
type ownArgument struct {
	text    string
	numbers []int
}

// sweepArgument is one that does more than to pad or to move the output.
type sweepArgument struct {
	text    string
	numbers []int
	// isOfSteadyLoop says that one of its numbers is the length of a loop that does not rise.
	isOfSteadyLoop bool
	// mayBeMinimum says that it may only keep the job from stopping early, as --min-new-tokens does.
	mayBeMinimum bool
}

var (
	paddingName = lazyregexp.New(`(?i)(^|[^a-z])pad(ded|ding)?([^a-z]|$)`)
	minimumName = lazyregexp.New(`(?i)(^|[^a-z])min([^a-z]|$)`)
	tokensName  = lazyregexp.New(`(?i)token|len|new`)
	stepsName   = lazyregexp.New(`(?i)step|iter`)
)

// leastTellingNumber is the least that a job's arguments are unlikely to have by chance. Many have a smaller one for
// their beams, epochs or workers, and a loop that is cut short for a sweep has few steps too.
const leastTellingNumber = 20

func newShortening(cell proto.Cell, loops []proto.Loop) shortening {
	text, _ := cell.Workload.Command()
	compared := commandline.SplitParts(commandline.Split(text)).Compare()
	s := shortening{batch: max(1, cell.Batch)}

	var ownValues []string
	for _, kept := range compared.Kept {
		values := lists.Keep(kept.Values, func(value string) bool { return value != "{batch}" })
		ownValues = append(ownValues, values...)
		s.own = append(s.own, ownArgument{text: kept.String(), numbers: readNumbers(values, cell)})
	}
	isOwnPlaceholder := func(value string) bool {
		return strings.HasPrefix(value, "{") && slices.Contains(ownValues, value)
	}

	// One loop accounts for only one argument, so that --limit 4 does not also account for --max-new-tokens 4.
	steady := lists.Keep(loops, func(l proto.Loop) bool { return !l.Rises })
	for i, given := range slices.Concat(compared.Added, compared.Changed) {
		if given.UsesScratch() || paddingName().MatchString(given.Name) {
			continue
		}

		argument := sweepArgument{text: given.String(), numbers: readNumbers(given.Values, cell)}
		isAdded := i < len(compared.Added)
		argument.mayBeMinimum = minimumName().MatchString(given.Name) ||
			(isAdded && slices.ContainsFunc(given.Values, isOwnPlaceholder))
		at := slices.IndexFunc(steady, func(l proto.Loop) bool { return s.mayGiveSteadyLength(argument.numbers, l) })
		if at >= 0 && !argument.mayBeMinimum {
			argument.isOfSteadyLoop = true
			steady = slices.Delete(steady, at, at+1)
		}
		s.arguments = append(s.arguments, argument)
	}
	return s
}

// readNumbers returns the whole numbers among some values, as a cell's run gets them.
func readNumbers(values []string, cell proto.Cell) (numbers []int) {
	for _, value := range append(proto.Command{"program"}, values...).For(cell) {
		if number, err := strconv.Atoi(value); err == nil {
			numbers = append(numbers, number)
		}
	}
	return numbers
}

// findSuspect returns the argument that has most likely set the length of a rising loop, if any may have.
func (s shortening) findSuspect(rising proto.Loop) (suspect HiddenGrowth) {
	isNamedByJob := slices.ContainsFunc(s.own, func(own ownArgument) bool { return own.givesLengthOf(rising) })

	// Of two arguments with the loop's length, the one that nothing else accounts for is to blame.
	unexplained := lists.Keep(s.arguments, func(a sweepArgument) bool { return !a.isOfSteadyLoop })
	explained := lists.Keep(s.arguments, func(a sweepArgument) bool { return a.isOfSteadyLoop })
	for _, argument := range slices.Concat(unexplained, explained) {
		hasLength := slices.ContainsFunc(argument.numbers, func(number int) bool {
			return isLengthOf(rising, number) || (!rising.WritesTokens && s.countsInputsOf(rising, number))
		})
		hasOtherUse := argument.isOfSteadyLoop || argument.mayBeMinimum
		if hasLength && !(isNamedByJob && hasOtherUse) {
			suspect = HiddenGrowth{Argument: argument.text, IsOfTokens: rising.WritesTokens, IsCertain: true}
			suspect.MayBeChance = argument.isOfSteadyLoop && !rising.WritesTokens
			return suspect
		}

		// The steps of other loops follow from a number in many ways, so the job may have theirs by chance.
		isRuledOut := isNamedByJob && (rising.WritesTokens || argument.numbers == nil)
		if !argument.isOfSteadyLoop && !isRuledOut && suspect.Argument == "" {
			suspect = HiddenGrowth{Argument: argument.text, IsOfTokens: rising.WritesTokens}
		}
	}
	return suspect
}

// givesLengthOf reports whether the argument has a loop's length, and not just by chance.
func (a ownArgument) givesLengthOf(l proto.Loop) bool {
	name := stepsName()
	if l.WritesTokens {
		name = tokensName()
	}
	return slices.ContainsFunc(a.numbers, func(number int) bool {
		return isLengthOf(l, number) && (number >= leastTellingNumber || name.MatchString(a.text))
	})
}

// isLengthOf reports whether a number gives a loop its length. One more step may read the prompt, or warm up.
func isLengthOf(l proto.Loop, number int) bool {
	isNumber := func(length int) bool { return number > 0 && (length == number || length == number+1) }
	return isNumber(l.Steps) || (l.Steps >= fewestTokens && isNumber(l.WithPrompt))
}

// countsInputsOf reports whether a loop takes so many inputs in batches, with or without a smaller last one.
func (s shortening) countsInputsOf(l proto.Loop, number int) bool {
	return number > 0 && (l.Steps == (number+s.batch-1)/s.batch || (l.Steps > 0 && l.Steps == number/s.batch))
}

// mayGiveSteadyLength also allows for several steps for each one that is counted, as with gradient accumulation.
func (s shortening) mayGiveSteadyLength(numbers []int, l proto.Loop) bool {
	return slices.ContainsFunc(numbers, func(number int) bool {
		return isLengthOf(l, number) || s.countsInputsOf(l, number) || (number > 0 && l.Steps%number == 0)
	})
}
