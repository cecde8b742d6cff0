//go:build long

package zoo

import (
	"flag"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
)

var (
	firstZooSeed = flag.Uint64("zoo.seed", 1, "the seed of the zoo's first job")
	zooJobCount  = flag.Uint64("zoo.n", 6, "how many jobs the zoo draws")
	onlyZooHabit = flag.String("zoo.habit", "", "leave out the jobs without this habit, such as 'pads its batch'")
)

// The zoo's limits.
const (
	// One trusted answer in so many may be too low.
	zooAnswersPerMiss = 2000
	zooLeastTrusted   = 0.95
	zooMedianWaste    = 0.035
	// These are for the 90th percentile. The first is our aim, which holds where a memory model can explain the job.
	// The second is for all jobs, since the others pay for their safety with more than that.
	zooTailWaste      = 0.30
	zooTailWasteOfAll = 0.55
	// zooFewestForShares is how many jobs it takes for a share to say more than which jobs were drawn.
	zooFewestForShares = 100
)

func TestZoo(t *testing.T) { playZoo(t, *firstZooSeed, *zooJobCount) }

func playZoo(t *testing.T, first, count uint64) {
	var mu sync.Mutex // guards the scores
	var total, explainable zooScore
	byKind := map[string]*zooScore{}
	t.Run("seed", func(t *testing.T) {
		for seed := first; seed < first+count; seed++ {
			job := drawZooJob(seed)
			if *onlyZooHabit != "" && !job.has(zooHabit(*onlyZooHabit)) {
				continue
			}
			t.Run(fmt.Sprint(seed), func(t *testing.T) {
				t.Parallel()
				score := scoreZooJob(t, seed)
				mu.Lock()
				defer mu.Unlock()
				total.add(score)
				if job.isExplainable() {
					explainable.add(score)
				}
				if byKind[job.kind()] == nil {
					byKind[job.kind()] = new(zooScore)
				}
				byKind[job.kind()].add(score)
			})
		}
	})
	if total.jobs == 0 {
		t.Fatal("no job was scored")
	}
	var table strings.Builder
	total.print(&table)
	table.WriteString("quotas of a job that\n")
	for _, kind := range slices.Sorted(maps.Keys(byKind)) {
		score := byKind[kind]
		fmt.Fprintf(&table, "  %-20s %s; %.1f runs\n", kind, score.ways[byQuota], score.runsPerSweep())
	}
	t.Log(table.String())
	wantWithinZooLimits(t, total, explainable)
}

func scoreZooJob(t *testing.T, seed uint64) zooScore {
	z := newZooRig(t, seed)
	id := z.SweepToy(toyfleet.Matrix{Name: "zoo", Axes: z.job.axes()})
	z.askAboutSizes(zooSizes)
	for range zooSets {
		z.askAboutSets()
	}
	z.askAboutRuns()
	z.score.jobs = 1
	z.score.missedJobs = min(1, len(z.score.misses))
	z.score.runs = len(z.Toy.Runs)
	t.Logf("%s\n%d runs; checked %v; jumps %q\nquotas: %s\n%s", z.job, z.score.runs, z.ListCheckedSizes(id),
		z.DescribeJumps(id), z.score.ways[byQuota], strings.Join(z.score.misses, "\n"))
	return z.score
}

func wantWithinZooLimits(t *testing.T, score, explainable zooScore) {
	if all := score.all(); all.tooLow*zooAnswersPerMiss > all.trusted {
		t.Errorf("%d of %d trusted answers are too low, and 1 in %d may be", all.tooLow, all.trusted, zooAnswersPerMiss)
	}
	if tooLow := score.ways[byQuotaOfRun].tooLow; tooLow > 0 {
		t.Errorf("%d sizes that have run get a trusted quota that is too low", tooLow)
	}
	if score.jobs < zooFewestForShares {
		return
	}
	quotas := score.ways[byQuota]
	if float64(quotas.trusted) < zooLeastTrusted*float64(quotas.asked) {
		t.Errorf("only %d of %d quotas are trusted", quotas.trusted, quotas.asked)
	}
	if quotas.wasteAt(50) > zooMedianWaste || quotas.wasteAt(90) > zooTailWasteOfAll {
		t.Errorf("quotas waste too much: %s", quotas)
	}
	if explained := explainable.ways[byQuota]; explained.wasteAt(90) > zooTailWaste {
		t.Errorf("the quotas of jobs that a memory model can explain waste too much: %s", explained)
	}
}

func TestJobsThatOnceGotTooLittle(t *testing.T) {
	t.Parallel()
	for name, seed := range map[string]uint64{
		"a switch hides the step of a padded batch":    10118,
		"a side has run only at the ends of its steps": 40039,
		"the model mixes up padded batch sizes":        50435,
		"a side has copied its mask only at batch 1":   105000208,
		"a variant follows the padded length":          103000048,
		"a bucket has run only at batch 1":             103000096,
		"a padded tensor also switches by length":      61000054,
		"a job counts its tokens after padding":        106000196,
		"a padded tensor also switches by batch":       61000196,
		"a step's end fragments less than its middle":  61000036,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if score := scoreZooJob(t, seed); len(score.misses) > 0 {
				t.Errorf("%d trusted answers are too low", len(score.misses))
			}
		})
	}
}
