package formulalookup

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/formulas/revision"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
)

// raiseLimits returns a request's parameters with the swept values of its workload's upper limits, and the values that
// it has asked for. A list that names none keeps the formulas of all values.
func raiseLimits(book revision.Book, q Request) (params map[string]string, asked map[string]int) {
	if q.Workload == "" {
		return q.Params, nil
	}
	subject := answer.Subject{
		Workload: q.Workload, Params: q.Params, GPU: q.GPU, ChunkSize: max(0, q.ChunkSize), Env: q.Env,
	}
	question := book.WithOrigin(answer.Question{Subject: subject, Origin: q.Origin})

	asked = book.UpperLimits(question.Origin, q.Workload).Read(q.Params)
	if len(asked) == 0 && !q.isForOneJob() {
		return q.Params, nil
	}
	return book.RaiseLimits(question), asked
}

// doubtLimits returns the reasons why a job's formula may not hold for the smaller upper limits of the request.
func (f *Found) doubtLimits(job jobFormula) (doubts warning.List) {
	if len(f.filter.askedLimits) == 0 {
		return nil
	}
	for _, set := range job.listFits() {
		c := set[0]
		settings := facts.Settings{Env: c.Group.Env, Kind: c.QuotaKind, Torch: c.Group.Torch}
		settings.AskedLimits = f.filter.askedLimits
		known := f.fleet.OpenOwn(f.fleet.TableOf(c.Origin, c.Group), settings)
		doubts = doubts.With(models.ListLimitWarnings(known).Doubts()...)
	}
	return doubts
}
