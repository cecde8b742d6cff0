//go:build long

package zoo

import (
	"fmt"
	"io"
	"slices"
)

// zooWay is one way to ask.
type zooWay int

const (
	byQuota zooWay = iota
	byQuotaOfRun
	byFormula
	byRange
	bySlurmRow
	byMaxSeqLen
	byMaxBatch
	zooWayCount
)

func (w zooWay) String() string {
	return [...]string{"quota", "quota of a run", "formula", "range", "Slurm row", "max-seq-len", "max-batch"}[w]
}

// zooCount sums up some answers. tooLow, worst and waste are about the trusted ones.
type zooCount struct {
	asked, trusted, tooLow int
	// worst is the largest share of its need that a run has lacked.
	worst float64
	// waste has the share by which each cap lay above the need.
	waste []float64
}

func (c *zooCount) add(other zooCount) {
	c.asked += other.asked
	c.trusted += other.trusted
	c.tooLow += other.tooLow
	c.worst = max(c.worst, other.worst)
	c.waste = append(c.waste, other.waste...)
}

// wasteAt returns a percentile of the waste, or 0 if there is none.
func (c zooCount) wasteAt(percentile int) float64 {
	if len(c.waste) == 0 {
		return 0
	}
	return slices.Sorted(slices.Values(c.waste))[len(c.waste)*percentile/100]
}

func (c zooCount) String() string {
	text := fmt.Sprintf("%d too low of %d trusted of %d", c.tooLow, c.trusted, c.asked)
	if c.tooLow > 0 {
		text += fmt.Sprintf(", by up to %.1f %%", 100*c.worst)
	}
	if len(c.waste) > 0 {
		text += fmt.Sprintf("; waste %.1f %%, and %.1f %% at the 90th percentile", 100*c.wasteAt(50), 100*c.wasteAt(90))
	}
	return text
}

// zooScore is how the fleet has done with some jobs.
type zooScore struct {
	jobs, missedJobs, runs int
	ways                   [zooWayCount]zooCount
	// misses describes each trusted answer that was too low.
	misses []string
}

func (s *zooScore) add(other zooScore) {
	s.jobs += other.jobs
	s.missedJobs += other.missedJobs
	s.runs += other.runs
	s.misses = append(s.misses, other.misses...)
	for way := range s.ways {
		s.ways[way].add(other.ways[way])
	}
}

// all sums up the answers of every way to ask, without their waste.
func (s *zooScore) all() (sum zooCount) {
	for _, count := range s.ways {
		sum.add(count)
	}
	sum.waste = nil
	return sum
}

func (s *zooScore) runsPerSweep() float64 { return float64(s.runs) / float64(s.jobs) }

func (s *zooScore) print(w io.Writer) {
	fmt.Fprintf(w, "%d jobs, %d with a miss; %.1f runs for a sweep\n", s.jobs, s.missedJobs, s.runsPerSweep())
	fmt.Fprintf(w, "  %-20s %s\n", "all answers", s.all())
	for way, count := range s.ways {
		fmt.Fprintf(w, "  %-20s %s\n", zooWay(way), count)
	}
}
