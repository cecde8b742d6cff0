package formula

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
)

// The outcomes of a job.
const (
	Passed      = "passed"
	OutOfMemory = "out_of_memory"
	CardFull    = "card_full"
	Failed      = "failed"
)

// Report says how a job fared under a cap from a formula.
type Report struct {
	// Outcome is Passed, OutOfMemory at the cap, CardFull, or Failed for any other reason.
	Outcome string `json:"outcome"`
	// SeqLen and Batch are the size that the cap was computed for. A Batch of 0 is 1.
	SeqLen int   `json:"-"`
	Batch  int   `json:"-"`
	Cap    int64 `json:"cap_bytes"`
	// PeakAllocated is the job's torch.cuda.max_memory_allocated(), or 0 if that is not known.
	PeakAllocated int64 `json:"peak_allocated_bytes,omitempty"`
	// The rest says where it ran, and is optional.
	Host   string `json:"host,omitempty"`
	GPU    string `json:"gpu,omitempty"`
	Driver string `json:"driver,omitempty"`
	Torch  string `json:"torch,omitempty"`
}

// question is what a report says of the query.
type question struct {
	Workload  string            `json:"workload"`
	Params    map[string]string `json:"params,omitempty"`
	Env       map[string]string `json:"env,omitempty"`
	ChunkSize int               `json:"chunk_size,omitempty"`
	GPU       string            `json:"gpu,omitempty"`
	Driver    string            `json:"driver,omitempty"`
	Origin    string            `json:"origin,omitempty"`
	SeqLen    int               `json:"seq_len"`
	Batch     int               `json:"batch"`
}

// Report tells the fleet how a job fared under the cap of a query's formula. An empty Workload stands for esmfold.
// It needs a token of the role job, and does nothing if $OOMFLEET_REPORT is 0. No answer changes because of a report,
// but the fleet may measure the job again.
func (c Client) Report(ctx context.Context, q Query, r Report) error {
	if slices.Contains([]string{"0", "off", "false", "no"}, strings.ToLower(os.Getenv("OOMFLEET_REPORT"))) {
		return nil
	}
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	asked := question{Workload: cmp.Or(q.Workload, "esmfold"), Params: q.Params, Env: q.Env, ChunkSize: q.ChunkSize,
		GPU: q.GPU, Driver: q.Driver, Origin: q.Origin, SeqLen: r.SeqLen, Batch: cmp.Or(r.Batch, 1)}
	body, _ := json.Marshal(struct { // of strings and numbers, which cannot fail
		Report
		Question question `json:"question"`
	}{r, asked})
	var failures []error
	for server := range strings.SplitSeq(c.Servers, ",") {
		server = strings.TrimRight(strings.TrimSpace(server), "/")
		isFinal, err := c.post(ctx, server+"/v1/reports", body)
		if err == nil {
			return nil
		}
		failures = append(failures, fmt.Errorf("%s: %w", server, err))
		if isFinal {
			break
		}
	}
	return errors.Join(failures...)
}

// post sends a document. isFinal says that every other coordinator would refuse it too.
func (c Client) post(ctx context.Context, address string, body []byte) (isFinal bool, err error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, address, bytes.NewReader(body))
	if err != nil {
		return false, err
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := c.send(request)
	if err != nil {
		return false, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusOK {
		return true, nil
	}
	var refusal answer
	_ = json.NewDecoder(io.LimitReader(response.Body, maxAnswer)).Decode(&refusal) // else the status says it
	return response.StatusCode < http.StatusInternalServerError, fmt.Errorf("%s: %s", response.Status, refusal.Message)
}
