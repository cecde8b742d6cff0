package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/cmd/internal/cli"
	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/security/certs"
	"github.com/oomfleet/oomfleet/internal/test/quotatest"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// sweepJob adds a finished sweep of one cell of the workload "job", with a constant formula for its reserve.
func sweepJob(w *quotatest.World, origin proto.Origin, gpu, driver string, boundary proto.Bytes) {
	cell := quotatest.Cell(256, 1, 0)
	cell.Workload, cell.GPU, cell.Driver = proto.Workload{Name: "job"}, gpu, driver
	sweepCell(w, origin, cell, boundary)
}

// sweepCell gives a cell a tested boundary and a formula.
func sweepCell(w *quotatest.World, origin proto.Origin, cell proto.Cell, boundary proto.Bytes) {
	gpu := cell.GPU
	driver := cell.Driver
	key, process := registry.Key{Origin: origin, Cell: cell.ID()}, boundary+600*proto.MiB
	w.Apply(registry.Command{AddSweep: &registry.AddSweep{ID: proto.MatrixID("job-" + cell.ID()), Name: "job", Origin: origin, Cells: []proto.Cell{cell},
		Source: "matrix", Search: proto.Search{Strategy: proto.StrategyPredict, Certify: proto.CertifyEdges}}})
	task := w.Apply(registry.Command{Issue: &registry.Issue{Seen: w.View().AppliedIndex,
		Requests: []registry.IssueRequest{{Key: key, Kind: proto.TaskRecord, TimeoutSeconds: 60}}}}).Issued[0]
	w.Apply(registry.Command{TakeResult: &registry.TakeResult{Result: proto.Result{Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID,
		Origin: origin, Kind: task.Kind, Agent: "gpu-1", Outcome: proto.OutcomePass, Stack: proto.Stack{GPU: gpu, Driver: driver, Torch: "2.11.0"},
		Card:     proto.Card{UUID: "GPU-1", Total: 24 * proto.GiB},
		Evidence: proto.Evidence{Trace: &proto.TraceRef{Digest: proto.Digest(strings.Repeat("a", 64))}, Meters: proto.Meters{PeakAllocated: &boundary, PeakReserved: &boundary, ProcessPeak: &process}}}}})
	w.Apply(registry.Command{Settle: &registry.Settle{Key: key, Runs: 1,
		Settlement: registry.Settlement{State: proto.CellCertified, Boundary: proto.Boundary{Boundary: boundary, LowestPass: boundary, BandsKnown: true}}}})
	record := w.View().Records.Get(key)
	w.Apply(registry.Command{SetCoefficients: &registry.SetCoefficients{Key: registry.GroupOf(record), Evidence: []proto.TaskID{task.ID},
		Models: []proto.Coefficients{{Group: record.Group(), QuotaKind: cell.QuotaKind, Origin: origin, Target: proto.TargetReserve,
			Terms: []proto.Term{{Name: "fixed", Value: float64(process + proto.GiB)}}, Domain: proto.Domain{SeqLen: proto.Range{256, 256}, Batch: proto.Range{1, 1}}}}}})
}

// startWebhook runs the webhook until the test ends, and returns a function that gets its answer for a pod.
func startWebhook(t *testing.T) func(annotations string) string {
	admit := startWebhookWith(t)
	return func(annotations string) string {
		patch := admit(`"oomfleet/workload": "job", "oomfleet/seq-len": "256"` + annotations)
		return regexp.MustCompile(`gpumem","value":"\d+`).FindString(patch)
	}
}

// startWebhookWith is startWebhook with more flags. Its function takes all annotations, and returns the whole patch.
func startWebhookWith(t *testing.T, flags ...string) func(annotations string) string {
	admit := startWebhookForEnv(t, flags...)
	return func(annotations string) string { return admit(annotations, "") }
}

// startWebhookForEnv is startWebhookWith for pods that also have items in their container's env.
func startWebhookForEnv(t *testing.T, flags ...string) func(annotations, env string) string {
	keys := t.TempDir()
	fleetctl(t, "secure", "authority", "--dir", keys)
	fleetctl(t, "secure", "certificate", "--dir", keys, "--name=hook", "--host=127.0.0.1")
	trusted, err := certs.Files{CA: keys + "/ca.pem"}.Client()
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	log, logWriter := io.Pipe()
	go func() {
		defer logWriter.Close()
		args := []string{"webhook", "--format=hami", "--timeout=1m", "--listen=127.0.0.1:0",
			"--cert-file", keys + "/hook.pem", "--key-file", keys + "/hook.key"}
		program().Run(ctx, append(args, flags...),
			cli.Streams{In: strings.NewReader(""), Out: io.Discard, Err: logWriter})
	}()
	first, _ := bufio.NewReader(log).ReadString('\n')
	ended := make(chan struct{})
	go func() { io.Copy(io.Discard, log); close(ended) }()
	t.Cleanup(func() { stop(); <-ended })
	address := regexp.MustCompile(`127\.0\.0\.1:\d+`).FindString(first)
	client := &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: trusted}}
	return func(annotations, env string) string {
		answer, err := client.Post("https://"+address+"/mutate", "application/json", strings.NewReader(fmt.Sprintf(`{"request": {"operation": "CREATE",
			"kind": {"kind": "Pod"}, "object": {"metadata": {"annotations": {%s}},
			"spec": {"containers": [{"name": "a", "env": [%s],
			"resources": {"limits": {"nvidia.com/gpu": "1"}}}]}}}}`, annotations, env)))
		if err != nil {
			t.Fatalf("%v; the webhook said %s", err, first)
		}
		defer answer.Body.Close()
		var review struct{ Response struct{ Patch []byte } }
		if err := json.NewDecoder(answer.Body).Decode(&review); err != nil {
			t.Fatal(err)
		}
		return string(review.Response.Patch)
	}
}

func TestAForecastLimitsNoRealJob(t *testing.T) {
	const owned, planned = "NVIDIA GeForce RTX 4090", "NVIDIA GeForce RTX 5090"
	w := serveWorld(t, traceDir)
	sweepJob(w, proto.OriginMeasured, owned, "580.1", 2*proto.GiB)
	admit, file := startWebhook(t), filepath.Join(t.TempDir(), "job.tsv")
	limits := func() string {
		_, errs, code := fleetctl(t, "slurm", "table", "--workload=job", "--output", file, "--from=256", "--to=256",
			"--shards-per-gpu=96")
		table, errTable := os.ReadFile(file)
		_, rows, _ := strings.Cut(string(table), "\n")
		reserve, errFormula := formula.Client{}.Fetch(t.Context(), formula.Query{Workload: "job"})
		pod := admit("")
		if err := errors.Join(errTable, errFormula); code != exitcode.OK || err != nil || pod == "" {
			t.Fatalf("exit code %d, %s, %v, pod %q", code, errs, err, pod)
		}
		return fmt.Sprint(rows, reserve.Pieces, pod, admit(`, "oomfleet/gpu": "RTX 5090"`))
	}
	want := limits()
	sweepJob(w, proto.OriginSimulated, owned, "0.0.0-virtual", 4*proto.GiB)
	sweepJob(w, proto.OriginSimulated, planned, "0.0.0-virtual", 4*proto.GiB)
	if got := limits(); got != want {
		t.Errorf("before the forecast, real jobs got\n%s\nand now they get\n%s", want, got)
	}
	out, errs, code := fleetctl(t, "matrix", "diff", "job")
	_, belowStanding, _ := strings.Cut(out, "\n\n")
	const start = "Card RTX 4090 to virtual RTX 5090 (job, forecast)\n" +
		"Forecast: raise the cap of L256 B1 from 2070 to 4138 MiB"
	if code != exitcode.Partial || !strings.HasPrefix(belowStanding, start) {
		t.Errorf("exit code %d: %s%s", code, out, errs)
	}
}
