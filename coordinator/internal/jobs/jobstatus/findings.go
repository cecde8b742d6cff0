package jobstatus

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/internal/jobs/jobchange"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/internal/status/statustext"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const minuteLayout = "2006-01-02 15:04 UTC"

// Findings reports the changed jobs that the fleet is not measuring, with the reason, and the results without digests.
func Findings(statuses []Status) (found []health.Finding) {
	stuck := lists.Keep(statuses, func(s Status) bool {
		return s.Obstacle == Crashes || (s.Obstacle != NoObstacle && s.Changed != "")
	})
	subjectOf := func(s Status) string { return fmt.Sprint(s.Matrix, " ", s.Obstacle, " ", s.Changed) }
	for _, alike := range lists.Group(stuck, subjectOf) {
		found = append(found, reportObstacle(alike, subjectOf(alike[0])).Of(len(listHosts(alike))))
	}
	undigested := lists.Keep(statuses, func(s Status) bool {
		isBeingRepaired := s.Policy != nil && s.Activity != Idle
		return s.Undigested > 0 && s.Changed == "" && !isBeingRepaired
	})
	for _, alike := range lists.Group(undigested, func(s Status) string { return s.Matrix }) {
		found = append(found, reportUndigested(alike))
	}
	return found
}

// listHosts returns a name for each GPU of some statuses.
func listHosts(statuses []Status) (hosts []string) {
	isListed := map[proto.AgentID]bool{}
	for _, s := range statuses {
		for i, host := range s.Hosts() {
			if !isListed[s.GPUs[i].ID] {
				hosts = append(hosts, host)
			}
			isListed[s.GPUs[i].ID] = true
		}
	}
	return hosts
}

// describeChange begins a sentence about the same change in some statuses.
func describeChange(alike []Status) string {
	hosts := statustext.ListNames(listHosts(alike))
	if alike[0].Changed == "" {
		return fmt.Sprintf("%s is being checked on %s", nameJobs(alike), hosts)
	}
	return fmt.Sprintf("%s has changed on %s (%.60s)", nameJobs(alike), hosts, alike[0].Changed)
}

func reportObstacle(alike []Status, subject string) health.Finding {
	s := alike[0]
	report := func(why, advice string) health.Finding {
		return health.New(health.JobChanged, subject, describeChange(alike)+", "+why, advice).Concerning(s.Matrix)
	}
	submit := "submit the matrix " + s.Matrix + " again"
	switch s.Obstacle {
	case NeedsSubmission:
		return report("and may need more than the fleet answers", submit)
	case Crashes:
		advice := "repair the job"
		if s.Policy == nil || len(s.Crashed) > 0 {
			advice += ", and " + submit + " with --again"
		}
		return report("and its runs fail", advice).Because(s.Why)
	case CheckLimit:
		why := fmt.Sprintf("and has had its %d spot checks for a day", jobchange.MaxChecksPerDay)
		return report(why, submit).WithDetail("If some program keeps rewriting a file that does not matter, " +
			"have the agents ignore it; see fleetctl help workloads.")
	case NoAgent:
		return report("and no agent there takes work", "start or free one, or run fleetctl agents forget HOST")
	case PolicyBlocked:
		return report("and its rollout policy cannot sweep it", "").Quoting(s.Why)
	case NoObstacle:
	}
	panic(fmt.Sprintf("jobstatus: obstacle %d has no finding", s.Obstacle))
}

func reportUndigested(alike []Status) health.Finding {
	cells := 0
	for _, onStack := range lists.Group(alike, func(s Status) string { return fmt.Sprint(s.Stack, s.Variant) }) {
		cells += onStack[0].Undigested
	}
	s := alike[0]
	message := fmt.Sprintf("%s of %s ran before agents watched its files as they do now, and may be of an older job",
		lists.Counted(cells, "cell"), s.Workload.Name)
	finding := health.New(health.ResultsUnwatched, s.Matrix, message, "submit the matrix "+s.Matrix+" again")
	return finding.Of(cells).Concerning(s.Matrix)
}

// ListActivities returns a sentence for each spot check and each changed job's sweep that runs or is about to.
func ListActivities(statuses []Status) (sentences []string) {
	active := lists.Keep(statuses, func(s Status) bool { return s.Activity != Idle && s.Obstacle == NoObstacle })
	subjectOf := func(s Status) string { return fmt.Sprint(s.JobID(), s.Changed, describeActivity(s)) }
	for _, alike := range lists.Group(active, subjectOf) {
		s := alike[0]
		what := describeChange(alike)
		if s.Activity == Sweeping && s.Changed == "" {
			what = fmt.Sprintf("%s has a new version on %s", nameJobs(alike), statustext.ListNames(listHosts(alike)))
		}
		sentences = append(sentences, statustext.OneLine(what+", and "+describeActivity(s)))
	}
	return sentences
}

func describeActivity(s Status) string {
	switch {
	case s.Activity == Checking:
		return fmt.Sprintf("the spot check %s has run %d of %d cells", s.Check.Sweep, s.Done, s.Total)
	case s.Activity == Sweeping:
		return fmt.Sprintf("its sweep has finished %d of %d cells", s.Done, s.Total)
	}
	return "its runs are about to start"
}

// recentFor is how long the outcome of a spot check is mentioned.
const recentFor = 24 * time.Hour

// ListRemarks says which hosts run which version of each job that has several, and how its last spot check ended.
func ListRemarks(statuses []Status, now time.Time) (sentences []string) {
	jobOf := func(s Status) proto.JobID { return s.Workload.WithoutVersion().JobID(s.Origin) }
	for _, job := range lists.Group(statuses, jobOf) {
		sentences = lists.AddNew(sentences, describeVersions(job), describeLastCheck(job, now))
	}
	return lists.Map(sentences, statustext.OneLine)
}

func describeVersions(job []Status) string {
	hosts := lists.Map(job, func(s Status) jobchange.VersionHosts {
		return jobchange.VersionHosts{Version: s.Workload, GPUs: s.GPUs}
	})
	return jobchange.DescribeVersions(hosts)
}

func describeLastCheck(job []Status, now time.Time) string {
	checks := lists.Map(job, func(s Status) *registry.SpotCheck { return cmp.Or(s.Check, &registry.SpotCheck{}) })
	last := slices.MaxFunc(checks, func(a, b *registry.SpotCheck) int { return a.Ended.Compare(b.Ended) })
	if now.Sub(last.Ended) > recentFor {
		return ""
	}
	ended := fmt.Sprintf("the last spot check of %s ended on %s", nameJobs(job), last.Ended.Format(minuteLayout))
	switch last.Outcome {
	case registry.SpotCheckSame:
		return ended + ", with the same allocations in " + lists.Counted(last.Cells, "cell")
	case registry.SpotCheckNewVersion:
		return ended + ", with a new version: " + strings.TrimSpace(last.Why)
	case registry.SpotCheckMissed:
		return ended + ", with higher answers: " + last.Why
	default: // a finding or a later check says more
		return ""
	}
}
