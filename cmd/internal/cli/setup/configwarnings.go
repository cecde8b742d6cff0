package setup

import (
	"fmt"
	"net"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/cmd/internal/node"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
)

// warning is a line of `config check` about something that works now, but may stop the fleet later.
type warning struct {
	Name   string `json:"name"`
	Detail string `json:"detail"`
	// Kind and Severity are those of a finding. A remark on what was not checked has the severity "note".
	Kind     health.Kind `json:"kind,omitempty"`
	Severity string      `json:"severity,omitempty"`
}

// singlePointsOfFailure lists those that the configuration shows. NATS is asked for its own.
func singlePointsOfFailure(fleet *config.Fleet) (found []warning) {
	add := func(name, format string, args ...any) {
		found = append(found, warning{Name: name, Detail: fmt.Sprintf(format, args...)})
	}
	coordinators := lists.Map(fleet.Coordinators, func(c config.Coordinator) string { return hostOf("//" + c.Raft) })
	servers := lists.Map(strings.Split(fleet.Queue.URL, ","), hostOf)
	if host := essentialHost(coordinators); len(coordinators) < 3 {
		add("coordinators", "the fleet stops while a coordinator is down: run three, on three machines")
	} else if host != "" {
		add("coordinators", "the fleet stops while %s is down: give each coordinator its own machine", host)
	}
	if host := essentialHost(servers); len(servers) > 1 && host != "" {
		add("queue", "sweeps wait while %s is down: run three NATS servers on three machines, and list them in queue.url", host)
	}
	if host := hostOf(fleet.Traces.URL); fleet.Traces.Dir != "" {
		add("traces", "sweeps wait while the file system of %s is down, unless it is replicated", fleet.Traces.Dir)
	} else if host == "localhost" || slices.Contains(coordinators, host) || slices.Contains(servers, host) {
		add("traces", "the trace store is on %s, and sweeps wait while it is down: use a replicated S3 service", host)
	}
	return found
}

// hostOf returns the host of a URL. All loopback addresses are localhost.
func hostOf(address string) string {
	host := node.HostOf(strings.TrimSpace(address))
	if net.ParseIP(host).IsLoopback() {
		return "localhost"
	}
	return host
}

// essentialHost returns a host without which the others are no majority; empty if there is none.
func essentialHost(hosts []string) string {
	count := map[string]int{}
	for _, host := range hosts {
		count[host]++
		if 2*count[host] >= len(hosts) {
			return host
		}
	}
	return ""
}
