package api

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

const jobsPath = "/v1/jobs"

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

func (j *jobStatuses) register(h huma.API) {
	operation := huma.Operation{OperationID: "jobs", Method: http.MethodGet, Path: jobsPath,
		Summary: "The versions of each workload on the hosts, and its jobs' last reports"}
	huma.Register(h, operation, func(ctx context.Context, _ *struct{}) (*body[JobList], error) {
		return &body[JobList]{j.summarize(ctx)}, nil
	})
}

func (j *jobStatuses) summarize(ctx context.Context) JobList {
	view, at := j.look()
	statuses := j.list(ctx)
	hosts := map[jobreport.Workload][]JobHosts{}
	for _, s := range statuses {
		workload := jobreport.Workload{Name: s.Workload.Name, Origin: s.Origin}
		hosts[workload] = append(hosts[workload], describeHosts(s))
	}
	inquiries := map[jobreport.Workload][]jobstatus.Inquiry{}
	for _, i := range j.listInquiries(ctx, view) {
		workload := jobreport.Workload{Name: i.Cell.Workload.Name, Origin: i.Origin}
		inquiries[workload] = append(inquiries[workload], i)
	}
	list := JobList{Jobs: []JobSummary{}, Position: at}
	origins := j.index().Open(view).ListWorkloads()
	for _, name := range slices.Sorted(maps.Keys(origins)) {
		for _, origin := range slices.Sorted(slices.Values(origins[name])) {
			workload := jobreport.Workload{Name: name, Origin: origin}
			list.Jobs = append(list.Jobs, JobSummary{
				Workload: name,
				Origin:   origin,
				Hosts:    append([]JobHosts{}, hosts[workload]...),
				Findings: append([]Finding{}, jobstatus.ReportInquiries(inquiries[workload])...),
				Reports:  append([]jobreport.Point{}, j.recentReports.Of(workload)...),
			})
		}
	}
	return list
}

func describeHosts(s jobstatus.Status) JobHosts {
	names := slices.Compact(slices.SortedFunc(slices.Values(s.Hosts()), lists.CompareNatural))
	params := s.Workload.WithJobVersion("").Params
	return JobHosts{Names: names, GPU: s.Stack.GPU, Driver: s.Stack.Driver, Params: params,
		Version: s.Workload.JobVersion(), Changed: s.Changed, Check: jobstatus.DescribeCheck(s)}
}

// Jobs lists the workloads with their jobs' last reports, which only the leader has. With fromLeader it fails with
// CodeNoLeader while there is none.
func (c *Client) Jobs(ctx context.Context, fromLeader bool) (JobList, error) {
	path := jobsPath
	if fromLeader {
		path += "?consistent=true"
	}
	return ask[JobList](ctx, c, http.MethodGet, path, nil)
}
