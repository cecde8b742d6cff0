//go:build nightly

package histories

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator/internal/test/toyfleet"
	"github.com/oomfleet/oomfleet/proto"
)

var comparedHistories = flag.Uint64("compare.n", 10, "how many histories of each kind to compare with the last release")

// question is one request to both builds.
type question struct {
	path          string
	length, batch int
}

// listQuestions asks for the quota and the formula of each size, under each list of drivers.
func listQuestions(job string, lengths, batches []int) (questions []question) {
	for _, driver := range []string{"all", sim.Driver, "all,590.44"} {
		for _, length := range lengths {
			for _, batch := range batches {
				query := fmt.Sprintf("?%s&origin=simulated&driver=%s&seq_len=%d&batch=%d", job, driver, length, batch)
				for _, path := range []string{
					"/v1/quota" + query,
					"/v1/formula" + query,
					"/v1/formula" + query + "&revision=1",
				} {
					questions = append(questions, question{path, length, batch})
				}
			}
		}
	}
	return questions
}

// differences counts those between two builds by their kind.
type differences struct {
	builds           *builds
	answers, trusted int
	kinds            map[string]int
	examples         map[string]string
}

// compare saves a fleet's data, and asks both builds about it.
func (c *differences) compare(r *toyfleet.Rig, questions []question) {
	folder := c.builds.save(r)
	ask := func(address, path string) reply {
		got := reply{text: c.builds.get(address, folder, path)}
		r.Must(json.Unmarshal(got.text, &got))
		return got
	}
	for _, q := range questions {
		old := ask(c.builds.old, q.path+withEstimates)
		now := ask(c.builds.now, q.path+withEstimates)
		c.count(r.T.Name(), q, old, now)

		usual := ask(c.builds.now, q.path)
		if hasAmount := usual.Code == ""; hasAmount != now.Trusted {
			r.T.Errorf("%s has the code %q, and with estimates it is %s", q.path, usual.Code, now.text)
		}
	}
}

func (c *differences) count(history string, q question, old, now reply) {
	c.answers++
	if old.Trusted && now.Trusted {
		c.trusted++
	}
	for _, kind := range listDifferences(q, old, now) {
		c.kinds[kind]++
		if c.examples[kind] == "" {
			c.examples[kind] = fmt.Sprintf("%s, %s\n  was %s  is  %s", history, q.path, old.text, now.text)
		}
	}
}

// leastTrustedPerSeed keeps the comparison from resting on estimates, which may differ.
const leastTrustedPerSeed = 200

// TestAnswersMatchTheLastRelease opens the data of random histories with the last release and with this build, asks
// both the same questions, and lists every kind of difference. It needs the repository's history. To show that a change
// leaves all trusted answers as they were, name the commit before it with -compare.with.
func TestAnswersMatchTheLastRelease(t *testing.T) {
	c := differences{builds: startBuilds(t), kinds: map[string]int{}, examples: map[string]string{}}
	memory := toyfleet.NewCardMemory()
	needs := measureNeeds(t, memory, toyfleet.SmallScript)
	for seed := *firstHistory; seed < *firstHistory+*comparedHistories; seed++ {
		t.Run(fmt.Sprint("runs ", seed), func(t *testing.T) { c.playRuns(t, seed) })
		t.Run(fmt.Sprint("drivers ", seed), func(t *testing.T) { c.playDrivers(t, seed) })
		t.Run(fmt.Sprint("GPUs ", seed), func(t *testing.T) {
			h := newHistory(t, memory, seed)
			h.needs = needs
			c.playGPUs(h)
		})
		t.Run(fmt.Sprint("reports ", seed), func(t *testing.T) { c.playReports(t, memory, seed) })
	}
	t.Logf("%d answers were compared, of which both builds trust %d", c.answers, c.trusted)
	if least := leastTrustedPerSeed * int(*comparedHistories); c.trusted < least {
		t.Errorf("only %d trusted answers were compared, want at least %d", c.trusted, least)
	}
	for _, kind := range slices.Sorted(maps.Keys(c.kinds)) {
		if why := explainDifference(kind); why != "" {
			t.Logf("%6d  %s (%s)", c.kinds[kind], kind, why)
		} else {
			t.Errorf("%6d  %s, as in %s", c.kinds[kind], kind, c.examples[kind])
		}
	}
}

func (c *differences) playRuns(t *testing.T, seed uint64) {
	h := newRunHistory(t, seed)
	keepToOldBuild(h.Rig)
	draw := rand.New(rand.NewPCG(seed, 0))
	h.afterStep = func() {
		if draw.IntN(8) == 0 {
			c.compare(h.Rig, drawToyQuestions(draw))
		}
	}
	h.play(12)

	h.afterStep = func() {}
	h.Toy.Noise = nil
	for team, m := range h.matrices {
		if m.Name != "" {
			m.Remeasure = true
			h.submitFor(team, m)
		}
	}
	c.sweepAndCompare(h.Rig, draw, toyfleet.Matrix{Name: "all", Axes: wholeRange})
}

// wholeRange has the corners of all sizes that the teams of a history sweep.
var wholeRange = fmt.Sprintf("seq_len: [%d, 60, %d], batch: [1, %d]", shortestSwept, longestSwept, largestSwept)

// drawToyQuestions asks about sizes in and near that range.
func drawToyQuestions(draw *rand.Rand) []question {
	var lengths []int
	for range 6 {
		lengths = append(lengths, shortestSwept-4+draw.IntN(longestSwept-shortestSwept+8))
	}
	return listQuestions("workload="+toyfleet.Workload, lengths, []int{1, 2 + draw.IntN(largestSwept-1)})
}

// sweepAndCompare compares once the fleet has settled, when most answers are trusted.
func (c *differences) sweepAndCompare(r *toyfleet.Rig, draw *rand.Rand, m toyfleet.Matrix) {
	r.SweepToy(m)
	c.compare(r, drawToyQuestions(draw))
	c.compare(r, drawToyQuestions(draw))
}

// playDrivers upgrades a GPU to a driver under which the job needs more, inside the allocator and outside. The job is
// then swept there at a few sizes, and at last at all.
func (c *differences) playDrivers(t *testing.T, seed uint64) {
	draw := rand.New(rand.NewPCG(seed, 1))
	r := toyfleet.NewToyRig(t, toyfleet.SameDriver(2)...)
	keepToOldBuild(r)
	r.Toy.DriverActivations = proto.Bytes(1+draw.IntN(4)) * proto.MiB
	c.sweepAndCompare(r, draw, toyfleet.Matrix{Name: "all", Axes: wholeRange})

	r.GPUs[1].Driver = toyfleet.NextDriver
	r.GPUs[1].ContextOffset = proto.Bytes(1+draw.IntN(8)) * 48 * proto.MiB
	r.Settle()
	c.compare(r, drawToyQuestions(draw))
	c.sweepAndCompare(r, draw, toyfleet.Matrix{Name: "short", Axes: "seq_len: [32, 40], batch: 1"})
	c.sweepAndCompare(r, draw, toyfleet.Matrix{Name: "all", Axes: wholeRange})
}

func (c *differences) playGPUs(h *history) {
	keepToOldBuild(h.Rig)
	h.sweepOne("short", false)
	h.sweepOne("long", false)
	h.Settle()
	questions := listQuestions("gpu="+strings.ReplaceAll(sim.GPU, " ", "+"), []int{64, 67}, []int{1})
	for range 12 {
		h.takeStep()
		h.Step()
		c.compare(h.Rig, questions)
		h.rest()
		c.compare(h.Rig, questions)
	}
	h.finish()
	c.compare(h.Rig, questions)
}

func (c *differences) playReports(t *testing.T, memory *toyfleet.CardMemory, seed uint64) {
	h := newReportHistory(t, memory, seed)
	keepToOldBuild(h.Rig)
	h.begin()
	questions := listQuestions("workload=esmfold", []int{63, 64, 66, 68, 71, 73}, []int{1})
	for range 8 {
		h.takeStep()
		for range 3 {
			h.Step()
			c.compare(h.Rig, questions)
		}
		h.Settle()
		c.compare(h.Rig, questions)
	}
}
