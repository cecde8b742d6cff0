package recorder_test

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/job/jobreport"
	"github.com/oomfleet/oomfleet/proto"
)

func TestReportHoldsOnlyWhatIsPromised(t *testing.T) {
	fleet := &inbox{}
	script := "torch.hold(400)\ntorch.cuda.reset_peak_memory_stats()\ntorch.hold(20)\nos.environ.clear()"
	script += "\ntime.sleep(0.002)"
	j := job{python: "python3", script: script, env: []string{"OOMFLEET_HOST=node-7", "http_proxy=http://127.0.0.1:1"}}
	j.underCap(t, jobreport.Fleet{Servers: []string{serve(t, fleet)}}).run(t)
	got, _ := fleet.taken()
	want := jobreport.Report{Question: jobreport.Question{Workload: "fold", SeqLen: 512, Batch: 1}, Cap: jobCap,
		Peak: 400 * proto.MiB, Outcome: jobreport.Passed, Host: "node-7", GPU: "Stand-in GPU", Torch: "2.11.0+cu130",
		Reserve: jobReserve, Card: 24 * proto.GiB}
	if len(got) == 1 {
		want.Driver = got[0].Driver // this machine's, if it has one
		want.Seconds = max(got[0].Seconds, 0.001)
	}
	if !reflect.DeepEqual(got, []jobreport.Report{want}) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func writeFile(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReportOverTLS(t *testing.T) {
	fleet := &inbox{}
	server := httptest.NewTLSServer(fleet)
	defer server.Close()
	authority := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	caFile := writeFile(t, authority)
	for _, c := range []struct {
		told  jobreport.Fleet
		env   []string
		token string // empty if nothing may arrive
	}{
		{jobreport.Fleet{CA: authority}, []string{"OOMFLEET_TOKEN=one"}, "one"},
		{jobreport.Fleet{CAFile: caFile}, []string{"OOMFLEET_TOKEN_FILE=" + writeFile(t, "\ufefftwo\r\n")}, "two"},
		{jobreport.Fleet{TokenFile: writeFile(t, "three")}, []string{"OOMFLEET_CA=" + caFile, "OOMFLEET_TOKEN=x"},
			"three"},
		{jobreport.Fleet{}, []string{"OOMFLEET_TOKEN=not-for-a-stranger"}, ""},
	} {
		_, before := fleet.taken()
		c.told.Servers = []string{server.URL}
		got := job{python: "python3", script: use, env: c.env}.underCap(t, c.told).run(t)
		_, after := fleet.taken()
		token := strings.TrimPrefix(strings.Join(after[len(before):], ","), "Bearer ")
		if token != c.token || got != (ending{status: "exit status 0"}) {
			t.Errorf("%v: the fleet saw the token %q, and the job ended with %+v", c.env, token, got)
		}
	}
}

// OpenSSL would crash the job if it exited meanwhile.
func TestJobDoesNotExitWhileCertificatesAreLoaded(t *testing.T) {
	t.Parallel()
	const slowCertificates = `import ssl
def load_slowly(context):
    os.write(1, b"loading, ")
    time.sleep(2)
    os.write(1, b"loaded")
ssl.SSLContext.load_default_certs = load_slowly
`
	server := httptest.NewTLSServer(&inbox{})
	defer server.Close()
	fleet := jobreport.Fleet{Servers: []string{server.URL}}
	got := job{python: "python3", script: slowCertificates + use}.underCap(t, fleet).run(t)
	if want := (ending{status: "exit status 0", stdout: "loading, loaded"}); got != want {
		t.Errorf("the job ended with %+v, want %+v", got, want)
	}
}

func answerWith(status int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(status)
		io.WriteString(w, body) //nolint:errcheck // the job may have hung up
	})
}

// A job ends as it would have, whatever becomes of its report. If it waited for these servers, the test would time out.
func TestTroubleWithTheReportDoesNotReachTheJob(t *testing.T) {
	silent := http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body) //nolint:errcheck // the job may have hung up
		<-r.Context().Done()
	})
	const hangingDNS = "import socket\nsocket.getaddrinfo = lambda *_: time.sleep(600)\n"
	const fullPipe = "r, w = os.pipe(); os.set_blocking(w, False); os.write(w, bytes(1 << 20)); " +
		"os.set_blocking(w, True); os.dup2(w, 2); torch.convolve(400)\n"
	// The name of another machine, which leads to this one.
	const remote = "import socket\nfind = socket.getaddrinfo\n" +
		"socket.getaddrinfo = lambda _, *a: find('127.0.0.1', *a)\n"
	for name, c := range map[string]struct {
		first   http.Handler // asked before the fleet
		script  string
		env     string
		arrives bool
	}{
		"no leader":           {first: answerWith(503, `{"code":"no_leader"}`), arrives: true},
		"it may have counted": {first: answerWith(503, `{"code":"uncertain"}`)},
		"a read token":        {first: answerWith(403, `{"code":"forbidden"}`)},
		"an old coordinator":  {first: answerWith(404, `{"code":"not_found"}`)},
		"a silent one":        {first: silent},
		"DNS hangs":           {script: hangingDNS},
		"standard error full": {script: fullPipe},
		"turned off":          {env: "OOMFLEET_REPORT=0"},
		"another job's":       {env: `OOMFLEET_JOB={"cap_bytes":1,"servers":["http://127.0.0.1:1"]}`},
		"a broken variable":   {env: "OOMFLEET_JOB=[{"},
		"plain HTTP":          {script: remote, arrives: true},
		"a token without TLS": {script: remote, env: "OOMFLEET_TOKEN=secret"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			fleet := &inbox{}
			down := httptest.NewServer(nil)
			told := jobreport.Fleet{Servers: []string{down.URL, serve(t, fleet)}}
			if c.first != nil {
				told.Servers[0] = serve(t, c.first)
			}
			down.Close()
			if c.script == remote {
				told.Servers = []string{strings.Replace(told.Servers[1], "127.0.0.1", "fleet.invalid", 1)}
			}
			failing := job{python: "python3", script: use + c.script + "sys.exit(7)", env: strings.Fields(c.env)}
			got := failing.underCap(t, told).run(t)
			reports, _ := fleet.taken()
			if (len(reports) == 1) != c.arrives || got != (ending{status: "exit status 7"}) {
				t.Errorf("the job ended with %+v, and the fleet got %+v", got, reports)
			}
		})
	}
}

func TestLoopbackAddressOfAnotherMachineIsNotUsed(t *testing.T) {
	here, err := os.Hostname()
	if err != nil {
		t.Fatal(err)
	}
	for host, want := range map[string]int{here: 1, "login-" + here: 0} {
		listener := &inbox{}
		told := jobreport.Fleet{Servers: []string{serve(t, listener)}, LoopbackHost: host}
		job{python: "python3", script: use, env: []string{"OOMFLEET_TOKEN=secret"}}.underCap(t, told).run(t)
		if _, tokens := listener.taken(); len(tokens) != want {
			t.Errorf("with an address from %s, the listener on %s got %q", host, here, tokens)
		}
	}
}
