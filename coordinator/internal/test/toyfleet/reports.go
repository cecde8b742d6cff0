package toyfleet

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// ReportAt returns what a job says that ran under today's cap.
func (r *Rig) ReportAt(length int, outcome jobreport.Outcome) jobreport.Report {
	a := r.QuotaOf(length)
	question := jobreport.Question{Workload: a.Workload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		SeqLen: length, Batch: 1}
	return jobreport.Report{Question: question, Cap: a.Quota, Peak: a.Boundary / 2, Outcome: outcome, Host: "node-7"}
}

// Send has the leader take reports, and look at them as at its next audit.
func (r *Rig) Send(reports ...jobreport.Report) {
	for _, report := range reports {
		r.Leader.TakeJobReport(report, "team-a")
	}
	r.Must(r.Term.StoreJobReports(r.T.Context()))
}

// ReportOutOfMemory sends what a job does that has hit the fleet's cap.
func (r *Rig) ReportOutOfMemory(size facts.Size) {
	r.T.Helper()
	a, err := r.ToyAnswers().Quota(answer.AllDrivers, size)
	r.Must(err)
	question := jobreport.Question{Workload: Workload, GPU: a.GPU, Driver: a.Driver, Origin: a.Origin,
		SeqLen: size.SeqLen, Batch: size.Batch}
	report := jobreport.Report{Question: question, Cap: a.AllocatorCap, Outcome: jobreport.OutOfMemory}
	r.Leader.TakeJobReport(report, "team")
}
