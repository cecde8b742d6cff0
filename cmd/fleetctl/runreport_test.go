package main

import (
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// foldAnswer is a fleet's answer with a cap of 564 MiB.
func foldAnswer() (r api.Recommendation) {
	r.Workload = "fold"
	r.GPU = "NVIDIA H200"
	r.Origin = proto.OriginMeasured
	r.SeqLen = 512
	r.Batch = 1
	r.QuotaKind = proto.QuotaAllocator
	r.Quota = 564 * proto.MiB
	return r
}

func TestRunPassesOnWarnings(t *testing.T) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	changed := foldAnswer()
	changed.NotCovered = []string{"the job has changed on \x1b[2Jgpu-01"}
	outdated := foldAnswer()
	outdated.OutOfDate = "the firmware has changed"
	for _, c := range []struct {
		answer      api.Recommendation
		flag, warns string
		starts      bool
	}{
		{foldAnswer(), "--strict", "", true},
		{changed, "", "fleetctl: warning: the job has changed on", true},
		{changed, "--strict", "fleetctl: warning: the job has changed on", false},
		{outdated, "--strict", "fleetctl: warning: the firmware has changed", false},
	} {
		fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			json.NewEncoder(w).Encode(c.answer)
		}))
		args := "run --workload fold --seq-len 512 --server " + fleet.URL + " " + c.flag + " echo started"
		out, errs, code := fleetctl(t, strings.Fields(args)...)
		fleet.Close()
		if (out == "started\n") != c.starts || (code == 2) == c.starts {
			t.Errorf("%s: exit %d\n%s%s", args, code, out, errs)
		}
		warnsRightly := strings.Contains(errs, c.warns) && strings.Contains(errs, "warning") == (c.warns != "")
		if !warnsRightly || strings.Contains(errs, "\x1b") {
			t.Errorf("%s: want the warning %q, got %q", args, c.warns, errs)
		}
	}
}
