package apiserver

import (
	"context"
	"maps"
	"net/http"
	"slices"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobstatus"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

func (j *jobStatuses) register(h huma.API) {
	operation := huma.Operation{OperationID: "jobs", Method: http.MethodGet, Path: protocol.JobsPath,
		Summary: "The versions of each workload on the hosts, and its jobs' last reports"}
	huma.Register(h, operation, func(ctx context.Context, _ *struct{}) (*body[api.JobList], error) {
		return &body[api.JobList]{j.summarize(ctx)}, nil
	})
}

func (j *jobStatuses) summarize(ctx context.Context) api.JobList {
	view, at := j.look()
	statuses := j.list(ctx)
	hosts := map[jobreport.Workload][]api.JobHosts{}
	for _, s := range statuses {
		workload := jobreport.Workload{Name: s.Workload.Name, Origin: s.Origin}
		hosts[workload] = append(hosts[workload], describeHosts(s))
	}
	inquiries := map[jobreport.Workload][]jobstatus.Inquiry{}
	for _, i := range j.listInquiries(ctx, view) {
		workload := jobreport.Workload{Name: i.Cell.Workload.Name, Origin: i.Origin}
		inquiries[workload] = append(inquiries[workload], i)
	}
	list := api.JobList{Jobs: []api.JobSummary{}, Position: at}
	origins := j.index().Open(view).ListWorkloads()
	for _, name := range slices.Sorted(maps.Keys(origins)) {
		for _, origin := range slices.Sorted(slices.Values(origins[name])) {
			workload := jobreport.Workload{Name: name, Origin: origin}
			list.Jobs = append(list.Jobs, api.JobSummary{
				Workload: name,
				Origin:   origin,
				Hosts:    append([]api.JobHosts{}, hosts[workload]...),
				Findings: append([]api.Finding{}, jobstatus.ReportInquiries(inquiries[workload])...),
				Reports:  append([]jobreport.Point{}, j.recentReports.Of(workload)...),
			})
		}
	}
	return list
}

func describeHosts(s jobstatus.Status) api.JobHosts {
	names := slices.Compact(slices.SortedFunc(slices.Values(s.Hosts()), lists.CompareNatural))
	params := s.Workload.WithJobVersion("").Params
	return api.JobHosts{Names: names, GPU: s.Stack.GPU, Driver: s.Stack.Driver, Params: params,
		Version: s.Workload.JobVersion(), Changed: s.Changed, Check: jobstatus.DescribeCheck(s)}
}
