//go:build long

package fleetbench

import (
	"encoding/json"
	"fmt"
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

// wholeLimit is how long a sweep and its formulas may take, on an overloaded machine too.
const wholeLimit = 30 * time.Minute

// wholeLoad is an ordinary sweep, which is measured until its formulas are final.
type wholeLoad struct {
	name, matrix string
	play         job
}

const (
	esmfoldSizes  = "seq_len: [128, 256, 384], batch: [1, 2]"
	trainingSizes = "seq_len: [128, 192, 256, 320, 384], batch: [2, 4]"
)

func writeMatrix(workload, axes string) string {
	return fmt.Sprintf("{apiVersion: oomfleet/v1, name: bench, workload: {name: %q}, target: {gpu: %s}, "+
		"axes: {%s, driver: [%s]}}", workload, gpu, axes, drivers()[0])
}

func wholeLoads(b *testing.B) []wholeLoad {
	demo, err := os.ReadFile("../../../../deploy/examples/esmfold-small.yaml")
	must(b, err)
	const article = `{PYTORCH_CUDA_ALLOC_CONF: "expandable_segments:True,max_split_size_mb:128", ` +
		`CUBLAS_WORKSPACE_CONFIG: ":4096:8"}`
	return []wholeLoad{
		{"demo", string(demo), playESMFold},
		{"default", writeMatrix("esmfold", esmfoldSizes), playESMFold},
		{"article", writeMatrix("esmfold", esmfoldSizes+", env: ["+article+"]"), playESMFold},
		{"training", writeMatrix("gpt:train", trainingSizes), playTraining},
	}
}

// wholeCost is what the coordinator and the queue spent on a sweep, and what the GPUs would have.
type wholeCost struct {
	cells                        int
	processorSeconds, gpuSeconds float64
	// waste is the median share by which the formulas for the cap lie above the boundary.
	waste float64
	// runsPerGroup includes the check runs.
	runsPerGroup float64
}

// compareWholeCosts prints the cost of each load under this build, and under the other if there is one.
func compareWholeCosts(b *testing.B, loads []wholeLoad) {
	w := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(w, "sweep\tbuild\tcells\tprocessor s\tGPU s a cell\tH200s a processor\twaste %\truns a group\t"+
		"to the other\t")
	printRow := func(l wholeLoad, build string, c wholeCost, ratio string) {
		fmt.Fprintf(w, "%s\t%s\t%d\t%.1f\t%.1f\t%.1f\t%.2f\t%.1f\t%s\t\n", l.name, build, c.cells, c.processorSeconds,
			c.gpuSeconds/float64(c.cells), c.gpuSeconds/c.processorSeconds, 100*c.waste, c.runsPerGroup, ratio)
	}
	for _, l := range loads {
		this := measureWholeCost(b, l, "this", *fleetctl)
		if *beside == "" {
			printRow(l, "this", this, "-")
			continue
		}
		other := measureWholeCost(b, l, "other", *beside)
		printRow(l, "this", this, fmt.Sprintf("%.2f", this.processorSeconds/other.processorSeconds))
		printRow(l, "other", other, "-")
	}
	fmt.Println("\nthe whole cost, with replays, memory models, check runs and fits; the GPUs are simulated")
	must(b, w.Flush())
}

func measureWholeCost(b *testing.B, l wholeLoad, build, program string) (cost wholeCost) {
	ok := b.Run(l.name+"/"+build, func(b *testing.B) {
		cost = startFleet(b, program, l.play).sweepWhole(l)
		b.ReportMetric(cost.processorSeconds/float64(cost.cells), "cpu-s/cell")
	})
	if !ok {
		b.FailNow()
	}
	return cost
}

func (f *fleet) sweepWhole(l wholeLoad) wholeCost {
	b := f.b
	before := f.usedSince(usage{})
	reply, err := f.client.Submit(b.Context(), api.Submission{Source: l.matrix, Origin: proto.OriginSimulated})
	must(b, err)
	if !within(wholeLimit, time.Second, func() bool { return b.Failed() || f.hasFinalFormulas(reply.Matrix.ID) }) {
		b.Fatalf("no checked formulas after %v", wholeLimit)
	}
	f.rest()
	used := f.usedSince(before)
	report, err := f.client.Sweep(b.Context(), reply.Matrix.ID)
	must(b, err)
	if report.Counts.Certified != reply.New {
		b.Fatalf("not all cells are certified: %+v", report.Counts)
	}
	return wholeCost{
		cells:            reply.New,
		processorSeconds: (used.coordinator + used.queue).Seconds(),
		gpuSeconds:       time.Duration(f.agents.busy.Load()).Seconds(),
		waste:            f.measureWaste(l.play),
		runsPerGroup:     f.runs() / float64(f.countGroups()),
	}
}

// countGroups returns how many groups have formulas for the cap.
func (f *fleet) countGroups() int {
	list, err := f.client.Coefficients(f.b.Context(), url.Values{"origin": {"simulated"}, "target": {proto.TargetCap}})
	must(f.b, err)
	groups := map[registry.GroupKey]bool{}
	for _, c := range list.Coefficients {
		groups[registry.KeyOf(c)] = true
	}
	return len(groups)
}

// hasFinalFormulas reports whether a sweep has ended with formulas for the reserve, which are tested and no drafts.
func (f *fleet) hasFinalFormulas(sweep proto.MatrixID) bool {
	report, err := f.client.Sweep(f.b.Context(), sweep)
	must(f.b, err)
	if report.State != registry.SweepSettled || len(report.Missing) > 0 {
		return false
	}
	query := url.Values{"origin": {"simulated"}, "target": {proto.TargetReserve}}
	list, err := f.client.Coefficients(f.b.Context(), query)
	if err != nil { // there are none yet
		return false
	}
	isUnfinished := func(c proto.Coefficients) bool {
		var model proto.LimitModel
		must(f.b, json.Unmarshal(c.Model, &model))
		return model.Draft || !model.Checked.Passed()
	}
	return len(list.Coefficients) > 0 && !slices.ContainsFunc(list.Coefficients, isUnfinished)
}
