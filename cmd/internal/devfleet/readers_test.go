//go:build long

package devfleet

import (
	"bytes"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// raggedSnapshot is an invented training run whose every batch has another length.
func raggedSnapshot(t *testing.T, steps int) []byte {
	var requests []allocator.Event
	random := rand.New(rand.NewPCG(1, 1))
	for range steps {
		length := 64 + random.Int64N(960)
		for _, action := range []allocator.Action{allocator.Alloc, allocator.FreeRequested, allocator.FreeCompleted} {
			for i, width := range slices.Repeat([]int64{4, 2048, 6144, 32 * length, 2048, 8192}, 40) {
				requests = append(requests, allocator.Event{Action: action, Addr: uint64(i+1) << 32, Size: 8 * length * width})
			}
		}
	}
	program, err := allocator.Compile(requests)
	if err != nil {
		t.Fatal(err)
	}
	var run trace.Recording
	program.Replay(allocator.Settings{}, allocator.ReplayOptions{Observe: func(e allocator.Event) { run.Events = append(run.Events, e) }})
	var file bytes.Buffer
	s, err := run.Snapshot()
	if err == nil {
		err = snapshot.Write(&file, s)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("the snapshot has %d events in %d MB", len(run.Events), file.Len()/1e6)
	return file.Bytes()
}

// uploadRequest posts a file as the page's form does. The mark behind it makes it a file of its own.
func uploadRequest(server string, file []byte, mark int) (*http.Request, error) {
	head := "--oomfleet-part\r\nContent-Disposition: form-data; name=file; filename=run.pickle\r\n\r\n"
	tail := fmt.Sprint(mark, "\r\n--oomfleet-part--\r\n")
	r, err := http.NewRequest(http.MethodPost, server+"/runs", io.MultiReader(strings.NewReader(head), bytes.NewReader(file), strings.NewReader(tail)))
	if err == nil {
		r.Header.Set("Content-Type", "multipart/form-data; boundary=oomfleet-part")
		r.Header.Set("Expect", "100-continue")
	}
	return r, err
}

// Fault: eight large uploads and 24 questions about many inputs reach the leader during a sweep.
// Then: each is answered or told to come again, and the leader stays, within its memory request.
func TestHeavyReaders(t *testing.T) {
	// The leader's memory is measured, so it collects garbage as it does in service.
	t.Setenv("GOGC", "100")
	t.Setenv("GOMEMLIMIT", "off")
	file := raggedSnapshot(t, 2000)
	// The heartbeat is that of config init.
	w := start(t, Config{Coordinators: 3, Agents: 1, Heartbeat: time.Second})
	w.finish(w.submitLengths(RecordedDriver, "128,192,256,320,384"))
	leader, err := w.conf.Coordinator(strings.TrimPrefix(w.leader(), "coordinator-"))
	if err != nil {
		t.Fatal(err)
	}
	term := metric(t, leader.API, "oomfleet_raft_term")
	id := w.submitLengths(RecordedDriver, "130..400 step 30")
	transport := &http.Transport{DisableKeepAlives: true, ExpectContinueTimeout: patience}
	statuses := make([]int, 32)
	var wg sync.WaitGroup
	for i := range statuses {
		question := fmt.Sprintf("%s/v1/quota/stream/40..%d?allow_untrusted=true", leader.API, 900-i)
		r, err := http.NewRequest(http.MethodGet, question, nil)
		if i < 8 {
			r, err = uploadRequest(leader.API, file, i)
		}
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() {
			answer, err := transport.RoundTrip(r)
			if err != nil {
				t.Error(err)
				return
			}
			defer answer.Body.Close()
			if statuses[i] = answer.StatusCode; statuses[i] >= 400 && (statuses[i] != http.StatusServiceUnavailable || answer.Header.Get("Retry-After") == "") {
				t.Errorf("%s: %s", r.URL.Path, answer.Status)
			}
		})
	}
	wg.Wait()
	w.finish(id)
	pid, err := w.Signal("coordinator-"+leader.ID, 0)
	if err != nil {
		t.Fatal(err)
	}
	_, peak, _ := strings.Cut(readText(t, fmt.Sprintf("/proc/%d/status", pid)), "VmHWM:")
	var kib int
	_, err = fmt.Sscan(peak, &kib)
	elections := metric(t, leader.API, "oomfleet_raft_term") - term
	t.Logf("peak %d MiB, %v elections, uploads %v, questions %v", kib>>10, elections, statuses[:8], statuses[8:])
	if err != nil || (kib > 1<<20 || elections > 0) && !underRace() {
		t.Errorf("want at most 1 GiB and no election (%v)", err)
	}
	r, err := uploadRequest(leader.API, raggedSnapshot(t, 5), 0)
	if err != nil {
		t.Fatal(err)
	}
	if answer, err := transport.RoundTrip(r); err != nil || answer.Body.Close() != nil || answer.StatusCode != http.StatusSeeOther {
		t.Errorf("an upload afterwards: %v, %v", answer, err)
	}
}
