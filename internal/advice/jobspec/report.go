package jobspec

import (
	"github.com/oomfleet/oomfleet/internal/advice/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// Reporting says where a job reports to.
type Reporting struct {
	Fleet jobreport.Fleet
	// Params are those of the question. The answer's also have a command line, and may have a matrix's secrets.
	Params map[string]string
}

// Variable returns what tells the import hook which job an answer's cap is for, and where to report.
func (to Reporting) Variable(r answer.Recommendation) Pair {
	job := jobreport.Job{Cap: r.Quota, Description: DescribeJob(r)}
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
