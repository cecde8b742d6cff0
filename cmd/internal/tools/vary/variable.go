// Package vary finds the largest batch size or length that fits a GPU. It records
// a job at a few small values, builds a memory model, and searches the model
// instead of running out of memory again and again. It prints nothing.
//
// Start reading at Record, then Study.Answer and Study.Certify.
package vary

import (
	"slices"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
)

// The names of the variables, as in a matrix.
const (
	Batch  = "batch"
	SeqLen = "seq_len"
)

const (
	// MaxValue is the largest value that is recorded or predicted.
	MaxValue = memorymodel.MaxValue
	maxRuns  = 12
)

// Variable is what changes from run to run. Values ascend.
type Variable struct {
	Name   string
	Values []int
}

// Parse reads text like "batch=2,4,6" and checks that the command uses the variable.
func Parse(text string, command []string) (Variable, error) {
	name, list, ok := strings.Cut(text, "=")
	v := Variable{Name: name}
	if !ok || name != Batch && name != SeqLen {
		return v, exitcode.Usagef("--vary takes batch or seq_len with a list of values, like batch=2,4,6; got %.80q", text)
	}
	for word := range strings.SplitSeq(list, ",") {
		n, err := strconv.Atoi(strings.TrimSpace(word))
		if err != nil || n < 1 || n > MaxValue {
			return v, exitcode.Usagef("--vary: %.40q must be an integer from 1 to %d", word, MaxValue)
		}
		v.Values = append(v.Values, n)
	}
	slices.Sort(v.Values)
	if v.Values = slices.Compact(v.Values); len(v.Values) < 2 || len(v.Values) > maxRuns {
		return v, exitcode.Usagef("--vary needs 2 to %d different values; three small ones are best", maxRuns)
	}
	for _, other := range []string{name, Batch, SeqLen} {
		switch used := strings.Contains(strings.Join(command, " "), "{"+other+"}"); {
		case other == name && !used:
			return v, exitcode.Usagef("the command does not contain {%s}: write it where the value belongs", name)
		case other != name && used:
			return v, exitcode.Usagef("only %s is varied: replace {%s} in the command with a number", name, other)
		}
	}
	return v, nil
}

// Fill returns the command with the value in place of the variable.
func (v Variable) Fill(command []string, value int) []string {
	return lists.Map(command, func(word string) string { return strings.ReplaceAll(word, "{"+v.Name+"}", strconv.Itoa(value)) })
}

// Noun is the variable's name in a sentence.
func (v Variable) Noun() string {
	if v.Name == SeqLen {
		return "length"
	}
	return Batch
}

func (v Variable) sizeAt(value int) memorymodel.Size {
	if v.Name == SeqLen {
		return memorymodel.Size{SeqLen: value, Batch: 1}
	}
	return memorymodel.Size{SeqLen: memorymodel.NoLength, Batch: value}
}
