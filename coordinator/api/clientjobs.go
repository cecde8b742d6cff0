package api

import (
	"context"
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

// JobList has every workload that the fleet has measured.
type JobList struct {
	Jobs []JobSummary `json:"jobs" doc:"the workloads, by name"`
	Position
}

// JobSummary says what the hosts have of a workload, and how its jobs fare.
type JobSummary struct {
	Workload string       `json:"workload"`
	Origin   proto.Origin `json:"origin"`
	Hosts    []JobHosts   `json:"hosts" doc:"the hosts whose agents watch the job, by what they have"`
	Findings []Finding    `json:"findings" doc:"what is wrong, going by its jobs' reports"`
	// Reports are kept in the leader's memory.
	Reports []jobreport.Point `json:"reports" doc:"the last 200, oldest first; only the leader has any: use consistent"`
}

// JobHosts are the hosts of one GPU model and driver that have the same files of a job.
type JobHosts struct {
	Names   []string          `json:"names" doc:"the hosts"`
	GPU     string            `json:"gpu"`
	Driver  string            `json:"driver"`
	Params  map[string]string `json:"params,omitempty"`
	Version string            `json:"job_version" doc:"empty for a job's first version"`
	Changed string            `json:"changed,omitempty" doc:"the files that have changed, as long as answers warn"`
	Check   string            `json:"last_check,omitempty" doc:"the running or the last spot check, in a sentence"`
}

// Jobs lists the workloads with their jobs' last reports, which only the leader has. With fromLeader it fails with
// CodeNoLeader while there is none.
func (c *Client) Jobs(ctx context.Context, fromLeader bool) (JobList, error) {
	path := protocol.JobsPath
	if fromLeader {
		path += "?consistent=true"
	}
	return ask[JobList](ctx, c, http.MethodGet, path, nil)
}

// JobReport says how a job fared under its cap.
type JobReport = jobreport.Report

// ReportReceipt is the answer to a report.
type ReportReceipt struct {
	Counted bool `json:"counted" doc:"true: a report that is not counted gets an error"`
}

// Report tells the fleet how a job fared. It needs the role job, and does nothing if $OOMFLEET_REPORT is 0.
func (c *Client) Report(ctx context.Context, report JobReport) error {
	if jobreport.IsOff() {
		return nil
	}
	_, err := ask[ReportReceipt](ctx, c, http.MethodPost, protocol.ReportsPath, report)
	return err
}
