//go:build long

package fleetbench

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

var (
	fleetctl = flag.String("fleetctl", "", "the program that is measured")
	beside   = flag.String("beside", "", "another build of it, measured in turn")
	loads    = flag.String("cells", "default,article,training,esmfold,1000,10000,100000", "the loads; see doc.go")
	window   = flag.Duration("window", 3*time.Minute, "how long a sweep may run; a sixth of it for the other build, without replay")
)

// load is a matrix under two drivers.
type load struct {
	name, workload    string
	lengths, settings int
	// card holds some of the lengths, and not all.
	card proto.Bytes
}

func loadOf(name string) (load, error) {
	if name == "esmfold" {
		return load{"898 ESMFold", "{name: esmfold, params: {model: esmfold_v1, weights: random, stem: bfloat16, trunk: float32, recycles: 1}}", 449, 1, 12 * proto.GiB}, nil
	}
	n, err := strconv.Atoi(name)
	if err != nil || n < 1000 || n > 100_000 || n%1000 != 0 {
		const known = "demo, default, article, training, settings, settings-training, esmfold, " +
			"or whole thousands of cells up to 100000"
		return load{}, fmt.Errorf("a load is %s, not %q", known, name)
	}
	return load{name, `{name: "block:run"}`, 500, n / 1000, 800 * proto.MiB}, nil
}

func (l load) replays() bool { return strings.Contains(l.workload, "esmfold") }

func (l load) matrix() string {
	var lengths []string
	for i := range l.lengths {
		lengths = append(lengths, strconv.Itoa(128+i))
	}
	settings := []string{"{}"}
	for i := 1; i < l.settings; i++ {
		settings = append(settings, fmt.Sprintf(`{PYTORCH_CUDA_ALLOC_CONF: "max_split_size_mb:%d"}`, 20+i))
	}
	return fmt.Sprintf(`apiVersion: oomfleet/v1
name: bench
workload: %s
target: {gpu: %s}
axes: {seq_len: [%s], driver: [%s], env: [%s]}
limits: {max_cells: 100000}
`, l.workload, gpu, strings.Join(lengths, ", "), strings.Join(drivers(), ", "), strings.Join(settings, ", "))
}

// result is what one build made of one load.
type result struct {
	cells float64
	// cut: the window ended the sweep.
	cut  bool
	took time.Duration
	usage
	peakMiB int
}

// perCell is in milliseconds.
func (r result) perCell(d time.Duration) float64 { return d.Seconds() * 1000 / r.cells }

func (r result) both() float64 { return r.perCell(r.coordinator + r.queue) }

func BenchmarkFleet(b *testing.B) {
	if *fleetctl == "" {
		b.Fatal("no -fleetctl: run make bench-fleet")
	}
	var all []load
	var whole []wholeLoad
	known := wholeLoads(b)
	for name := range strings.SplitSeq(*loads, ",") {
		if strings.HasPrefix(name, "settings") {
			compareSettings(b, name)
			continue
		}
		i := slices.IndexFunc(known, func(l wholeLoad) bool { return l.name == name })
		if i >= 0 {
			whole = append(whole, known[i])
			continue
		}
		l, err := loadOf(name)
		if err != nil {
			b.Fatal(err)
		}
		all = append(all, l)
	}
	if len(whole) > 0 {
		compareWholeCosts(b, whole)
	}
	if len(all) > 0 {
		compareLargeSweeps(b, all)
	}
}

func compareLargeSweeps(b *testing.B, all []load) {
	t := table{Writer: tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)}
	t.fleets = map[string][]sweptFleet{}
	fmt.Fprintln(t, "cells\tbuild\tdone\tcells/s\tcoordinator\tqueue\tboth\tagents\tpeak MiB\t")
	for _, l := range all {
		this := t.measure(b, l, "this", *fleetctl)
		if *beside != "" {
			t.ratio(l.name+", this build to the other", this, t.measure(b, l, "other", *beside))
		}
		switch {
		case l.replays():
		case t.firstName == "":
			t.first, t.firstName = this, l.name
		default:
			t.ratio(l.name+" to "+t.firstName+" cells", this, t.first)
		}
	}
	if t.firstName != "" {
		l, _ := loadOf(t.firstName)
		again := t.measure(b, l, "again", *fleetctl)
		t.ratio("the machine's noise, "+l.name+" cells again to the first time", again, t.first)
	}
	fmt.Printf("\nsimulated agents, %d cores; processor time in ms a cell\n", runtime.NumCPU())
	fmt.Fprintln(t, strings.Join(t.ratios, "\n"))
	if t.cut {
		fmt.Fprintf(t, "* an estimate: the sweep was cut off after %v (the other build without replay: %v), and two runs count as a cell\n", *window, *window/6)
	}
	tasks, entries := bareQueue(b), bareLog(b)
	fmt.Fprintf(t, "bare nats.go: %.0f messages/s published, pulled and acked; a cell takes 4, so %.0f cells/s\n", tasks, tasks/4)
	fmt.Fprintf(t, "bare raft-wal: %.0f entries/s, one an append; a cell takes up to 6, so %.0f cells/s\n", entries, entries/6)
	must(b, t.Flush())
	if t.firstName != "" {
		compareQuestions(b, "this", t.fleets["this"])
	}
	if t.firstName != "" && *beside != "" {
		compareQuestions(b, "the other", t.fleets["other"])
	}
}

// table gathers the rows, and the ratios that stand below them.
type table struct {
	*tabwriter.Writer
	ratios []string
	cut    bool
	// first is the first load without replay, which the others are held against.
	first     result
	firstName string
	// fleets are those that have swept such loads, by their build. They go on running, to be asked at the end.
	fleets map[string][]sweptFleet
}

func (t *table) measure(b *testing.B, l load, build, program string) (r result) {
	limit := *window
	if build == "other" && !l.replays() {
		limit /= 6
	}
	f := startFleet(b, program, nil)
	r = f.sweep(l, limit)
	if b.Failed() {
		b.FailNow()
	}
	if cells := f.agents.listPassed(); !l.replays() && len(cells) > 0 {
		t.fleets[build] = append(t.fleets[build], sweptFleet{f, l, cells, rand.New(rand.NewPCG(1, 1))})
	}
	f.rest()
	t.cut = t.cut || r.cut
	fmt.Fprintf(t, "%s\t%s\t%.0f%s\t%.1f\t", l.name, build, r.cells, mark(r.cut), r.cells/r.took.Seconds())
	fmt.Fprintf(t, "%.2f\t%.2f\t%.2f\t", r.perCell(r.coordinator), r.perCell(r.queue), r.both())
	fmt.Fprintf(t, "%.2f\t%d\t\n", r.perCell(r.agents), r.peakMiB)
	return r
}

func (t *table) ratio(what string, a, b result) {
	t.ratios = append(t.ratios, fmt.Sprintf("%s: both %.3g%s", what, a.both()/b.both(), mark(a.cut || b.cut)))
}

func mark(cut bool) string {
	if cut {
		return "*"
	}
	return ""
}

func must(b *testing.B, err error) {
	b.Helper()
	if err != nil {
		b.Fatal(err)
	}
}
