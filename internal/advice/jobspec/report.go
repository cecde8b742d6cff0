package jobspec

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

// Reporting says where a job reports to.
type Reporting struct {
	Fleet jobreport.Fleet
	// Params are those of the question. The answer's also have a command line, and may have a matrix's secrets.
	Params map[string]string
	// TakesMargin says that the job is started by a command with the flag --margin.
	TakesMargin bool
}

// Variable returns what tells the import hook which job an answer's cap is for, and where to report.
func (to Reporting) Variable(r answer.Recommendation) Pair {
	job := jobreport.Job{Cap: r.Quota, Description: DescribeJob(r)}
	if to.TakesMargin {
		job.Margin = describeMargin(r)
	}
	if !r.IsBuiltIn() {
		job.Fleet = to.Fleet
		job.Question = jobreport.Question{
			Workload: r.Workload, Params: to.Params, Env: r.Env, ChunkSize: r.ChunkSize,
			GPU: r.GPU, Driver: r.Driver, Origin: r.Origin,
			SeqLen: r.SeqLen, Batch: r.Batch, ManyInputs: r.Stream != nil,
		}
	}
	return Pair{jobreport.EnvJob, job.Encode()}
}

// describeMargin returns the part of an answer's margins that --margin replaces, and how far it may grow.
func describeMargin(r answer.Recommendation) *jobreport.Margin {
	kept := sizing.Margins(r.Margins).Total(sizing.Fragmentation, sizing.FailedRun)
	margin := &jobreport.Margin{Now: max(0, r.Margin-kept)}
	if r.CardTotal > 0 {
		margin.Most = new((margin.Now + r.CardTotal - r.Total()).RoundDown(proto.DefaultStep))
	}
	return margin
}
