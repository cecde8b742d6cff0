package apiserver_test

import (
	"fmt"
	"log/slog"
	"net/http"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/formula"
	"github.com/oomfleet/oomfleet/proto"
)

// printWarnings prints the warnings of a call. The client is strict, because these must not make it fail.
const printWarnings = `
import sys, warnings, oomfleet
warnings.showwarning = lambda message, *_: print(message)
fleet = oomfleet.Fleet(sys.argv[1], strict=True, allow_untrusted=True)
eval(sys.argv[2])
`

func warningsInPython(t *testing.T, server, call string) string {
	t.Helper()
	out, err := python(t, "-c", printWarnings, server, call).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

// hasOnlyIfWanted reports whether a text has the wanted words, and is empty if there are none.
func hasOnlyIfWanted(text, want string) bool {
	return strings.Contains(text, want) && (text == "") == (want == "")
}

func TestFormulaThatHasNotPassedComesWithAWarning(t *testing.T) {
	c := newCluster(t)
	server := c.serve("n1", nil).URL
	client := formula.Client{Servers: server, Log: slog.New(slog.DiscardHandler)}
	for _, test := range []struct {
		checked proto.Checked
		want    string
	}{
		{proto.Checked{Verdict: proto.CheckDraft}, "is a draft"},
		{proto.Checked{Verdict: proto.CheckUntested}, "no run has tested"},
		{proto.Checked{Verdict: proto.CheckMissed, Runs: 1, Misses: 1}, "needed more than was predicted"},
		{proto.Checked{Verdict: proto.CheckPassed, Runs: 1}, ""},
	} {
		c.commitLike(900, func(f *proto.Coefficients) {
			f.Checked = &proto.Checked{Verdict: proto.CheckPassed, Runs: 1}
			if f.Domain.Batch[0] == 2 {
				f.Checked = &test.checked
			}
		})
		f, err := client.Fetch(t.Context(), formula.Query{Strict: true, AllowUntrusted: true})
		if err != nil || !hasOnlyIfWanted(strings.Join(f.Warnings, ""), test.want) {
			t.Errorf("Go got the warnings %q and %v, want %q", f.Warnings, err, test.want)
		}
		if got := warningsInPython(t, server, "fleet.formula()"); !hasOnlyIfWanted(got, test.want) {
			t.Errorf("Python got the warnings %q, want %q", got, test.want)
		}
		got := c.request("GET", server+"/v1/formula?allow_untrusted=true", "").body
		if !strings.Contains(got, test.want) {
			t.Errorf("/v1/formula lacks %q: %s", test.want, got)
		}
		if test.want != "" {
			test.want = "the formula leaves out lengths 10 to 100 at batches 2 to 2: "
		}
		f, err = client.Fetch(t.Context(), formula.Query{})
		if err != nil || !hasOnlyIfWanted(strings.Join(f.Warnings, ""), test.want) {
			t.Errorf("without the estimate, Go got the warnings %q and %v, want %q", f.Warnings, err, test.want)
		}
		got = warningsInPython(t, server, "oomfleet.Fleet(sys.argv[1]).formula()")
		if !hasOnlyIfWanted(got, test.want) {
			t.Errorf("without the estimate, Python got the warnings %q, want %q", got, test.want)
		}
		if got := c.request("GET", server+"/v1/formula?batch=1", "").body; strings.Contains(got, `"level"`) {
			t.Errorf("a checked size has a warning: %s", got)
		}
	}
}

func TestPythonClientPassesOnAQuotasWarnings(t *testing.T) {
	for _, test := range []struct{ call, answer, want string }{
		{"fleet.quota(1)", "{" + onlyANote + "}", ""},
		{"fleet.quota(1)", "{" + untestedReason + "}", "no run"},
		{"fleet.stream_quota([1])", "{" + otherCard + "}", "a T4"},
		{"fleet.max_seq_len()", `{"at": {` + otherCard + "}}", "a T4"},
		{"fleet.max_seq_len()", `{"at": {` + onlyANote + `}, "next": {` + untestedReason + "}}", ""},
	} {
		server := serveAll(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprint(w, test.answer)
		}))
		if got := warningsInPython(t, server, test.call); !hasOnlyIfWanted(got, test.want) {
			t.Errorf("%s gives the warnings %q, want %q", test.answer, got, test.want)
		}
	}
}
