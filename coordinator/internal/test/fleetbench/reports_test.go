//go:build long

package fleetbench

import (
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"text/tabwriter"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// reportTokens is how many tokens it takes to send a million reports without meeting their rate limit.
	reportTokens = 500
	senders      = 4
)

// reportFleet is a coordinator that wants tokens, and has swept one small job.
type reportFleet struct {
	fleet
	raftDir string
	tokens  []string
	http    *http.Client
}

func startReportFleet(b *testing.B) *reportFleet {
	data := b.TempDir()
	traces := b.TempDir()
	f := &reportFleet{fleet: fleet{b: b, url: "http://" + freeAddress(b)}, raftDir: filepath.Join(data, "a")}
	f.http = &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: senders}}
	admin := f.writeTokens(filepath.Join(data, "tokens"))
	_, queue := startQueue(b, *fleetctl)
	const form = `{apiVersion: oomfleet/v1, queue: {url: %q}, traces: {dir: %q}, api: {tokens_file: %q},
  coordinators: [{id: a, raft: %q, api: %q, data_dir: %q}]}`
	config := fmt.Appendf(nil, form, queue, traces, filepath.Join(data, "tokens"), freeAddress(b), f.url, f.raftDir)
	must(b, os.WriteFile(filepath.Join(data, "fleet.yaml"), config, 0o600))
	f.coordinator, _ = start(b, *fleetctl, "coordinator", "--config", filepath.Join(data, "fleet.yaml"), "--child")
	client, err := api.NewClient(f.url)
	must(b, err)
	f.client, err = client.With(api.Access{Token: admin})
	must(b, err)
	f.agents = startAgents(b, queue, traces, nil)
	matrix := load{workload: `{name: "block:run"}`, lengths: 20, settings: 1}.matrix()
	isSwept := func() bool {
		reply, err := f.client.Submit(b.Context(), api.Submission{Source: matrix, Origin: proto.OriginSimulated})
		if err != nil {
			return false
		}
		report, err := f.client.Sweep(b.Context(), reply.Matrix.ID)
		return err == nil && report.State == "settled"
	}
	if !within(5*time.Minute, time.Second, isSwept) {
		b.Fatal("the sweep has not ended")
	}
	f.rest()
	return f
}

// writeTokens creates the jobs' tokens, and returns an admin's.
func (f *reportFleet) writeTokens(path string) api.Token {
	admin, holder, err := apiserver.NewToken("admin", apiserver.RoleAdmin, time.Time{})
	must(f.b, err)
	lines := []string{holder.Line()}
	for i := range reportTokens {
		token, holder, err := apiserver.NewToken(fmt.Sprint("job-", i), apiserver.RoleJob, time.Time{})
		must(f.b, err)
		f.tokens = append(f.tokens, token.Reveal())
		lines = append(lines, holder.Line())
	}
	must(f.b, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return admin
}

// sendMany sends numbered requests over several connections, and returns how many were answered in a second.
func (f *reportFleet) sendMany(count int, request func(i int) (method, path, body string)) float64 {
	began := time.Now()
	var sending sync.WaitGroup
	for sender := range senders {
		sending.Go(func() {
			for i := sender; i < count && !f.b.Failed(); i += senders {
				method, path, body := request(i)
				if err := f.send(f.tokens[i%reportTokens], method, path, body); err != nil {
					f.b.Error(err)
				}
			}
		})
	}
	sending.Wait()
	return float64(count) / time.Since(began).Seconds()
}

func (f *reportFleet) send(token, method, path, body string) error {
	request, err := http.NewRequest(method, f.url+path, strings.NewReader(body))
	if err != nil {
		return err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	request.Header.Set("Content-Type", "application/json")
	answer, err := f.http.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	text, err := io.ReadAll(answer.Body)
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("%s: %s", answer.Status, text)
	}
	return err
}

func askQuota(i int) (method, path, body string) {
	const form = "/v1/quota?workload=block:run&origin=simulated&allow_untrusted=true&driver=%s&seq_len=%d"
	return "GET", fmt.Sprintf(form, drivers()[0], 128+i%20), ""
}

// reportPass is a passing job on a host of its own, so that nothing stays small by repeating.
func reportPass(i int) (method, path, body string) {
	const form = `{"question": {"workload": "block:run", "gpu": %[1]q, "driver": %[2]q, "seq_len": %[3]d, "batch": 1},
"cap_bytes": 1073741824, "peak_allocated_bytes": %[4]d, "outcome": "passed", "host": "node-%[4]d", "gpu": %[1]q,
"driver": %[2]q, "torch": "2.11.0+cu130"}`
	return "POST", "/v1/reports", fmt.Sprintf(form, gpu, drivers()[0], 128+i%20, 1+i)
}

func (f *reportFleet) raftKiB() (size int64) {
	must(f.b, filepath.WalkDir(f.raftDir, func(_ string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		info, err := entry.Info()
		if err == nil {
			size += info.Size()
		}
		return err
	}))
	return size >> 10
}

// BenchmarkReports measures reports beside quotas on one coordinator, and what the import hook costs a job.
func BenchmarkReports(b *testing.B) {
	if *fleetctl == "" {
		b.Fatal("no -fleetctl: run make bench-reports")
	}
	f := startReportFleet(b)
	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprintln(table, "reports\treports/s\tquotas/s\tratio\tpeak MiB\traft index\traft KiB\t")
	sent := 0
	for _, total := range []int{0, 100_000, 1_000_000} {
		reports := f.sendMany(total-sent, reportPass)
		quotas := f.sendMany(20_000, askQuota)
		sent = total
		status, err := f.client.Sweeps(b.Context())
		must(b, err)
		fmt.Fprintf(table, "%d\t%.0f\t%.0f\t%.2f\t%d\t%d\t%d\t\n",
			total, reports, quotas, reports/quotas, peakMiB(b, f.coordinator), status.AppliedIndex, f.raftKiB())
	}
	must(b, table.Flush())
	f.measureHook()
}
