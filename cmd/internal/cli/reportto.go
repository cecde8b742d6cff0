package cli

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
)

// FleetForJobs says how other users' jobs reach the fleet that this command asks. They bring their own token.
func (a *App) FleetForJobs() jobreport.Fleet {
	fleet := jobreport.Fleet{Insecure: a.insecure, CAFile: absolutePath(cmp.Or(a.ca, os.Getenv(EnvCA)))}
	for server := range strings.SplitSeq(cmp.Or(a.namedServer(), "http://"+Home), ",") {
		if address, err := url.Parse(strings.TrimRight(strings.TrimSpace(server), "/")); err == nil {
			withoutPassword := url.URL{Scheme: address.Scheme, Host: address.Host, Path: address.Path}
			fleet.Servers = append(fleet.Servers, withoutPassword.String())
		}
	}
	return fleet
}

// FleetForOwnJob is FleetForJobs for a job of this user, which may read the file of --token-file.
func (a *App) FleetForOwnJob() jobreport.Fleet {
	fleet := a.FleetForJobs()
	fleet.TokenFile = absolutePath(a.tokenFile)
	return fleet
}

// absolutePath returns a path that holds when the job changes its folder. Empty stays empty.
func absolutePath(path string) string {
	if absolute, err := filepath.Abs(path); err == nil && path != "" {
		return absolute
	}
	return path
}
