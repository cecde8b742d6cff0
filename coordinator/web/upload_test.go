package web_test

import (
	"bytes"
	"log/slog"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/web"
)

// snapshotFile is a memory snapshot of PyTorch.
const snapshotFile = "../../storage/trace/snapshot/testdata/gnn-100.pickle.gz"

// send posts a file as the form does.
func (n *node) send(name string, content []byte, header http.Header) answer {
	n.Helper()
	var form bytes.Buffer
	out := multipart.NewWriter(&form)
	part, err := out.CreateFormFile("file", name)
	if err != nil {
		n.Fatal(err)
	}
	if _, err := part.Write(content); err != nil {
		n.Fatal(err)
	}
	if err := out.Close(); err != nil {
		n.Fatal(err)
	}
	if header == nil {
		header = http.Header{}
	}
	header.Set("Content-Type", out.FormDataContentType())
	return n.ask("POST", "/runs", form.String(), header)
}

// TestOwnFile: somebody's own snapshot opens under an address of its own, its name
// stays text, and what is none says so.
func TestOwnFile(t *testing.T) {
	n := newNode(t, false)
	content, err := os.ReadFile(snapshotFile)
	if err != nil {
		t.Fatal(err)
	}
	sent := n.send("<b>mine.gz", content, nil)
	if sent.status != http.StatusSeeOther {
		t.Fatalf("a snapshot gets %d: %s", sent.status, sent.body)
	}
	shown := n.ask("GET", sent.header.Get("Location"), "", nil)
	if !strings.Contains(shown.body, "1748 MiB") || !strings.Contains(shown.body, "&lt;b&gt;mine.gz") || strings.Contains(shown.body, "<b>mine") {
		t.Errorf("its page is %d without its boundary or its name", shown.status)
	}
	if !strings.Contains(shown.body, "<wbr>gatv2_conv.py") {
		t.Error("its page names no line that holds memory at the peak")
	}
	n.shows(sent.header.Get("Location")+"/savings", "<html", "Set <code>PYTORCH_CUDA_ALLOC_CONF=")
	newNode(t, false).shows(sent.header.Get("Location"), "open it again")
	if csv := n.ask("GET", sent.header.Get("Location")+"?format=csv", "", nil); !strings.HasPrefix(csv.body, "from_mib,to_mib,outcome") || strings.Count(csv.body, "\n") < 3 {
		t.Errorf("its table is %q", csv.body)
	}
	if bad := n.ask("GET", sent.header.Get("Location")+"?conf=nonsense:1", "", nil); bad.status != http.StatusBadRequest {
		t.Errorf("a setting that does not exist gets %d", bad.status)
	}
	if wrong := n.send("notes.txt", []byte("not a trace"), nil); wrong.status != http.StatusUnprocessableEntity || strings.Contains(wrong.body, os.TempDir()) {
		t.Errorf("a text gets %d: %s", wrong.status, wrong.body)
	}
	if stranger := newNode(t, true).send("mine.gz", content, nil); stranger.status != http.StatusSeeOther || !strings.HasPrefix(stranger.header.Get("Location"), "/sign-in") {
		t.Errorf("a stranger's file gets %d to %q", stranger.status, stranger.header.Get("Location"))
	}
}

func TestAddressOfAnotherFile(t *testing.T) {
	file, err := web.OpenFile(snapshotFile, slog.New(slog.DiscardHandler), nil)
	if err != nil {
		t.Fatal(err)
	}
	got := httptest.NewRecorder()
	file.ServeHTTP(got, httptest.NewRequest("GET", "/runs/"+strings.Repeat("a", 64), nil))
	if got.Code != http.StatusNotFound {
		t.Errorf("it gets %d: %s", got.Code, got.Body)
	}
}

// openRun uploads a recording, and returns the address of its page.
func (n *node) openRun(path string) string {
	n.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		n.Fatal(err)
	}
	return n.send("run", content, nil).header.Get("Location")
}

// The recording is a simulated agent's, of ESMFold at length 2000 on an H200.
func TestARunThatOverflowedItsCardHasAVerdictUnderEachCap(t *testing.T) {
	n := newNode(t, false)
	run := n.openRun("testdata/simulated-overflow.parquet")
	n.shows(run, "This run does not fit: it is too large for H200", "the GPU was full", "At least</dt><dd>152998 MiB")

	shownCase := regexp.MustCompile(`<p class="case (\w+)" data-from="\d+" data-to="\d+">`)
	for query, want := range map[string]string{
		"": "dies", "?quota=150000": "dies", "?quota=152998": "undetermined", "?quota=999999": "undetermined",
		"?conf=expandable_segments:True": "dies",
	} {
		if shown := shownCase.FindAllStringSubmatch(n.shows(run+query), -1); len(shown) != 1 || shown[0][1] != want {
			t.Errorf("%q shows %q, want %s", query, shown, want)
		}
	}
}

func TestARunThatHitItsCapSaysSoFirst(t *testing.T) {
	n := newNode(t, false)
	run := n.openRun("../../storage/trace/snapshot/testdata/gpt2-256-oom3000.pickle.gz")
	n.shows(run, "This run ran out of memory", "the process reached its cap", "To do: ", `id="replay"`)
}
