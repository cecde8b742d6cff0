package jobstatus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// ReportInquiries returns a finding for each workload's kind of trouble and stage, and one for all full cards.
func ReportInquiries(inquiries []Inquiry) (found []health.Finding) {
	open := lists.Keep(inquiries, func(i Inquiry) bool { return i.Stage != Over })
	for _, alike := range lists.Group(open, Inquiry.subject) {
		sum := sumUp(alike)
		switch sum.Kind {
		case registry.SuspectFullCard:
			found = append(found, sum.reportFullCards())
		case registry.SuspectSeveralProcesses:
			found = append(found, sum.reportSeveralProcesses())
		default:
			found = append(found, sum.reportJobs())
		}
	}
	return found
}

func (i Inquiry) subject() string {
	if i.Kind == registry.SuspectFullCard {
		return string(i.Origin)
	}
	stage := i.Stage
	if stage == Due {
		stage = Running
	}
	return fmt.Sprint(i.Origin, " ", i.Cell.Workload.Name, " ", i.Kind, " ", stage)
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

func (s summary) reportSeveralProcesses() health.Finding {
	message := fmt.Sprintf("%s: jobs ran several processes on one share of a GPU %s", s.Cell.Workload.Name, s.where())
	advice := "have their users run one process in each job"
	detail := fmt.Sprintf("Each process may take the whole cap of %s, so other jobs may find the card full. "+
		"%s said so. %s", inMiB(s.Cap), lists.Counted(s.reports, "report"), s.detail())
	return health.New(health.SeveralProcesses, s.subject(), message, advice).Of(s.reports).WithDetail(detail)
}

func (s summary) reportJobs() health.Finding {
	size := fmt.Sprintf("L%d B%d", s.Cell.SeqLen, s.Cell.Batch)
	if params := s.Cell.Workload.DescribeCommandParams(); params != "" {
		size += fmt.Sprintf(" with %.80s", params)
	}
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
	detail := s.detail()
	if s.Boundary > 0 {
		detail = fmt.Sprintf("The fleet expected at most %s of tensors, and its boundary was %s. %s",
			inMiB(s.Predicted), inMiB(s.Boundary), detail)
	}
	if s.Peak > 0 {
		detail = fmt.Sprintf("The last job's tensors took %s. %s", inMiB(s.Peak), detail)
	}
	if s.Stage == Fits || s.Stage == RunFailed {
		detail = s.describeRun() + " " + detail
	}
	return finding.WithDetail(detail)
}

// describeRun names the cell that the fleet ran, and says how that went.
func (i Inquiry) describeRun() string {
	outcome := "failed: " + cmp.Or(i.Run.Why, string(i.Run.Outcome))
	if i.Stage == Fits {
		outcome = "passed"
	}
	if peak := i.Run.Meters.PeakAllocated; i.Stage == Fits && peak != nil {
		outcome += " with " + inMiB(*peak) + " of tensors"
	}
	return fmt.Sprintf("The fleet's own run of %s on agent %s, at %s, %s.",
		i.Size.Cell, i.Run.Agent, i.Run.AppliedTime.UTC().Format(minuteLayout), outcome)
}

func (i Inquiry) describeStage() (state, advice string) {
	const (
		measure = "run " + statustext.RemeasureCommand
		renew   = "renew Slurm's tables and pinned formulas"
	)
	switch i.Stage {
	case Reported:
		if i.Answer == 0 {
			return "which the fleet knows not to fit the card", renew
		}
		return "below the " + inMiB(i.Answer) + " that the fleet answers", renew
	case Unswept:
		return "and the fleet has not swept it with these settings and driver", "submit a matrix that has them"
	case Changed:
		return "and the job has changed", "wait for its new answers, unless another finding asks for more"
	case Waiting:
		return "and the fleet's own run waits for an agent", "start or free one"
	case NoPolicy:
		return "and no rollout policy is measuring it", measure
	case AtLimit:
		return "and the fleet has made its runs for today", measure
	case Paused:
		return "and the fleet runs it again at " + i.next.UTC().Format("15:04 UTC"), "wait, or " + measure
	case Due:
		return "so the fleet is about to run that size", "wait for it"
	case Running:
		return "so the fleet is running that size", "wait for it"
	case Fits:
		return "while the fleet's own run fits", "these jobs differ from what was swept, so compare inputs and weights"
	case RunFailed:
		return "and the fleet's own run of that size fails", "--verbose quotes it"
	case Over:
	}
	panic(fmt.Sprintf("jobstatus: stage %d has no finding", i.Stage))
}

// ListCapsTooLow returns the suspicions of jobs like an answer's that ran out of memory with at least as much.
func ListCapsTooLow(v registry.View, a answer.Recommendation) (alike []*registry.Suspicion) {
	job := proto.Workload{Name: a.Workload, Params: a.SweptParams()}
	for _, s := range v.Suspicions {
		c := s.Cell
		isSameSize := c.SeqLen == a.SeqLen && c.Batch == a.Batch && c.ChunkSize == a.ChunkSize
		wasTooLow := s.Kind == registry.SuspectOutOfMemory && a.AllocatorCap <= s.Cap
		if !isSameSize || !wasTooLow {
			continue
		}
		isSameJob := c.Workload.WithoutVersion().Equal(job.WithoutVersion()) && maps.Equal(c.Env, a.Env)
		if isSameJob && s.Origin == a.Origin && c.GPU == a.GPU {
			alike = append(alike, s)
		}
	}
	slices.SortFunc(alike, func(a, b *registry.Suspicion) int {
		return cmp.Or(b.Last.Compare(a.Last), cmp.Compare(a.ID, b.ID))
	})
	return alike
}

// Note tells the next job of a size that its cap was just too low for another. It is "" if the inquiry is over.
func (i Inquiry) Note() string {
	if i.Stage == Over {
		return ""
	}
	state, _ := i.describeStage()
	return fmt.Sprintf("a cap of %s was too low for another job of this size at %s, %s",
		inMiB(i.Cap), i.Last.UTC().Format(minuteLayout), state)
}

func inMiB(b proto.Bytes) string { return b.RoundUp(proto.MiB).InMiB() }
