package measuring

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/parts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

// A question need not name all of a job's parameters. Its cell takes the others from the results that it would get, so
// that the same question finds the cell afterwards.

// findSweptJob returns the results that a question gets, or else those that it would get with the nearest values that
// were swept. It returns nil if the workload has none, and refuses a question that may mean several jobs.
func findSweptJob(f *parts.Fleet, q answer.Question) (*facts.Table, error) {
	tables := f.Tables(q.Origin, q.Workload)
	if len(tables) == 0 {
		return nil, nil
	}

	match, err := f.Match(q)
	if answer.IsRefusal(err, answer.NotCovered, answer.UnknownDriver) {
		match, err = f.Match(adaptTo(q, findNearest(f, q, tables)))
	}
	return match.Main, err
}

// findNearest returns the table that has most of a question's parameters. Among equals it prefers the question's GPU,
// and then the one that was swept first.
func findNearest(f *parts.Fleet, q answer.Question, tables []*facts.Table) *facts.Table {
	countDifferences := func(t *facts.Table) (count int) {
		for name, value := range q.Params {
			if t.Group.Workload.Params[name] != value {
				count += 2
			}
		}
		if q.GPU != "" && !parts.NamesGPU(q.GPU, t.Group.GPU) {
			count++
		}
		return count
	}
	return slices.MinFunc(tables, func(a, b *facts.Table) int {
		return cmp.Or(countDifferences(a)-countDifferences(b), cmp.Compare(f.FirstAsked(a), f.FirstAsked(b)))
	})
}

// adaptTo returns a question with a table's values in place of its own. What it does not name stays open.
func adaptTo(q answer.Question, t *facts.Table) answer.Question {
	params := map[string]string{}
	for name := range q.Params {
		params[name] = t.Group.Workload.Params[name]
	}
	q.Params = params

	if q.GPU != "" {
		q.GPU = t.Group.GPU
	}
	q.Driver = t.Group.Driver
	q.ChunkSize = t.Group.ChunkSize
	q.Env = t.Group.Env
	return q
}

// completeParams adds the swept job's parameters to those of a question, in which an empty value means "not set". swept
// may be nil. command is the agents' text, or "" for another kind of workload.
func completeParams(asked map[string]string, swept *facts.Table, command string) map[string]string {
	params := map[string]string{}
	if swept != nil {
		maps.Copy(params, swept.Group.Workload.WithoutVersion().Params)
	}
	if command != "" { // it may have lost some since the sweep
		names := proto.Placeholders(command)
		maps.DeleteFunc(params, func(name, _ string) bool { return !slices.Contains(names, name) })
	}

	maps.Copy(params, asked)
	maps.DeleteFunc(params, func(_, value string) bool { return value == "" })
	return params
}

// checkPlaceholders refuses a size that a command would not be told, unless it is the swept one. The run would be that
// of the swept size under another name. A matrix is refused for the same reason if it has several values there.
func checkPlaceholders(cell proto.Cell, swept *facts.Table) error {
	text, isCommand := cell.Workload.Command()
	if !isCommand || swept == nil || swept.Summary.Count == 0 {
		return nil
	}

	sizes := swept.Summary.Domain
	chunks := proto.Range{swept.Group.ChunkSize, swept.Group.ChunkSize}
	for _, axis := range []struct {
		name  string
		value int
		swept proto.Range
	}{
		{"seq_len", cell.SeqLen, sizes.SeqLen},
		{"batch", cell.Batch, sizes.Batch},
		{"chunk_size", cell.ChunkSize, chunks},
	} {
		isSwept := slices.Contains(axis.swept[:], axis.value)
		if !isSwept && !slices.Contains(proto.Placeholders(text), axis.name) {
			return fmt.Errorf("the command %s has no {%s}, so it would not be told %d: ask for %d, "+
				"or add that to the command", cell.Workload.Name, axis.name, axis.value, axis.swept[1])
		}
	}
	return nil
}
