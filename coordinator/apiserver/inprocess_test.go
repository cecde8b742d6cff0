package apiserver_test

import (
	"errors"
	"io"
	"net/http"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/apiserver"
	"github.com/oomfleet/oomfleet/internal/security/secret"
	"github.com/oomfleet/oomfleet/proto"
)

// TestInProcess: a client within the coordinator's process is told what one over
// the network is, and leaves no handler behind that it does not read to its end.
func TestInProcess(t *testing.T) {
	c := newCluster(t)
	var handler http.Handler
	server := c.serve("n1", func(h http.Handler) http.Handler { handler = h; return h })
	c.addSweep("s1", proto.OriginMeasured, cell(128))
	client := apiserver.InProcess(handler, secret.Text{}, "127.0.0.1:1")
	near, err := client.Sweeps(t.Context())
	far, farErr := c.client(server).Sweeps(t.Context())
	if err != nil || farErr != nil || len(near.Sweeps) != 1 || near.AppliedIndex != far.AppliedIndex || near.Sweeps[0].Matrix != far.Sweeps[0].Matrix {
		t.Errorf("got %+v (%v), over the network %+v (%v)", near, err, far, farErr)
	}
	if _, err := client.Sweep(t.Context(), "none"); !errors.As(err, new(*api.Problem)) {
		t.Errorf("an unknown sweep is %v", err)
	}
	broken := apiserver.InProcess(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/vnd.apache.parquet")
		io.WriteString(w, "half")
		panic(http.ErrAbortHandler)
	}), secret.Text{}, "")
	body, err := broken.Trace(t.Context(), "digest")
	if err != nil {
		t.Fatal(err)
	}
	defer body.Close()
	if text, err := io.ReadAll(body); string(text) != "half" || err == nil {
		t.Errorf("an answer that breaks off reads as %q, %v", text, err)
	}
}
