package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
)

// View is what one coordinator has found.
type View struct {
	ID       string
	Findings []Finding
}

func (v View) has(kind Kind, subject string) bool {
	return slices.ContainsFunc(v.Findings, func(f Finding) bool { return f.Kind == kind && f.Subject == subject })
}

// Combine makes one list from the views of the coordinators that answer. What only some of them cannot reach is
// working, so the finding then names those, and blames their path to it. The words of earlier views come first.
func Combine(views []View, leader string) []Finding {
	var paths, others []Finding
	for _, view := range views {
		for _, f := range view.Findings {
			witnesses := findWitnesses(views, f)
			switch {
			case len(witnesses) == 0:
				others = append(others, f)
			case f.Kind == NoLeader: // those who have one are right
			case f.Kind == CoordinatorDown:
				paths = append(paths, blameRaftPath(f, views))
			default:
				paths = append(paths, blameServicePath(f, view.ID, witnesses, view.ID == leader))
			}
		}
	}
	return Merge(paths, others)
}

// findWitnesses returns the coordinators for which the thing works that a finding is about. It returns none for
// a finding that every coordinator need not see.
func findWitnesses(views []View, f Finding) []string {
	if f.Cause == CauseLeadersWork { // the others have not tried it
		return nil
	}
	works := func(v View) bool {
		switch f.Kind {
		case NoLeader, CoordinatorDown:
			return !v.has(f.Kind, f.Subject)
		case QueueDown:
			return !v.has(QueueDown, "") && !v.has(QueueRefuses, "")
		case QueueServerDown:
			return !v.has(f.Kind, f.Subject) && !v.has(QueueDown, "")
		case StoreDown, StoreSlow:
			return !v.has(StoreDown, "") && !v.has(StoreSlow, "") && !statustext.IsFaultOfStore(f.Failure)
		}
		return false
	}
	return idsOf(lists.Keep(views, works))
}

func idsOf(views []View) []string {
	return lists.Distinct(views, func(v View) string { return v.ID })
}

// blameRaftPath rewords the finding that a coordinator is down, for one that runs.
func blameRaftPath(down Finding, views []View) Finding {
	cutOff := idsOf(lists.Keep(views, func(v View) bool { return v.has(CoordinatorDown, down.Subject) }))
	message := fmt.Sprintf("coordinator %s is running, but %s cannot reach its raft port",
		down.Subject, joinIDs(cutOff))
	return New(CoordinatorCutOff, down.Subject, message, "check the network between them").Because(down.Detail)
}

// blameServicePath rewords one coordinator's finding about a service that works for the witnesses.
func blameServicePath(f Finding, id string, witnesses []string, leads bool) Finding {
	problem := "cannot use " + statustext.QueueName
	switch f.Kind {
	case QueueServerDown:
		problem = "cannot use the NATS server " + f.Subject
	case StoreDown:
		problem = "cannot use " + statustext.StoreName
	case StoreSlow:
		problem = "gets slow answers from " + statustext.StoreName
	}
	message := fmt.Sprintf("coordinator %s %s, unlike %s", id, problem, joinIDs(witnesses))
	subject := strings.TrimSpace("coordinator " + id + " " + f.Subject)
	advice := statustext.PathAdvice(f.Failure)
	path := New(f.Kind, subject, message, advice).CausedBy(f.Cause).WithFailure(f.Failure)
	if f.Cause == CauseQueueCluster { // it has reached its server
		path.Advice = f.Advice
	}
	if !leads { // sweeps need only the leader
		path.Severity = Warning
	}
	return path.Because(cmp.Or(f.Detail, f.Message))
}

// IsAboutOneCoordinator reports whether Combine has blamed a coordinator's path to a service, and not the service.
func (f Finding) IsAboutOneCoordinator() bool {
	isService := f.Part == PartQueue || f.Part == PartTraces
	return isService && strings.HasPrefix(f.Subject, "coordinator ")
}

func joinIDs(ids []string) string {
	last := len(ids) - 1
	if last < 1 {
		return strings.Join(ids, "")
	}
	return strings.Join(ids[:last], ", ") + " and " + ids[last]
}
