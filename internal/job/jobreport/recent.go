package jobreport

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// MaxRecent is how many reports of each workload are kept.
const MaxRecent = 200

// Workload names a workload's results of one origin.
type Workload struct {
	Name   string
	Origin proto.Origin
}

// Point is what is kept of a report.
type Point struct {
	Time    time.Time   `json:"time"`
	Host    string      `json:"host,omitempty"`
	SeqLen  int         `json:"seq_len"`
	Batch   int         `json:"batch"`
	Cap     proto.Bytes `json:"cap_bytes"`
	Peak    proto.Bytes `json:"peak_allocated_bytes"`
	Outcome Outcome     `json:"outcome"`
}

// Recent holds the last reports of each workload, in memory only. The zero value is ready, and safe for concurrent use.
type Recent struct {
	mu     sync.Mutex // guards points
	points map[Workload][]Point
}

// Add keeps a report, whose question must name its origin.
func (r *Recent) Add(report Report, now time.Time) {
	q := report.Question
	workload := Workload{q.Workload, q.Origin}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.points == nil {
		r.points = map[Workload][]Point{}
	}
	kept := r.points[workload]
	if len(kept) == MaxRecent {
		kept = kept[1:]
	}
	point := Point{now, report.Host, q.SeqLen, q.Batch, report.Cap, report.Peak, report.Outcome}
	r.points[workload] = append(kept, point)
}

// Of returns a workload's reports, oldest first.
func (r *Recent) Of(workload Workload) []Point {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.points[workload])
}

// Forget drops the reports of a workload that the fleet no longer knows.
func (r *Recent) Forget(name string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	maps.DeleteFunc(r.points, func(workload Workload, _ []Point) bool { return workload.Name == name })
}
