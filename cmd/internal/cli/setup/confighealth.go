package setup

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// healthWarnings merges the running fleet's findings with what this machine sees. It leaves
// out what a failed check has said already.
func (a *app) healthWarnings(ctx context.Context, fleet *config.Fleet, own []config.Coordinator, queue health.Report, results []preflightResult) (warnings []warning) {
	monitor := &health.Monitor{Limits: fleet.Health}
	monitor.Add(func(context.Context) health.Report { return queue })
	var me *config.Coordinator
	if len(own) > 0 {
		me = &own[0]
	}
	if certificates, err := node.WatchCertificates(fleet, me, nil); err == nil { // else a check has failed
		monitor.Add(certificates.Check("this machine"), certificates.CheckStore(fleet.Traces))
	}
	remote, err := a.askFleet(ctx, fleet)
	if err != nil {
		remote.Notes = []string{"agents, sweeps and backups were not checked: " + err.Error()}
	}
	failed := func(name string) bool {
		return slices.ContainsFunc(results, func(r preflightResult) bool { return r.Name == name && !r.OK })
	}
	for _, f := range health.Merge(remote.Findings, monitor.Report(ctx).Findings) {
		if f.Severity != health.Failing || !failed(f.Part) {
			warnings = append(warnings, warning{f.Part, a.describeFinding(f), f.Kind, f.Severity})
		}
	}
	for _, note := range remote.Notes {
		warnings = append(warnings, warning{Name: "fleet", Detail: note, Severity: "note"})
	}
	return warnings
}

func (a *app) describeFinding(f health.Finding) string {
	if f.Detail == "" || !a.Verbose() {
		return f.String()
	}
	return f.String() + " (" + f.Detail + ")"
}

// askFleet sends the user's token only to the servers that the user has named for it, and not to
// whatever a configuration file lists.
func (a *app) askFleet(ctx context.Context, fleet *config.Fleet) (api.Health, error) {
	if !a.NamesServer() {
		return api.Health{}, errors.New("set OOMFLEET_SERVER and a token, or run fleetctl cluster status")
	}
	client, err := a.Client()
	if err != nil {
		return api.Health{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, api.HealthTimeout)
	defer cancel()
	status, err := client.Status(ctx)
	if errors.As(err, new(*api.Problem)) {
		return api.Health{}, err
	}
	if err != nil {
		return api.Health{}, errors.New("no coordinator answers")
	}
	for _, member := range status.Members {
		if slices.ContainsFunc(fleet.Coordinators, func(c config.Coordinator) bool { return c.API == member.API }) {
			return client.Health(ctx)
		}
	}
	return api.Health{}, fmt.Errorf("coordinator %s, which answered, has not joined the fleet of this configuration", status.ID)
}
