package health

import (
	"cmp"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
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
		name := "the certificate of " + cmp.Or(statustext.ListNames(hosts), c.Subject.CommonName)
		advice := "replace its files with new ones from fleetctl secure certificate"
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
	message := lists.CountedAs(n, "trace or memory model is", "traces or memory models are") + " missing from the store"
	return []Finding{New(TracesMissing, "", message, "restore the bucket, or record them again with fleetctl trace heal").Of(n)}
}

// SharedStore reports the other fleets that have marked the trace store.
func SharedStore(fleets []string) []Finding {
	if len(fleets) == 0 {
		return nil
	}
	const mostNamed = 2
	message := "the trace store has the mark of another fleet (" + lists.JoinFirst(fleets, mostNamed) + ")"
	advice := "restore this fleet's backup if it has lost its data, or else see fleetctl trace gc --dry-run"
	return []Finding{New(StoreShared, "", message, advice).Of(len(fleets))}
}

// UnmeasuredDriver reports the GPUs of a model whose driver no sweep covers, on these hosts.
func UnmeasuredDriver(subject, gpu, driver string, hosts []string) Finding {
	message := fmt.Sprintf("no sweep covers driver %s of the %s on %s, so answers may be too low",
		driver, gpu, statustext.ListNames(hosts))
	f := New(DriverUnmeasured, subject, message, "run "+statustext.RemeasureCommand)
	return f.WithDetail("One of its agents must be online for that. " +
		"If those GPUs are gone, remove them with fleetctl agents forget HOST.").Of(len(hosts))
}

// OpenRollout reports a rollout that nobody has acknowledged.
func OpenRollout(sweep, gpu, change, conclusion string) Finding {
	message := fmt.Sprintf("a rollout is open (%s, %s)", strings.TrimPrefix(gpu, "NVIDIA "), change)
	advice := "run fleetctl matrix diff " + sweep + ", then acknowledge it"
	f := New(RolloutOpen, sweep+" "+gpu+" "+change, message, advice).Quoting(conclusion)
	return f.WithDetail(conclusion + " Close it with fleetctl matrix acknowledge " + sweep + ".")
}

// LowPins reports the pins of one token that are too low. The worst is for a workload and lacks some bytes.
// Its warning ends with what to do, after a colon.
func LowPins(token string, pins int, workload string, lacks proto.Bytes, warning string) Finding {
	who := "a tool without a token"
	if token != "" {
		who = "the token " + token
	}
	message := fmt.Sprintf("%s has read %s too low, by up to %s for %s",
		who, lists.CountedAs(pins, "pin that is", "pins that are"), lacks.InMiB(), workload)
	links := strings.Split(warning, ": ")
	return New(PinsTooLow, token, message, "tell its owner: "+links[len(links)-1]).WithDetail(warning).Of(pins)
}

// StoreFailure reports that a coordinator cannot use the trace store at a URL, or in a folder.
func StoreFailure(place, chain string, how proto.Failure) Finding {
	advice := statustext.StoreAdvice(how)
	if !strings.Contains(place, "://") {
		advice = "check its disk, and that it is mounted"
	}
	message := "cannot use the trace store at " + place + ", so sweeps wait"
	return New(StoreDown, "", message, advice).Because(chain).WithFailure(how)
}

// FailedStoreRequest reports a read or a write of the leader's work that has failed. It may concern a single object.
func FailedStoreRequest(isWrite bool, chain string, how proto.Failure) Finding {
	message := "the trace store has failed a read of the leader, so some cells get no boundaries"
	if isWrite {
		message = "the trace store takes no memory models, so sweeps need more GPU runs"
	}
	advice := "see the store's log"
	if statustext.IsFaultOfStore(how) {
		advice = statustext.StoreAdvice(how)
	}
	return New(StoreDown, "", message, advice).Because(chain).WithFailure(how).CausedBy(CauseLeadersWork)
}

// SlowStore reports a trace store that has taken some time for one request, and is not known to be down.
func SlowStore(place string, took time.Duration) Finding {
	message := fmt.Sprintf("the trace store at %s is slow: a request has taken %s", place, took.Round(time.Second))
	f := New(StoreSlow, "", message, "sweeps take longer until it is fast again")
	return f.WithDetail("a request has taken " + took.Round(time.Second).String())
}

// QueueRefusal reports that NATS answers, but does not take a coordinator's key, or has wrong settings.
func QueueRefusal(err error) Finding {
	message := "NATS is running but cannot be used, so sweeps wait"
	return New(QueueDown, "", message, statustext.CheckCoordinator).becauseOf(err)
}

// QueueFailure reports that no NATS server answers.
func QueueFailure(err error) Finding {
	const advice = "start it, or " + statustext.CheckCoordinator
	return New(QueueDown, "", "NATS is down, so sweeps wait", advice).becauseOf(err)
}

// QueueWithoutLeader reports that NATS answers, but has no leader for a stream.
func QueueWithoutLeader(advice string) Finding {
	const detail = "the fleet's streams have no leader"
	f := New(QueueDown, "", "NATS is reachable, but "+detail+", so sweeps wait", advice)
	return f.WithDetail(detail).CausedBy(CauseQueueCluster)
}

// SilentQueueServerInUse reports that a coordinator is connected to a NATS server that its peers do not hear from.
// Lost routes and a write error look alike from outside, but only a restart undoes the second.
func SilentQueueServerInUse(name string) Finding {
	message := "the coordinators use the NATS server " + name + ", which its peers do not hear from, so sweeps wait"
	f := New(QueueDown, "", message, "check the routes of "+name+"; restart it if it logs a write error")
	return f.WithDetail("NATS peers do not hear " + name).CausedBy(CauseQueueCluster)
}

// QueueServerFailure reports one NATS server that cannot be used, while others can.
func QueueServerFailure(url string, err error) Finding {
	message := "the NATS server " + url + " does not answer"
	return New(QueueServerDown, url, message, "check that it runs, and its address in queue.url").becauseOf(err)
}

// RefusedCertificate reports a process that keeps its previous certificate. One file often has several uses,
// so the subject is only the process.
func RefusedCertificate(who, chain string) Finding {
	message := who + " cannot use its new certificate files, and keeps the previous ones"
	return New(CertificateRefused, who, message, "correct them before it restarts").Because(chain)
}

// StalledTasks reports open tasks, given how long the oldest has waited and how old the fleet's last result is.
// The limits are those of the alert OOMFleetStandsStill.
func StalledTasks(tasks int, waited, sinceResult time.Duration) []Finding {
	if waited < 30*time.Minute || sinceResult < time.Hour {
		return nil
	}
	message := lists.CountedAs(tasks, "task is", "tasks are") + " waiting, but none has finished for an hour"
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
	message := lists.Counted(len(cells), "cell") + " failed in the last three days, in " + statustext.ListNames(sweeps)
	f := New(CellsFailed, "", message, "see fleetctl matrix status "+last.Sweep)
	return []Finding{f.Because(last.Reason).Of(len(cells)).Concerning(sweeps...)}
}

// Panicked reports some panics of one kind of task. message says which, and detail is what the last one said.
func Panicked(subject, message, detail string, count int) Finding {
	const advice = "please report it with the log, and restart that coordinator"
	return New(TaskPanicked, subject, message, advice).Quoting(detail).Of(count)
}
