package web

import (
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

// jobsData has a section for each workload, those with findings first.
type jobsData struct {
	Jobs []jobSection
	// LacksLeader says that the reports are missing, since only a leader has them.
	LacksLeader bool
}

type jobSection struct {
	api.JobSummary
	Rows  []hostsRow
	Chart reportChart
}

// hostsRow names some hosts, and keeps the others for a list that unfolds.
type hostsRow struct {
	api.JobHosts
	Shown, Folded string
	FoldedCount   int
}

const shownHosts = 6

func (s *site) jobs(r *http.Request, client *api.Client) (any, error) {
	var data jobsData
	list, err := client.Jobs(r.Context(), true)
	if err != nil {
		data.LacksLeader = true
		list, err = client.Jobs(r.Context(), false)
	}
	for _, job := range list.Jobs {
		data.Jobs = append(data.Jobs, jobSection{job, lists.Map(job.Hosts, foldHosts), drawReports(job.Reports)})
	}
	slices.SortStableFunc(data.Jobs, func(a, b jobSection) int {
		return trueFirst(len(a.Findings) > 0, len(b.Findings) > 0)
	})
	return data, err
}

func foldHosts(hosts api.JobHosts) hostsRow {
	shown := min(len(hosts.Names), shownHosts)
	folded := hosts.Names[shown:]
	return hostsRow{hosts, strings.Join(hosts.Names[:shown], ", "), strings.Join(folded, ", "), len(folded)}
}

// reportChart draws each report's peak below its cap, in the order of their arrival. Positions are percentages.
type reportChart struct {
	Marks []reportMark
	Bytes []tick
	// Counts says how many had each outcome, and Closest is the highest share of its cap that a passing job took.
	Counts  string
	Closest float64
	// Oldest and Newest label the ends.
	Oldest, Newest string
}

// reportMark is one report. The line of its cap reaches from Left to Right, so that equal caps join.
type reportMark struct {
	jobreport.Point
	Left, X, Right float64
	CapY, PeakY    float64
}

// Title describes the report where the pointer rests on it.
func (m reportMark) Title() string {
	return fmt.Sprintf("%s on %s, %s: length %d, batch %d, tensors %s, cap %s",
		describeOutcome(m.Outcome), m.Host, ago(m.Time), m.SeqLen, m.Batch, mibText(m.Peak), mibText(m.Cap))
}

func describeOutcome(outcome jobreport.Outcome) string {
	return map[jobreport.Outcome]string{
		jobreport.Passed:      "passed",
		jobreport.OutOfMemory: "hit the cap",
		jobreport.CardFull:    "found the card full",
		jobreport.Failed:      "failed otherwise",
	}[outcome]
}

func drawReports(points []jobreport.Point) (chart reportChart) {
	if len(points) == 0 {
		return chart
	}
	x := scale{0, float64(len(points)), 0, 100}
	y := scale{0, 0, 100, 0}
	counts := map[jobreport.Outcome]int{}
	for _, p := range points {
		y.to = max(y.to, 1.08*float64(max(p.Cap, p.Peak)))
		counts[p.Outcome]++
		if p.Outcome == jobreport.Passed {
			chart.Closest = max(chart.Closest, float64(p.Peak)/float64(p.Cap))
		}
	}
	for i, p := range points {
		at := float64(i)
		chart.Marks = append(chart.Marks, reportMark{Point: p,
			Left: round(x.at(at)), X: round(x.at(at + 0.5)), Right: round(x.at(at + 1)),
			CapY: round(y.at(float64(p.Cap))), PeakY: round(y.at(float64(p.Peak)))})
	}
	occurring := lists.Keep(jobreport.Outcomes(), func(outcome jobreport.Outcome) bool { return counts[outcome] > 0 })
	chart.Counts = strings.Join(lists.Map(occurring, func(outcome jobreport.Outcome) string {
		return fmt.Sprintf("%d %s", counts[outcome], describeOutcome(outcome))
	}), ", ")
	inMiB := scale{0, y.to / float64(proto.MiB), 100, 0}
	chart.Bytes = inMiB.ticks(5, func(v float64) string { return fmt.Sprintf("%.0f MiB", v) })
	chart.Oldest = ago(points[0].Time)
	chart.Newest = ago(points[len(points)-1].Time)
	return chart
}
