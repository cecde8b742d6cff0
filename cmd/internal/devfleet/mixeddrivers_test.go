//go:build long

package devfleet

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/internal/base/freeport"
	"github.com/oomfleet/oomfleet/proto"
)

// rolloutJob is a job that schedulers ask about.
type rolloutJob struct {
	lengths string
	chunk   int
}

// schedulers asks the Slurm table and the webhook, each without naming a driver. Both take estimates.
type schedulers struct {
	*world
	hook   string
	client *http.Client
}

func startSchedulers(w *world) schedulers {
	keys := w.t.TempDir()
	w.cli("secure", "authority", "--dir", keys)
	w.cli("secure", "certificate", "--dir", keys, "--name=hook", "--host=127.0.0.1")
	address, err := freeport.Address()
	if err != nil {
		w.t.Fatal(err)
	}
	begin(w.t, w.program, "webhook", "--server", w.API(), "--format=hami", "--origin=simulated", "--timeout=1m", "--listen", address,
		"--allow-untrusted", "--cert-file", keys+"/hook.pem", "--key-file", keys+"/hook.key")
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(readText(w.t, keys+"/ca.pem")))
	s := schedulers{w, "https://" + address, &http.Client{Transport: &http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots}}}}
	await(w.t, "the webhook is up", func() bool {
		answer, err := s.client.Get(s.hook + "/healthz")
		return err == nil && answer.Body.Close() == nil
	})
	return s
}

func (s schedulers) findNumber(pattern, text string) proto.Bytes {
	s.t.Helper()
	found := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if found == nil {
		s.t.Fatalf("refused: no %s in %s", pattern, text)
	}
	n, _ := strconv.Atoi(found[1])
	return proto.Bytes(n)
}

// reserves returns the GPU memory that Slurm and Kubernetes give a job.
func (s schedulers) reserves(job rolloutJob) (slurm, pod proto.Bytes) {
	file, ends := filepath.Join(s.t.TempDir(), "t.tsv"), strings.Split(job.lengths, "..")
	ask[map[string]any](s.world, "slurm", "table", "--origin=simulated", "--card-memory=32GiB", "--shards-per-gpu=1024",
		"--output", file,
		"--allow-untrusted", "--from", ends[0], "--to", ends[len(ends)-1], "--chunk-size", strconv.Itoa(job.chunk))
	answer, err := s.client.Post(s.hook+"/mutate", "application/json", strings.NewReader(fmt.Sprintf(`{"request": {"operation": "CREATE", "kind": {"kind": "Pod"}, "object": {
		"metadata": {"annotations": {"oomfleet/workload": "esmfold", "oomfleet/seq-len": %q, "oomfleet/chunk-size": "%d"}},
		"spec": {"containers": [{"name": "a", "resources": {"limits": {"nvidia.com/gpu": "1"}}}]}}}}`, job.lengths, job.chunk)))
	if err != nil {
		s.t.Fatal(err)
	}
	defer answer.Body.Close()
	var review struct{ Response struct{ Patch []byte } }
	if err := json.NewDecoder(answer.Body).Decode(&review); err != nil {
		s.t.Fatal(err)
	}
	return s.findNumber(`\n`+job.lengths+`\tshard:(\d+)`, readText(s.t, file)) * 32 * proto.MiB,
		s.findNumber(`gpumem","value":"(\d+)`, string(review.Response.Patch)) * proto.MiB
}

// Eight nodes move to a driver whose context is larger than any margin.
func TestQuotasThroughARollout(t *testing.T) {
	t.Parallel()
	const nodes, growth = 8, 400 * proto.MiB
	// Node n is agent 2n under the old driver, and agent 2n+1 under the new one.
	w := start(t, Config{Agents: 2 * nodes, Lease: 10 * time.Second, Drivers: []config.SimulatedDriver{{Driver: RecordedDriver}, {Driver: heavierDriver, ContextOffset: "400MiB"}}})
	for n := range nodes {
		w.down(agentName(2*n + 1))
	}
	awaitMoved := func(want int) {
		await(t, fmt.Sprint(want, " nodes have the new driver"), func() bool {
			list, err := w.client().Agents(t.Context())
			return err == nil && len(slices.DeleteFunc(list.Agents, func(a proto.AgentInfo) bool { return a.Stack.Driver != heavierDriver })) == want
		})
	}
	awaitMoved(0)
	w.finish(w.submitLengths(RecordedDriver, "512", "--set=axes.chunk_size=64")) // only ever under the old driver
	w.finish(w.submitLengths("installed", "128,192,256,320,384"))
	// Answers cover the stopped agents' larger context until those are forgotten. Their time offline only starts to
	// count at the leader's next audit.
	await(t, "the stopped agents are forgotten", func() bool {
		w.cli("agents", "forget", "--offline-for", "1ms")
		list, err := w.client().AllAgents(t.Context())
		return err == nil && len(list.Agents) == nodes
	})
	s := startSchedulers(w)
	jobs, before := []rolloutJob{{"384", 0}, {"700", 0}, {"512", 64}, {"200..201", 0}}, map[rolloutJob]proto.Bytes{}
	for _, job := range jobs {
		_, before[job] = s.reserves(job)
	}
	askAll := func(more proto.Bytes) {
		for _, job := range jobs {
			slurm, pod := s.reserves(job)
			// The fleet's own runs under the new driver may replace a replay's margin.
			if least, most := before[job]+more-32*proto.MiB, before[job]+growth+128*proto.MiB; min(slurm, pod) < least || max(slurm, pod) > most {
				t.Errorf("%+v gets %s from Slurm and %s as a pod, want %s to %s", job, slurm, pod, least, most)
			}
		}
	}
	w.gate.close() // the new driver is in service before anything has run under it
	for n := range nodes {
		w.down(agentName(2 * n))
		w.up(agentName(2*n + 1))
		if awaitMoved(n + 1); n == 0 {
			askAll(0)
			w.gate.open()
			await(t, "the verdict is in", func() bool {
				askAll(0)
				list := strings.Join(strings.Fields(w.cli("matrix", "list").out), " ")
				return strings.Contains(list, "reserves by 400 MiB")
			})
		}
		askAll(growth)
	}
	got := w.cli("matrix", "diff", "nightly")
	unwrapped := strings.Join(strings.Fields(got.out), " ")
	if got.code != 3 || !strings.Contains(unwrapped, "reserves by 400 MiB") {
		t.Errorf("matrix diff: exit code %d, %s%s", got.code, got.out, got.errors)
	}
	slurm, pod := s.reserves(jobs[2])
	w.finish(w.submitLengths(heavierDriver, "512", "--set=axes.chunk_size=64"))
	need := w.awaitQuota("seq_len=512&chunk_size=64&margin_bytes=0&driver=" + heavierDriver).Reserve
	if min(slurm, pod) < need {
		t.Errorf("%s and %s were carried over, and runs under the new driver need %s", slurm, pod, need)
	}
}
