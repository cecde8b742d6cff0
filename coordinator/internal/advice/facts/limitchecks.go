package facts

import (
	"cmp"
	"maps"
	"regexp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/reach"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// LimitCheck is what runs have shown of one of a job's upper limits.
type LimitCheck struct {
	Name  string
	Value int
	// IsTested says that a run with a smaller value could be compared with the job.
	IsTested bool
	// Larger is such a run that needed more, or nil.
	Larger *proto.Cell
	// Loss is the most that such a run lost more to fragmentation, as a share of what exceeds the job's weights.
	Loss float64
	// Stopped is a recording that wrote fewer tokens than the value, or nil.
	Stopped *EarlyStop
}

// Holds reports whether the job's answers are known to hold for smaller values.
func (c LimitCheck) Holds() bool { return c.IsTested && c.Larger == nil }

// EarlyStop is the size at which a job wrote the fewest tokens. Tokens is 0 if they were too few to be counted.
type EarlyStop struct {
	Size
	Tokens int
}

// LimitChecks returns one for each of the job's upper limits, sorted by name.
func (k *Knowledge) LimitChecks() []LimitCheck { return k.limitChecks() }

func (k *Knowledge) findLimitChecks() (checks []LimitCheck) {
	values := k.UpperLimits()
	if len(values) == 0 || k.reader.Index == nil {
		return nil
	}

	limits := k.reader.UpperLimits(k.Origin, k.Group.Workload.Name)
	smaller := k.listSmallerTables(limits)
	for _, name := range slices.Sorted(maps.Keys(values)) {
		tables := lists.Keep(smaller, func(t *Table) bool {
			return slices.Contains(limits.ListSmaller(t.Group.Workload, k.Group.Workload), name)
		})
		check := LimitCheck{Name: name, Value: values[name], Stopped: k.findEarlyStop(name, values)}
		unchanged := k.compareWithSmaller(&check, tables)

		// A job that stops at its first token does not look like one that generates.
		if unchanged != nil && check.Stopped == nil && k.isNamedForTokens(name) && !k.generates() {
			check.Stopped = &EarlyStop{Size: unchanged.Size}
		}
		checks = append(checks, check)
	}
	return checks
}

// listSmallerTables returns those of the same job on the same GPUs with smaller upper limits, the largest first. Of
// each variant, it takes the versions that the agents have.
func (k *Knowledge) listSmallerTables(limits variant.Limits) (tables []*Table) {
	own := k.Group
	all := lists.Keep(k.reader.Tables(k.Origin, own.Workload.Name), func(t *Table) bool {
		isOnPool := t.Group.GPU == own.GPU && t.Group.Driver == own.Driver
		hasSettings := t.Group.ChunkSize == own.ChunkSize && maps.Equal(t.Group.Env, own.Env)
		hasCommand := t.Group.Workload.Params[proto.ParamCommand] == own.Workload.Params[proto.ParamCommand]
		return isOnPool && hasSettings && hasCommand && len(limits.ListSmaller(t.Group.Workload, own.Workload)) > 0
	})
	slices.SortFunc(all, func(a, b *Table) int {
		return cmp.Or(
			b.Group.Workload.CompareVariants(a.Group.Workload),
			cmp.Compare(k.reader.LastAsked(b), k.reader.LastAsked(a)),
			cmp.Compare(a.Group.Workload.JobVersion(), b.Group.Workload.JobVersion()),
		)
	})

	for _, versions := range lists.Group(all, func(t *Table) string { return variant.Key(t.Group.Workload) }) {
		gpus := k.reader.ListInstalled(k.Origin, own.GPU, []string{own.Driver}, versions[0].Group.Workload)
		installed := lists.Keep(versions, func(t *Table) bool {
			return slices.ContainsFunc(gpus, func(gpu Installed) bool { return gpu.Version.Equal(t.Group.Workload) })
		})
		if len(installed) == 0 {
			installed = versions[:1]
		}
		tables = append(tables, installed...)
	}
	return tables
}

// compareWithSmaller sets IsTested and Larger from the runs of some tables. It returns one of their cells that has
// allocated exactly what the job did, or nil.
func (k *Knowledge) compareWithSmaller(check *LimitCheck, tables []*Table) (unchanged *Fact) {
	for _, t := range tables {
		for other := range t.Cells.Select(Filter{Domain: Everywhere(), Test: (*Traits).hasFinishedRun}) {
			k.compareRun(check, other)

			isSame := func(own *Fact) bool { return own.readAllocations() == other.readAllocations() }
			if other.Traits.hasAllocations && slices.ContainsFunc(k.ListTwins(other), isSame) {
				unchanged = cmp.Or(unchanged, other)
			}
		}
	}
	return unchanged
}

// roundingShare is by how much of what exceeds the weights two peaks of equal tensors may differ, because the allocator
// counts the rest of each block that it does not split.
const roundingShare = 0.05

// compareRun holds a cell with a smaller upper limit against the job at its size. It needs more if its tensors take
// more, or if it loses more to fragmentation than steps of different sizes usually do.
func (k *Knowledge) compareRun(check *LimitCheck, other *Fact) {
	isCompared := false
	compare := func(amount, own proto.Bytes, allowed float64) (share float64) {
		if amount == 0 || own == 0 {
			return 0
		}
		isCompared = true
		check.IsTested = true

		rest := float64(max(1, own-k.Summary.Weights()))
		share = float64(amount-own-k.Noise()-Tolerance) / rest
		if share > allowed {
			check.Larger = cmp.Or(check.Larger, other.Cell)
			return 0
		}
		return share
	}

	for _, own := range k.ListTwins(other) {
		if isSameTorch := own.Torch == "" || own.Torch == other.Torch; isSameTorch {
			compare(other.readAllocations().peak, own.readAllocations().peak, roundingShare)
			check.Loss = max(check.Loss, compare(other.Boundary(), own.Boundary(), sizing.UsualLossShare))
		}
	}
	if !isCompared && !other.IsWholeProcess() && !other.IsBound() {
		check.Loss = max(check.Loss, compare(other.Boundary(), k.findFittedCap(other), sizing.UsualLossShare))
	}
}

// LossAtSmallerLimits returns the largest LimitCheck.Loss. The job's margin for steps of different sizes covers it.
func (k *Knowledge) LossAtSmallerLimits() (share float64) {
	for _, check := range k.LimitChecks() {
		share = max(share, check.Loss)
	}
	return share
}

// findFittedCap returns what the job's stored formulas give for the size and the variables of another job's cell, or 0.
func (k *Knowledge) findFittedCap(other *Fact) (limit proto.Bytes) {
	for _, fit := range k.fits[other.env] {
		for _, piece := range fit.Set.Target(proto.TargetCap) {
			if piece.Domain.Contains(other.SeqLen, other.Batch) {
				limit = max(limit, piece.Bytes(other.SeqLen, other.Batch))
			}
		}
	}
	return limit
}

// findEarlyStop returns the cell in which a job that generates has written the fewest tokens, if that shows that it has
// not reached one of its upper limits. values has all of those.
func (k *Knowledge) findEarlyStop(name string, values map[string]int) (fewest *EarlyStop) {
	if !k.generates() {
		return nil
	}
	limit := reach.Limit{Value: values[name], IsOfTokens: k.isNamedForTokens(name)}
	limit.Others = slices.Collect(maps.Values(values))

	for f := range k.Cells.Select(Filter{Domain: Everywhere(), Test: k.hasOwnSteps}) {
		cell := reach.Cell{SeqLen: f.SeqLen, Batch: f.Batch, Recordings: f.listSteps()}
		tokens, stopsEarly := limit.FindEarlyStop(cell)
		if stopsEarly && (fewest == nil || tokens < fewest.Tokens) {
			fewest = &EarlyStop{Size: f.Size, Tokens: tokens}
		}
	}
	return fewest
}

func (k *Knowledge) hasOwnSteps(t *Traits) bool { return t.hasSteps && k.MatchesTorch(t) }

// generates reports whether any of the job's recordings has written tokens one by one.
func (k *Knowledge) generates() bool {
	for f := range k.Cells.Select(Filter{Domain: Everywhere(), Test: k.hasOwnSteps}) {
		for _, steps := range f.listSteps() {
			if slices.ContainsFunc(steps.Kinds, reach.Generates) {
				return true
			}
		}
	}
	return false
}

// isNamedForTokens reports whether a parameter's name, or the option that gets it in the job's command, speaks of the
// tokens that are written, as new_tokens and --max-tokens {n} do.
func (k *Knowledge) isNamedForTokens(name string) bool {
	command, _ := k.Group.Workload.Command()
	option := regexp.MustCompile(`[\w.-]*['"]?[ =]['"]?\{` + regexp.QuoteMeta(name) + `\}`).FindString(command)
	words := name + " " + option
	return tokenWord.MatchString(words) && !inputWord.MatchString(words)
}

var (
	tokenWord = regexp.MustCompile(`(?i)tok`)
	inputWord = regexp.MustCompile(`(?i)prompt|input|source|context|batch`)
)
