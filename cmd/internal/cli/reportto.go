package cli

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// FleetForJobs says how other users' jobs reach the fleet that this command asks. They bring their own token. It has no
// address unless one was named: the default leads to the job's own machine, where anybody may be listening.
func (a *App) FleetForJobs() jobreport.Fleet { return a.describeFleet(a.namedServer()) }

// FleetForOwnJob is FleetForJobs for a job of this user on this machine, which may read the file of --token-file.
func (a *App) FleetForOwnJob() jobreport.Fleet {
	fleet := a.describeFleet(cmp.Or(a.namedServer(), "http://"+Home))
	fleet.TokenFile = absolutePath(a.tokenFile)
	return fleet
}

func (a *App) describeFleet(servers string) jobreport.Fleet {
	fleet := jobreport.Fleet{Insecure: a.insecure, CAFile: absolutePath(cmp.Or(a.ca, os.Getenv(EnvCA)))}
	for server := range strings.SplitSeq(servers, ",") {
		address, err := url.Parse(strings.TrimRight(strings.TrimSpace(server), "/"))
		if err == nil && address.Host != "" {
			withoutPassword := url.URL{Scheme: address.Scheme, Host: address.Host, Path: address.Path}
			fleet.Servers = append(fleet.Servers, withoutPassword.String())
		}
	}
	if slices.ContainsFunc(fleet.Servers, jobreport.IsLoopback) {
		host, _ := os.Hostname()
		fleet.LoopbackHost = cmp.Or(host, "unknown")
	}
	return fleet
}

// absolutePath returns a path that holds when the job changes its folder. Empty stays empty.
func absolutePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		return absolute
	}
	return path
}
