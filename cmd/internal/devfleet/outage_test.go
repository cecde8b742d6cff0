//go:build long

package devfleet

import (
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// submitLengths submits the nightly example with other lengths, for one driver.
func (w *world) submitLengths(driver, lengths string, more ...string) proto.MatrixID {
	w.t.Helper()
	args := []string{"matrix", "submit", nightlyMatrix, "--origin=simulated", "--set=axes.driver=" + driver, "--set=axes.seq_len=" + lengths}
	return ask[coordinator.SubmitReply](w, append(args, more...)...).Matrix.ID
}

// awaitQuota asks until the question is answered.
func (w *world) awaitQuota(query string) (r api.Recommendation) {
	w.t.Helper()
	values, err := url.ParseQuery(query)
	if err != nil {
		w.t.Fatal(err)
	}
	await(w.t, query+" is answered", func() bool {
		r, err = w.client().Quota(w.t.Context(), values)
		return err == nil
	})
	return r
}

func readText(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// Fault: S3 and NATS are down, and a coordinator restarts. Then: it serves its registry, answers
// 503 where it needs S3, and takes both services up again by itself.
func TestOutage(t *testing.T) {
	t.Parallel()
	w := start(t, Config{Agents: 1})
	w.finish(w.submitLengths(RecordedDriver, "128,192,256,320,640"))
	settled, replayed := w.awaitQuota("seq_len=640"), w.awaitQuota("seq_len=400")
	file := filepath.Join(t.TempDir(), "t.tsv")
	table := []string{"slurm", "table", "--origin=simulated", "--from=639", "--to=642", "--range-step=0",
		"--output=" + file}
	ask[map[string]any](w, table...)
	good := readText(t, file)

	w.down("s3", "queue", "coordinator-a")
	w.up("coordinator-a")
	await(t, "the registry is served", func() bool { return w.awaitQuota("seq_len=640&driver=all").Needs == settled.Needs })
	for _, path := range []string{"?seq_len=400", "?seq_len=700", "/stream/128,200", "/max-seq-len?quota_bytes=30000000000"} {
		answer, err := http.Get(w.API() + "/v1/quota" + path)
		if err != nil {
			t.Fatal(err)
		}
		answer.Body.Close()
		if answer.StatusCode != http.StatusServiceUnavailable || answer.Header.Get("Retry-After") == "" {
			t.Errorf("%s without S3: %s, %v", path, answer.Status, answer.Header)
		}
	}
	if s := w.cli(table...); s.code != 1 || !strings.Contains(s.errors, "S3") || readText(t, file) != good {
		t.Errorf("slurm table without S3: exit code %d, %s%s", s.code, s.errors, readText(t, file))
	}
	w.up("s3")
	if got := w.awaitQuota("seq_len=400"); got.Needs != replayed.Needs {
		t.Errorf("%+v after the outage, %+v before", got.Needs, replayed.Needs)
	}
	w.up("queue")
	await(t, "the agent is back", func() bool {
		list, err := w.client().Agents(t.Context())
		return err == nil && len(list.Agents) == 1
	})
	if r := w.finish(w.submitLengths(RecordedDriver, "200")); r.Counts.Certified != 1 || w.Starts("coordinator-a") != 2 {
		t.Errorf("%+v, and the coordinator started %d times", r.Counts, w.Starts("coordinator-a"))
	}
}

// Fault: the disk of NATS fills during a sweep. Then: the status says that NATS stores nothing, and points to its log,
// since the server tells its clients no cause. The sweep finishes once there is room, with nothing restarted by hand.
func TestQueueDiskFull(t *testing.T) {
	t.Parallel()
	w := start(t, Config{})
	id := w.submit()
	w.midway(id)
	pid, err := w.Signal("queue", 0)
	if err != nil {
		t.Fatal(err)
	}
	limit(t, pid, 0)
	w.gate.open()
	await(t, "the status says that NATS stores nothing", func() bool {
		p, err := w.client().Progress(t.Context(), id)
		isRefused := err == nil && len(p.Waits) > 0 && p.Waits[0].Reason == proto.WaitRefused
		return isRefused && strings.Contains(p.Waits[0].Advice, "server's log")
	})
	limit(t, pid, unix.RLIM_INFINITY)
	if r := w.finish(id); r.Counts.Failed > 0 || r.Counts.Settled() != r.Counts.Total || w.Starts("queue") != 1 {
		t.Errorf("%+v, and NATS was started %d times", r.Counts, w.Starts("queue"))
	}
}
