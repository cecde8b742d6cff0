package health

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/lists"
)

const minuteLayout = "2006-01-02 15:04 UTC"

// Certificate is one that the fleet depends on.
type Certificate struct {
	// Use is the section of the configuration that it belongs to: api, raft, queue or traces.
	Use string
	*x509.Certificate
}

func (c Certificate) lifetime() time.Duration { return c.NotAfter.Sub(c.NotBefore) }

// Chain returns the certificates of a chain for one use.
func Chain(use string, chain []*x509.Certificate) []Certificate {
	return lists.Map(chain, func(c *x509.Certificate) Certificate { return Certificate{use, c} })
}

// Expiring reports the certificates that end soon. The words do not depend on who looks or on
// the use, so a certificate that serves the API, raft and NATS is one finding.
func (l Limits) Expiring(certificates []Certificate, now time.Time) (found []Finding) {
	for _, c := range certificates {
		left := c.NotAfter.Sub(now)
		if l.CertificateNotice < 0 || left > l.certificateNotice(c) {
			continue
		}
		hosts := slices.Concat(c.DNSNames, lists.Map(c.IPAddresses, net.IP.String))
		name := "the certificate of " + cmp.Or(listed(hosts), c.Subject.CommonName)
		advice := "issue a new one (fleetctl secure certificate) and replace its files; fleetctl's services need no restart"
		if c.IsCA && len(hosts) == 0 {
			name = "the certificate authority " + c.Subject.CommonName
			advice = "add a new authority to every ca.pem, then replace the certificates that this one signed"
		}
		end := c.NotAfter.UTC().Format(minuteLayout)
		fingerprint := sha256.Sum256(c.Raw)
		f := New(CertificateExpires, fmt.Sprintf("%x", fingerprint[:8]), name+" expires on "+end, advice)
		if left <= 0 {
			f.Severity, f.Message = Failing, oneLine(name+" expired on "+end)
		}
		found = append(found, f)
	}
	return Merge(found)
}

// OldBackup reports a backup that is overdue. last is zero if there has been none, and the time
// then runs from the oldest data in the registry.
func (l Limits) OldBackup(last, oldestData, now time.Time) []Finding {
	since, message := last, "the last backup is from "+last.UTC().Format(time.DateOnly)
	if last.IsZero() {
		since, message = oldestData, "no backup is known, and the registry has results since "+oldestData.UTC().Format(time.DateOnly)
	}
	if l.maxBackupAge() < 0 || now.Sub(since) <= l.maxBackupAge() {
		return nil
	}
	return []Finding{New(BackupOld, "", message, "run fleetctl cluster backup regularly")}
}

// MissingTraces reports objects that the registry needs and the store does not have.
func MissingTraces(n int) []Finding {
	if n == 0 {
		return nil
	}
	message := counted(n, "trace or memory model is", "traces or memory models are") + " missing from the store"
	return []Finding{New(TracesMissing, "", message, "restore the bucket, or record them again with fleetctl trace heal").Of(n)}
}

// OutdatedSweeps reports the sweeps with results from before a change of firmware or software.
func OutdatedSweeps(ids []string) []Finding {
	if len(ids) == 0 {
		return nil
	}
	message := fmt.Sprintf("%s older than a change of firmware or software (%s), so answers are adjusted to the GPUs, or are too high", counted(len(ids), "sweep is", "sweeps are"), listed(ids))
	return []Finding{New(ResultsOutdated, "", message, "measure again with fleetctl matrix submit --remeasure").Of(len(ids))}
}

// UnmeasuredDriver reports the GPUs of a model whose driver no sweep covers, on these hosts.
func UnmeasuredDriver(subject, gpu, driver string, hosts []string) Finding {
	message := fmt.Sprintf("no sweep covers driver %s of the %s on %s, so jobs there may need more than the fleet answers", driver, gpu, listed(hosts))
	return New(DriverUnmeasured, subject, message, "submit your matrices for that driver while one of its agents is online, "+
		"or remove GPUs that are gone with fleetctl agents forget HOST").Of(len(hosts))
}

// StalledTasks reports open tasks, given how long the oldest has waited and how old the fleet's last result is.
// The limits are those of the alert OOMFleetStandsStill.
func StalledTasks(tasks int, waited, sinceResult time.Duration) []Finding {
	if waited < 30*time.Minute || sinceResult < time.Hour {
		return nil
	}
	message := counted(tasks, "task is", "tasks are") + " waiting, but none has finished for an hour"
	return []Finding{New(TasksStalled, "", message, "fleetctl matrix status NAME says why").Of(tasks)}
}

// FailureWindow is how long a failed cell is reported. It outlasts a weekend, and it ends so
// that a matrix which nobody repairs does not hide the next failure.
const FailureWindow = 3 * day

// FailedCell is a cell that the fleet gave up on.
type FailedCell struct {
	Sweep, Reason string
	At            time.Time
}

// FailedCells reports recent failures as one finding.
func FailedCells(cells []FailedCell, now time.Time) []Finding {
	cells = slices.DeleteFunc(slices.Clone(cells), func(c FailedCell) bool { return now.Sub(c.At) > FailureWindow })
	if len(cells) == 0 {
		return nil
	}
	sweeps := lists.Map(cells, func(c FailedCell) string { return c.Sweep })
	last := slices.MaxFunc(cells, func(a, b FailedCell) int { return cmp.Or(a.At.Compare(b.At), cmp.Compare(a.Reason, b.Reason)) })
	message := fmt.Sprintf("%s failed in the last three days, in %s (latest: %s)", counted(len(cells), "cell", "cells"), listed(sweeps), last.Reason)
	return []Finding{New(CellsFailed, "", message, "fleetctl matrix status says why; fix the cause and submit the matrix with --again").Of(len(cells))}
}
