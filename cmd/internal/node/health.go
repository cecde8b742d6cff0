package node

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"regexp"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// writeTestInterval is how often the check of an S3 service also writes. Writes cost more than
// reads, and a versioned bucket keeps each one.
const writeTestInterval = 5 * time.Minute

// testObjectStep matches the parts of an error that name the test object. The name is long, and new at each try.
var testObjectStep = regexp.MustCompile(`(get program|\w+) \S*[0-9a-f]{32}\S*: `)

// storeCheck tries the trace store.
type storeCheck struct {
	store  *trace.Store
	config config.Traces
	// busy is full while a try is under way, and guards lastWrite. A dead network
	// file system can block a try for ever, and the next ones must not pile up.
	busy      chan struct{}
	lastWrite time.Time
}

func newStoreCheck(store *trace.Store, cfg config.Traces) health.Check {
	return (&storeCheck{store: store, config: cfg, busy: make(chan struct{}, 1)}).run
}

func (c *storeCheck) run(ctx context.Context) health.Report {
	result := make(chan error, 1)
	select {
	case c.busy <- struct{}{}:
		go func() {
			defer func() { <-c.busy }()
			result <- c.try(ctx)
		}()
	case <-ctx.Done():
	}
	var err error
	select {
	case err = <-result:
	case <-ctx.Done():
	}
	if ctx.Err() != nil {
		err = fmt.Errorf("no answer within %s", health.CheckTimeout)
	}
	if err == nil {
		return health.Report{}
	}
	chain := testObjectStep.ReplaceAllString(err.Error(), "")
	return health.Report{Findings: []health.Finding{health.StoreFailure(cmp.Or(c.config.Dir, c.config.URL), chain)}}
}

func (c *storeCheck) try(ctx context.Context) error {
	if c.config.Dir == "" && time.Since(c.lastWrite) < writeTestInterval {
		_, err := c.store.GetProgram(ctx, trace.DigestOf(nil))
		if errors.Is(err, trace.ErrNotFound) {
			return nil
		}
		return err
	}
	err := c.store.Canary(ctx)
	if err == nil {
		c.lastWrite = time.Now()
	}
	return err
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
