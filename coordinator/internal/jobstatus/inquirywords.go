package jobstatus

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/fleet/health"
	"github.com/oomfleet/oomfleet/internal/fleet/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ReportInquiries returns a finding for each workload's kind of trouble and stage, and one for all full cards.
func ReportInquiries(inquiries []Inquiry) (found []health.Finding) {
	open := lists.Keep(inquiries, func(i Inquiry) bool { return i.Stage != Over })
	for _, alike := range lists.Group(open, Inquiry.subject) {
		sum := sumUp(alike)
		if sum.Kind == registry.SuspectFullCard {
			found = append(found, sum.reportFullCards())
		} else {
			found = append(found, sum.reportJobs())
		}
	}
	return found
}

func (i Inquiry) subject() string {
	if i.Kind == registry.SuspectFullCard {
		return string(i.Origin)
	}
	return fmt.Sprint(i.Origin, " ", i.Cell.Workload.Name, " ", i.Kind, " ", i.Stage)
}

// summary is the latest of some inquiries, with the reports of all.
type summary struct {
	Inquiry
	reports, sizes           int
	hosts, tokens, workloads []string
}

func sumUp(alike []Inquiry) summary {
	s := summary{Inquiry: slices.MaxFunc(alike, func(a, b Inquiry) int { return a.Last.Compare(b.Last) })}
	s.sizes = len(alike)
	for _, i := range alike {
		s.reports += i.Reports
		s.hosts = append(s.hosts, i.Hosts...)
		s.tokens = append(s.tokens, i.Tokens...)
		s.workloads = append(s.workloads, i.Cell.Workload.Name)
	}
	return s
}

// where names the hosts and tokens.
func (s summary) where() string {
	text := "on " + cmp.Or(statustext.ListNames(s.hosts), "unnamed hosts")
	if len(s.tokens) > 0 {
		text += " (token " + statustext.ListNames(s.tokens) + ")"
	}
	return text
}

func (s summary) detail() string {
	hosts := lists.Distinct(s.hosts, func(host string) string { return host })
	return fmt.Sprintf("The last report came at %s, and this finding ends after a day without one. Hosts: %s.",
		s.Last.Format(minuteLayout), cmp.Or(lists.JoinFirst(hosts, mostHostsInDetail), "not named"))
}

const mostHostsInDetail = 20

func (s summary) reportFullCards() health.Finding {
	message := fmt.Sprintf("%s found the card full %s", lists.Counted(s.reports, "job"), s.where())
	advice := "look there for processes without a cap, or for more reserves than the card holds"
	detail := s.detail() + " Workloads: " + statustext.ListNames(s.workloads) + "."
	return health.New(health.CardsFull, s.subject(), message, advice).Of(s.sizes).WithDetail(detail)
}

func (s summary) reportJobs() health.Finding {
	size := fmt.Sprintf("L%d B%d", s.Cell.SeqLen, s.Cell.Batch)
	if s.sizes > 1 {
		size += " and " + lists.Counted(s.sizes-1, "other size")
	}
	trouble := fmt.Sprintf("hit the cap of %s at %s", inMiB(s.Cap), size)
	if s.Kind == registry.SuspectLargerTensors {
		trouble = fmt.Sprintf("took %s instead of %s at %s", inMiB(s.Peak), inMiB(s.Predicted), size)
	}
	state, advice := s.describeStage()
	message := fmt.Sprintf("%s: %s %s %s, %s",
		s.Cell.Workload.Name, lists.Counted(s.reports, "job"), trouble, s.where(), state)
	finding := health.New(health.JobsNeedMore, s.subject(), message, advice).Of(s.reports)
	detail := fmt.Sprintf("The last job's tensors took %s. The fleet expects at most %s, and its boundary is %s. %s",
		inMiB(s.Peak), inMiB(s.Predicted), inMiB(s.Boundary), s.detail())
	if s.Check != nil && s.Check.Why != "" {
		detail = "The fleet's own run: " + s.Check.Why + ". " + detail
	}
	return finding.WithDetail(detail)
}

func (s summary) describeStage() (state, advice string) {
	remeasure := "submit its matrix with --remeasure"
	if s.Matrix != "" {
		remeasure = "submit the matrix " + s.Matrix + " with --remeasure"
	}
	switch s.Stage {
	case Reported:
		return "below the " + inMiB(s.Answer) + " that the fleet answers", "renew Slurm's tables and pinned formulas"
	case Unmeasured:
		return "and no rollout policy is measuring it", remeasure
	case AtLimit:
		return "and the fleet has made its runs for today", remeasure
	case Recording:
		return "so the fleet is running that size", "wait for it"
	case Waiting:
		return "and the fleet's own run waits for an agent", "start or free one"
	case Fits:
		return "while the fleet's own run fits", "these jobs differ from what was swept, so compare inputs and weights"
	case RunFailed:
		return "and the fleet's own run of that size fails", "--verbose quotes it"
	case Confirmed:
		return "and the fleet's own run needs more too", "wait for the new answer, unless another finding asks for more"
	case Over:
	}
	panic(fmt.Sprintf("jobstatus: stage %d has no finding", s.Stage))
}

func inMiB(b proto.Bytes) string { return b.RoundUp(proto.MiB).InMiB() }
