package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"maps"
	"net"
	"net/url"
	"os"
	"slices"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/storage/raftnode"
)

// newMembersCheck reports a cluster that is smaller than its configuration, and a clock that differs from the others.
func newMembersCheck(node *raftnode.Node, file string, atStart *config.Fleet) health.Check {
	return func(context.Context) health.Report {
		if node.WasRemoved() { // its list of members is out of date
			return health.Report{}
		}
		members := lists.Map(node.Servers(), func(s raftnode.Server) string { return s.ID })
		missing := health.MissingMembers(listConfigured(file, atStart), members)
		return health.Report{Findings: append(missing, health.OwnClock(node.ID(), node.ClockOffsets())...)}
	}
}

// listConfigured returns the coordinators that a configuration file names now, since replacing one needs no restart.
// It returns none if the file has become unreadable.
func listConfigured(file string, atStart *config.Fleet) []string {
	fleet := atStart
	info, err := os.Stat(file)
	if err == nil && info.Mode().IsRegular() { // a pipe can be read only once
		fleet, err = config.Read(file)
	}
	if err != nil {
		return nil
	}
	return lists.Map(fleet.Coordinators, func(c config.Coordinator) string { return c.ID })
}

// newTokensCheck reports members that accept different tokens. It asks over the raft port, which needs no token.
func newTokensCheck(node *raftnode.Node) health.Check {
	return func(ctx context.Context) health.Report {
		return health.Report{Findings: health.DifferingTokens(node.Fingerprints(ctx))}
	}
}

// newTokenFileCheck reports a token file that a coordinator cannot read. tokens may be nil.
func newTokenFileCheck(id string, tokens *apiserver.Tokens) health.Check {
	return func(context.Context) (report health.Report) {
		if err := tokens.Refusal(); err != nil {
			report.Findings = []health.Finding{health.RefusedTokens(id, err.Error())}
		}
		return report
	}
}

// Check reports a process's own certificates, and the files that it refused. who names the process.
func (c Certificates) Check(who string) health.Check {
	return func(context.Context) (report health.Report) {
		for _, use := range slices.Sorted(maps.Keys(c)) {
			chain, refusal := c[use].Status()
			report.Certificates = append(report.Certificates, health.Chain(use, chain)...)
			if refusal != nil {
				report.Findings = append(report.Findings, health.RefusedCertificate(who, refusal.Error()))
			}
		}
		return report
	}
}

// CheckStore reports the certificate of an S3 service that has a private authority. A public
// service renews its own, often shortly before the end.
func (c Certificates) CheckStore(cfg config.Traces) health.Check {
	return func(ctx context.Context) health.Report {
		u, err := url.Parse(cfg.URL)
		if err != nil || u.Scheme != "https" || c[useTraces] == nil {
			return health.Report{}
		}
		conn, err := (&tls.Dialer{Config: c[useTraces].Client()}).DialContext(ctx, "tcp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "443")))
		if err != nil {
			return health.Report{} // the check of the store says why
		}
		defer conn.Close()
		return health.Report{Certificates: health.Chain(useTraces, certs.LongestLived(conn.(*tls.Conn).ConnectionState().VerifiedChains))}
	}
}
