// Package health owns the list of what is wrong with a fleet. The metrics, `cluster status`,
// `config check` and the Health page all show this one list. The package words and merges
// findings; those who know NATS, S3 or the registry supply the facts as checks.
//
// Start reading at Finding, then Monitor.
package health

import (
	"cmp"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/base/prose"
	"github.com/oomfleet/oomfleet/internal/status/failure"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
)

// Kind is a kind of weakness. Each has an alert in deploy/prometheus/rules.yml.
type Kind string

// The kinds of findings.
const (
	NoLeader           Kind = "no_leader"
	RegistryDiffers    Kind = "registry_differs"
	CoordinatorDisk    Kind = "coordinator_disk"
	CoordinatorDown    Kind = "coordinator_down"
	CoordinatorBehind  Kind = "coordinator_behind"
	QueueDown          Kind = "queue_down"
	QueueRefuses       Kind = "queue_refuses"
	QueueServerDown    Kind = "queue_server_down"
	QueueWeak          Kind = "queue_weak"
	StoreDown          Kind = "store_down"
	TracesMissing      Kind = "traces_missing"
	AgentsMissing      Kind = "agents_missing"
	AgentsQuarantined  Kind = "agents_quarantined"
	GPUsDiffer         Kind = "gpus_differ"
	TasksStalled       Kind = "tasks_stalled"
	RolloutOpen        Kind = "rollout_open"
	CellsWaiting       Kind = "cells_waiting"
	CellsFailed        Kind = "cells_failed"
	ResultsOutdated    Kind = "results_outdated"
	DriverUnmeasured   Kind = "driver_unmeasured"
	JobChanged         Kind = "job_changed"
	ResultsUnwatched   Kind = "results_unwatched"
	JobsNeedMore       Kind = "jobs_need_more"
	CardsFull          Kind = "cards_full"
	SeveralProcesses   Kind = "several_processes"
	PinsTooLow         Kind = "pins_too_low"
	CertificateExpires Kind = "certificate_expires"
	CertificateRefused Kind = "certificate_refused"
	BackupOld          Kind = "backup_old"

	CoordinatorCutOff   Kind = "coordinator_cut_off"
	CoordinatorsMissing Kind = "coordinators_missing"
	ClockDiffers        Kind = "clock_differs"
	StoreSlow           Kind = "store_slow"
	StoreShared         Kind = "store_shared"
	AgentsShareID       Kind = "agents_share_id"
	AgentsOffline       Kind = "agents_offline"
	TokensDiffer        Kind = "tokens_differ"
	TokensRefused       Kind = "tokens_refused"
	CommandsRefused     Kind = "commands_refused"
	TaskPanicked        Kind = "task_panicked"
	GPUsUnreported      Kind = "gpus_unreported"
)

// Cause tells apart the findings of one kind that do not come from a coordinator's own path to a service.
type Cause string

// The causes of findings.
const (
	// CauseQueueCluster means that a NATS server answers, but has no leader for the fleet's streams.
	CauseQueueCluster Cause = "queue_cluster"
	// CauseLeadersWork means that the trace store has failed a request that only the leader makes.
	CauseLeadersWork Cause = "leaders_work"
)

// The parts of a fleet that findings are about.
const (
	PartCoordinators = "coordinators"
	PartQueue        = "queue"
	PartTraces       = "traces"
	PartAgents       = "agents"
	PartSweeps       = "sweeps"
	PartCertificates = "certificates"
	PartBackups      = "backups"
)

// The severities of a finding.
const (
	// Failing means that the fleet cannot do its work.
	Failing = "failing"
	// Warning means that it works, but somebody should look.
	Warning = "warning"
)

type kindInfo struct {
	kind           Kind
	part, severity string
}

// kinds is in the order in which findings of one severity are listed.
func kinds() []kindInfo {
	return []kindInfo{
		{NoLeader, PartCoordinators, Failing},
		{RegistryDiffers, PartCoordinators, Failing},
		{CoordinatorDisk, PartCoordinators, Failing},
		{CoordinatorDown, PartCoordinators, Warning},
		{CoordinatorCutOff, PartCoordinators, Warning},
		{CoordinatorsMissing, PartCoordinators, Warning},
		{CoordinatorBehind, PartCoordinators, Warning},
		{ClockDiffers, PartCoordinators, Warning},
		{TokensDiffer, PartCoordinators, Warning},
		{TokensRefused, PartCoordinators, Warning},
		{TaskPanicked, PartCoordinators, Warning},
		{QueueDown, PartQueue, Failing},
		{QueueRefuses, PartQueue, Failing},
		{QueueServerDown, PartQueue, Warning},
		{QueueWeak, PartQueue, Warning},
		{StoreDown, PartTraces, Failing},
		{StoreSlow, PartTraces, Warning},
		{TracesMissing, PartTraces, Warning},
		{StoreShared, PartTraces, Warning},
		{GPUsUnreported, PartAgents, Warning},
		{AgentsMissing, PartAgents, Warning},
		{AgentsOffline, PartAgents, Warning},
		{AgentsQuarantined, PartAgents, Warning},
		{AgentsShareID, PartAgents, Warning},
		{CommandsRefused, PartAgents, Warning},
		{GPUsDiffer, PartAgents, Warning},
		{CardsFull, PartAgents, Warning},
		{TasksStalled, PartSweeps, Warning},
		{RolloutOpen, PartSweeps, Warning},
		{CellsWaiting, PartSweeps, Warning},
		{CellsFailed, PartSweeps, Warning},
		{ResultsOutdated, PartSweeps, Warning},
		{DriverUnmeasured, PartSweeps, Warning},
		{JobChanged, PartSweeps, Warning},
		{ResultsUnwatched, PartSweeps, Warning},
		{JobsNeedMore, PartSweeps, Warning},
		{SeveralProcesses, PartSweeps, Warning},
		{PinsTooLow, PartSweeps, Warning},
		{CertificateExpires, PartCertificates, Warning},
		{CertificateRefused, PartCertificates, Warning},
		{BackupOld, PartBackups, Warning},
	}
}

// Kinds lists every kind.
func Kinds() []Kind {
	return lists.Map(kinds(), func(info kindInfo) Kind { return info.kind })
}

// Finding is one thing that is wrong with a fleet.
type Finding struct {
	Kind     Kind   `json:"kind" doc:"the kind of weakness, as in the metric oomfleet_findings"`
	Part     string `json:"part" doc:"coordinators, queue, traces, agents, sweeps, certificates or backups"`
	Severity string `json:"severity" doc:"failing if the fleet cannot do its work, else warning"`
	Subject  string `json:"subject,omitempty" doc:"tells findings of one kind apart, such as a server's address"`
	Count    int    `json:"count" doc:"how many servers, agents, cells or traces are affected"`
	Message  string `json:"message" doc:"what is wrong"`
	Advice   string `json:"advice,omitempty" doc:"what to do"`
	Detail   string `json:"detail,omitempty" doc:"the whole error or explanation, of which the message has a part"`
	Cause    Cause  `json:"cause,omitempty" doc:"queue_cluster or leaders_work, if a service fails although it answers"`
	// Failure is set if Detail is an error of the trace store or NATS.
	Failure proto.Failure `json:"failure,omitempty"`
	// Sweeps is set for ResultsOutdated. It is a pointer so that findings can be compared, as in earlier releases.
	Sweeps *[]Sweep `json:"sweeps,omitempty" doc:"for results_outdated, each matrix with its reasons"`
	// About is set for the other findings that concern some sweeps. It is a pointer for the same reason.
	About *[]string `json:"about,omitempty" doc:"the ids of the sweeps, or the names of the matrices, that it concerns"`
}

// Concerning returns the finding with the ids of the sweeps, or the names of the matrices, that it is about.
func (f Finding) Concerning(names ...string) Finding {
	f.About = new(slices.Compact(slices.Sorted(slices.Values(names))))
	return f
}

// ListSweeps returns the ids of the sweeps, or the names of the matrices, that the finding is about.
func (f Finding) ListSweeps() (names []string) {
	if f.Sweeps != nil {
		for _, s := range *f.Sweeps {
			names = append(names, string(s.Matrix.ID))
		}
	}
	if f.About != nil {
		names = append(names, *f.About...)
	}
	return names
}

// New returns a finding about one thing.
func New(kind Kind, subject, message, advice string) Finding {
	info := kinds()[slices.Index(Kinds(), kind)]
	return Finding{Kind: kind, Part: info.part, Severity: info.severity, Subject: subject, Count: 1, Message: oneLine(message), Advice: advice}
}

// WithDetail returns the finding with a text that only --verbose and JSON show.
func (f Finding) WithDetail(detail string) Finding {
	f.Detail = oneLine(detail)
	return f
}

// CausedBy returns the finding with a cause.
func (f Finding) CausedBy(cause Cause) Finding {
	f.Cause = cause
	return f
}

// Because adds the root cause of an error to the message, as far as it fits the line, and the whole as detail.
func (f Finding) Because(chain string) Finding {
	f.Message = statustext.Explain(f.Message, chain, f.room())
	return f.WithDetail(chain)
}

// WithFailure returns the finding with the code of the error in its detail.
func (f Finding) WithFailure(how proto.Failure) Finding {
	f.Failure = how
	return f
}

func (f Finding) becauseOf(err error) Finding {
	return f.Because(err.Error()).WithFailure(failure.Of(err))
}

// Quoting adds the first clause of a text to the message, as far as it fits the line, and the whole as detail.
func (f Finding) Quoting(text string) Finding {
	f.Message = statustext.Summarize(f.Message, text, f.room())
	return f.WithDetail(text)
}

// room is how long the message can be in a line of `cluster status`.
func (f Finding) room() int {
	return statustext.LineLimit - statustext.Length(f.Severity+": ; "+f.Advice)
}

// Of returns the finding with another count.
func (f Finding) Of(count int) Finding {
	f.Count = count
	return f
}

// String is the message with its advice.
func (f Finding) String() string {
	if f.Advice == "" {
		return f.Message
	}
	return f.Message + "; " + f.Advice
}

// Merge joins lists, with the failures first. Of the findings with one kind and subject it
// keeps the first, and it drops those about agents that only wait for a service that has a finding.
// The result is never nil.
func Merge(lists ...[]Finding) []Finding {
	merged, seen := []Finding{}, map[[2]string]bool{}
	for _, f := range slices.Concat(lists...) {
		if key := [2]string{string(f.Kind), f.Subject}; !seen[key] {
			merged, seen[key] = append(merged, f), true
		}
	}
	merged = dropConsequences(merged)
	order := Kinds()
	slices.SortStableFunc(merged, func(a, b Finding) int {
		return cmp.Or(cmp.Compare(a.Severity, b.Severity), // "failing" sorts before "warning"
			cmp.Compare(slices.Index(order, a.Kind), slices.Index(order, b.Kind)), cmp.Compare(a.Subject, b.Subject))
	})
	return merged
}

func dropConsequences(findings []Finding) []Finding {
	failing := map[string]bool{}
	for _, f := range findings {
		if f.IsAboutOneCoordinator() {
			continue
		}
		switch f.Kind {
		case StoreDown:
			failing[statustext.StoreName] = true
		case QueueDown, QueueRefuses:
			failing[statustext.QueueName] = true
		}
	}
	// A coordinator that keeps its previous tokens differs from the others even if all have the same file.
	keepsOldTokens := slices.ContainsFunc(findings, func(f Finding) bool { return f.Kind == TokensRefused })
	isConsequence := func(f Finding) bool {
		if f.Kind == TokensDiffer {
			return keepsOldTokens
		}
		return f.Kind == AgentsQuarantined && failing[f.Subject]
	}
	return slices.DeleteFunc(findings, isConsequence)
}

// messageLimit bounds a message or a detail, which may quote a server's error or a job's output.
const messageLimit = 1000

// oneLine makes foreign text safe to print as one line of a terminal.
func oneLine(text string) string {
	return statustext.OneLine(prose.Cut(text, messageLimit))
}
