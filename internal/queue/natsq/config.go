package natsq

import (
	"cmp"
	"errors"
	"log/slog"
	"net/url"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/validate"
)

// Defaults for the zero values of Config.
const (
	DefaultLease       = 30 * time.Second
	DefaultReportLease = 5 * time.Second
	DefaultMaxTasks    = 100_000
	DefaultPatience    = 10 * time.Second
)

// Config says how to reach a queue. The zero value of every field but URL is a
// working default.
type Config struct {
	// URL is one NATS URL or several, separated by commas.
	URL string
	// Name is shown in the server's list of connections.
	Name string
	// Identity is who this client is and whom it trusts.
	Identity
	// Agent is for a connection that may only do an agent's part: pull, report
	// and announce. It makes and repairs nothing on the server; the
	// coordinators' connections do.
	Agent bool

	// Lease is how long a task stays with its agent without Extend. An
	// existing longer lease is kept: shortening it under an agent that
	// extends at its own pace would hand its task to a second one.
	Lease time.Duration
	// ReportLease is the same for reports: after it an unacked report goes to
	// the next leader.
	ReportLease time.Duration
	// MaxTasks is how many messages each stream takes. Zero keeps the limit
	// of an existing stream.
	MaxTasks int64
	// Replicas is how many servers of a cluster keep each stream, also an
	// existing one. Zero is at least three on a cluster, and one elsewhere.
	Replicas int
	// Patience is how long a wait stays with one pull before it asks again
	// and looks whether the consumer is healthy.
	Patience time.Duration
	// Log receives what healed itself; nil drops it.
	Log *slog.Logger
}

// Validate returns every problem of c at once.
func (c Config) Validate() error {
	var errs validate.Problems
	errs.AddIf(c.URL == "", "no queue URL")
	for _, u := range strings.Split(c.URL, ",") {
		if _, err := url.Parse(strings.TrimSpace(u)); err != nil {
			errs.Add("queue URL cannot be parsed") // the error would repeat a password
		}
	}
	errs.AddIf((c.CertFile == "") != (c.KeyFile == ""), "cert file and key file must be set together")
	errs.AddIf(c.NKeyFile != "" && c.CredsFile != "", "an nkey file and a creds file cannot be used together: keep one")
	const least = 100 * time.Millisecond
	for i, d := range []time.Duration{c.Lease, c.ReportLease, c.Patience} {
		errs.AddIf(d != 0 && d < least,
			"%s %s is shorter than %s", []string{"lease", "report lease", "patience"}[i], d, least)
	}
	errs.AddIf(c.MaxTasks < 0 || c.Replicas < 0, "max tasks and replicas cannot be negative")
	return errors.Join(errs...)
}

func (c Config) withDefaults() Config {
	c.Name = cmp.Or(c.Name, "oomfleet")
	c.Lease = cmp.Or(c.Lease, DefaultLease)
	c.ReportLease = cmp.Or(c.ReportLease, DefaultReportLease)
	c.Patience = cmp.Or(c.Patience, DefaultPatience)
	c.Log = cmp.Or(c.Log, slog.New(slog.DiscardHandler))
	return c
}

// shownURL is the URL without user and password, for errors and logs.
func (c Config) shownURL() string {
	var shown []string
	for _, part := range strings.Split(c.URL, ",") {
		part = strings.TrimSpace(part)
		u, err := url.Parse(part)
		if err != nil {
			continue
		}
		if u.User != nil {
			u.User = nil
			part = u.String()
		}
		shown = append(shown, part)
	}
	return strings.Join(shown, ",")
}
