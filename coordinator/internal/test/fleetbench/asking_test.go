//go:build long

package fleetbench

import (
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"net/url"
	"os"
	"slices"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// askedAtRest is for how long the fleets are asked when they have nothing to do.
	askedAtRest = 20 * time.Second
	// Sweeps are repeated until each fleet has answered enoughRounds of questions during them, or mostSweeps times.
	enoughRounds, mostSweeps = 1000, 4
	// sweepLimit is how long a fleet may take to finish what is left of such a sweep.
	sweepLimit = 20 * time.Minute
)

// question is one kind of request.
type question struct {
	name string
	// path returns it for a cell's settings, without those.
	path func(c proto.Cell, l load) string
}

var questions = []question{
	{"quota", func(c proto.Cell, _ load) string { return fmt.Sprintf("/v1/quota?seq_len=%d", c.SeqLen) }},
	{"max-seq-len", func(_ proto.Cell, l load) string {
		return fmt.Sprintf("/v1/quota/max-seq-len?quota_bytes=%d", int64(l.card))
	}},
	{"formula", func(c proto.Cell, _ load) string { return fmt.Sprintf("/v1/formula?seq_len=%d", c.SeqLen) }},
}

// sweptFleet is a fleet that has swept a load.
type sweptFleet struct {
	*fleet
	load load
	// cells are those that it is asked about.
	cells  []proto.Cell
	random *rand.Rand
}

// timings has how long each of a fleet's answers took, by the name of the question.
type timings map[string][]time.Duration

// askRound asks each question about a random cell. The times of refusals are left out.
func (f sweptFleet) askRound(into timings) {
	c := f.cells[f.random.IntN(len(f.cells))]
	job := url.Values{"origin": {"simulated"}, "workload": {c.Workload.Name}, "driver": {c.Driver}}
	for name, value := range c.Env {
		job.Add("env", name+"="+value)
	}
	job.Set("allow_untrusted", "true") // an answer that is not trusted must be timed too
	for _, q := range questions {
		address := f.url + q.path(c, f.load) + "&" + job.Encode()
		began := time.Now()
		answer, err := http.Get(address)
		must(f.b, err)
		_, err = io.Copy(io.Discard, answer.Body)
		took := time.Since(began)
		must(f.b, err)
		must(f.b, answer.Body.Close())
		if answer.StatusCode == http.StatusOK {
			into[q.name] = append(into[q.name], took)
		}
	}
}

// phase has the answers of some fleets, in their order.
type phase struct {
	name    string
	rounds  int
	took    time.Duration
	answers []timings
	// results counts the probes of each fleet's agents meanwhile. To read the metrics of a large fleet instead can take
	// as long as the whole phase.
	results []float64
}

func newPhase(name string, fleets []sweptFleet) *phase {
	p := &phase{name: name, results: make([]float64, len(fleets))}
	for range fleets {
		p.answers = append(p.answers, timings{})
	}
	return p
}

// askInTurn asks one fleet after the other, so that other load on the machine slows them all alike.
func (p *phase) askInTurn(fleets []sweptFleet, goesOn func() bool) {
	for i, f := range fleets {
		p.results[i] -= float64(f.agents.probes.Load())
	}
	began := time.Now()
	for ; goesOn(); p.rounds++ {
		for i, f := range fleets {
			f.askRound(p.answers[i])
		}
	}
	p.took += time.Since(began)
	for i, f := range fleets {
		p.results[i] += float64(f.agents.probes.Load())
	}
}

// askDuringSweeps has each fleet measure its cells with the default settings again, so that its size stays the same. It
// asks until the first of them has made its runs.
func (p *phase) askDuringSweeps(fleets []sweptFleet) {
	var lastProbes []int64
	for _, f := range fleets {
		again := f.load
		again.settings = 1
		before := f.agents.probes.Load()
		submission := api.Submission{Source: again.matrix(), Origin: proto.OriginSimulated}
		submission.Remeasure = true
		submission.Again = true
		_, err := f.client.Submit(f.b.Context(), submission)
		must(f.b, err)
		lastProbes = append(lastProbes, before+int64(2*again.lengths*len(drivers())))
	}
	began := time.Now()
	p.askInTurn(fleets, func() bool {
		for i, f := range fleets {
			if f.agents.probes.Load() >= lastProbes[i] {
				return false
			}
		}
		return time.Since(began) < *window
	})
	for _, f := range fleets {
		if !within(sweepLimit, time.Second, f.hasEndedAllSweeps) {
			f.b.Fatalf("the sweeps of %s cells have not ended after %v", f.load.name, sweepLimit)
		}
	}
}

func (f *fleet) hasEndedAllSweeps() bool {
	list, err := f.client.Sweeps(f.b.Context())
	must(f.b, err)
	return !slices.ContainsFunc(list.Sweeps, func(s registry.Summary) bool { return s.State == registry.SweepRunning })
}

// compareQuestions prints how long the fleets of one build take to answer, each against the first.
func compareQuestions(b *testing.B, build string, fleets []sweptFleet) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintf(w, "\nquestions to %s build, in ms; the fleets are asked in turn\n", build)
	for _, f := range fleets {
		f.rest()
		began := time.Now()
		f.askRound(timings{})
		fmt.Fprintf(w, "%s cells: the first round, which fills the index, took %.2f s\n",
			f.load.name, time.Since(began).Seconds())
		f.rest()
	}
	atRest := newPhase("at rest", fleets)
	began := time.Now()
	atRest.askInTurn(fleets, func() bool { return time.Since(began) < askedAtRest })
	inSweeps := newPhase("in a sweep", fleets)
	for sweeps := 0; sweeps < mostSweeps && inSweeps.rounds < enoughRounds; sweeps++ {
		inSweeps.askDuringSweeps(fleets)
	}
	fmt.Fprintln(w, "when\tquestion\tcells\tresults/s\tanswers\trefused\tp50\tto the first\tp99\tto the first\t")
	atRest.print(w, fleets)
	inSweeps.print(w, fleets)
	must(b, w.Flush())
}

func (p *phase) print(w io.Writer, fleets []sweptFleet) {
	for _, q := range questions {
		for i, f := range fleets {
			times := p.answers[i][q.name]
			fmt.Fprintf(w, "%s\t%s\t%s\t%.0f\t%d\t%d\t", p.name, q.name, f.load.name,
				p.results[i]/p.took.Seconds(), len(times), p.rounds-len(times))
			for _, percent := range []int{50, 99} {
				own := percentile(times, percent)
				fmt.Fprintf(w, "%.2f\t%.2f\t", own, own/percentile(p.answers[0][q.name], percent))
			}
			fmt.Fprintln(w)
		}
	}
}

// percentile returns milliseconds, or 0 if there are no times. It sorts them.
func percentile(times []time.Duration, percent int) float64 {
	if len(times) == 0 {
		return 0
	}
	slices.Sort(times)
	return times[len(times)*percent/100].Seconds() * 1000
}
