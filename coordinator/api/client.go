package api

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/apitypes"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/proto"
)

// answerWithin bounds the wait for one coordinator's answer to begin: a follower
// waits up to a minute for its leader. A trace may take longer to arrive.
const answerWithin = 90 * time.Second

// Client talks to the coordinators of one fleet. It tries each base URL in turn
// and stays with the one that answered, unless that one's answers are old. What it
// has written it reads, whichever coordinator answers. It is safe for concurrent use. A fleet that was made anew
// behind the same addresses needs a new Client: its log counts from 1 again.
type Client struct {
	bases []string
	http  *http.Client
	first atomic.Int32 // of bases: the one that answered last
	token TokenSource  // may be nil
	// wrote is the log position of the newest write that this client was
	// answered; its reads are answered from there on.
	wrote atomic.Uint64
	// silentSince says, by place in bases, when a coordinator last kept the search for a fresh answer waiting.
	silentSince sync.Map
	warn        func(string) // may be nil
	// options are the parameters that it sets to true in each question for an amount.
	options []string
}

// NewClient returns a client for base URLs like "http://127.0.0.1:7400",
// separated by commas. It does no I/O, and shows no token; see With.
func NewClient(servers string) (*Client, error) {
	c := &Client{http: &http.Client{Transport: &http.Transport{Proxy: http.ProxyFromEnvironment, ResponseHeaderTimeout: answerWithin,
		DialContext: (&net.Dialer{Timeout: 10 * time.Second}).DialContext, IdleConnTimeout: time.Minute}}}
	for _, s := range strings.Split(servers, ",") {
		s = strings.TrimRight(strings.TrimSpace(s), "/")
		u, err := url.Parse(s)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("coordinator address %q is not a URL like http://127.0.0.1:7400", s)
		}
		c.bases = append(c.bases, s)
	}
	return c, nil
}

// NewClientOver returns a client that sends its requests for one base URL through the given HTTP client. It is for a
// server in the same process. Unlike With, it does not check that the token stays private.
func NewClientOver(client *http.Client, base string, token Token) *Client {
	return &Client{bases: []string{base}, token: fixedToken{token}, http: client}
}

// Submit submits a matrix. It counts once: where an answer is lost, the same is
// asked again for a while, under a key that is made up here unless s has one.
func (c *Client) Submit(ctx context.Context, s Submission) (apitypes.SubmitReply, error) {
	return askOnce[apitypes.SubmitReply](ctx, c, s.Request, "/v1/sweeps", s)
}

// Sweep reads where a sweep stands.
func (c *Client) Sweep(ctx context.Context, id proto.MatrixID) (proto.Report, error) {
	return ask[proto.Report](ctx, c, http.MethodGet, "/v1/sweeps/"+url.PathEscape(string(id)), nil)
}

// BriefSweep is Sweep with only the cells that a screen needs, as proto.Report.Brief chooses them.
func (c *Client) BriefSweep(ctx context.Context, id proto.MatrixID) (proto.Report, error) {
	path := "/v1/sweeps/" + url.PathEscape(string(id)) + "?brief=true"
	report, err := ask[proto.Report](ctx, c, http.MethodGet, path, nil)
	if HasCause(err, proto.ProblemUnknownParameter) { // a coordinator of release 0.15.0
		report, err = c.Sweep(ctx, id)
		report = report.Brief()
	}
	return report, err
}

// Sweeps lists all sweeps.
func (c *Client) Sweeps(ctx context.Context) (SweepList, error) {
	return ask[SweepList](ctx, c, http.MethodGet, "/v1/sweeps", nil)
}

// Cancel cancels a sweep.
func (c *Client) Cancel(ctx context.Context, id proto.MatrixID) (Cancelled, error) {
	return ask[Cancelled](ctx, c, http.MethodPost, "/v1/sweeps/"+url.PathEscape(string(id))+"/cancel", nil)
}

// Agents lists the agents that are announced now.
func (c *Client) Agents(ctx context.Context) (AgentList, error) {
	return ask[AgentList](ctx, c, http.MethodGet, "/v1/agents", nil)
}

// Status asks the answering coordinator about itself.
func (c *Client) Status(ctx context.Context) (Status, error) {
	return ask[Status](ctx, c, http.MethodGet, "/v1/status", nil)
}

// LeaderStatus asks the leader about itself, without the hashes: what it cannot
// use it alone knows. It fails with CodeNoLeader where none leads a majority.
func (c *Client) LeaderStatus(ctx context.Context) (Status, error) {
	return ask[Status](ctx, c, http.MethodGet, "/v1/status?consistent=true&hashes=false", nil)
}

// CoefficientHistory reads coefficients by revision; see apiserver.historyQuery.
func (c *Client) CoefficientHistory(ctx context.Context, filter url.Values) (CoefficientHistory, error) {
	return ask[CoefficientHistory](ctx, c, http.MethodGet, "/v1/coefficients/history?"+filter.Encode(), nil)
}

// Boundaries reads the boundaries of settled cells; see apiserver.boundaryQuery.
func (c *Client) Boundaries(ctx context.Context, filter url.Values) (BoundaryList, error) {
	return ask[BoundaryList](ctx, c, http.MethodGet, "/v1/boundaries?"+filter.Encode(), nil)
}

// BoundaryHistory reads what one cell was settled as; see apiserver.cellQuery.
func (c *Client) BoundaryHistory(ctx context.Context, cell proto.CellID, filter url.Values) (BoundaryHistory, error) {
	return ask[BoundaryHistory](ctx, c, http.MethodGet, "/v1/boundaries/"+url.PathEscape(string(cell))+"/history?"+filter.Encode(), nil)
}

// Programs lists the programs of families; see apiserver.programQuery.
func (c *Client) Programs(ctx context.Context, filter url.Values) (ProgramList, error) {
	return ask[ProgramList](ctx, c, http.MethodGet, "/v1/programs?"+filter.Encode(), nil)
}

// Import commits coefficients of origin imported.
func (c *Client) Import(ctx context.Context, models []proto.Coefficients) (apitypes.ImportReply, error) {
	return ask[apitypes.ImportReply](ctx, c, http.MethodPost, "/v1/coefficients", Import{models})
}

// Traces lists recorded traces, of one sweep or of all.
func (c *Client) Traces(ctx context.Context, sweep proto.MatrixID) (TraceList, error) {
	return ask[TraceList](ctx, c, http.MethodGet, "/v1/traces?sweep="+url.QueryEscape(string(sweep)), nil)
}

// Trace streams a trace file; the caller closes it and checks the digest.
func (c *Client) Trace(ctx context.Context, digest proto.Digest) (io.ReadCloser, error) {
	return c.download(ctx, "/v1/traces/"+url.PathEscape(string(digest)), protocol.ParquetType)
}

// download streams an answer of a media type; the caller closes it.
func (c *Client) download(ctx context.Context, path, mediaType string) (io.ReadCloser, error) {
	answer, err := c.do(ctx, request{method: http.MethodGet, path: path, accept: mediaType})
	if err != nil {
		return nil, err
	}
	return answer.Body, nil
}

// TraceURL asks for an address from which one trace file can be fetched for a
// while, by whoever has it.
func (c *Client) TraceURL(ctx context.Context, digest proto.Digest) (TraceURL, error) {
	return ask[TraceURL](ctx, c, http.MethodGet, "/v1/traces/"+url.PathEscape(string(digest))+"/url", nil)
}

// ask sends in as JSON (nil for nothing) and reads the answer's document.
func ask[T any](ctx context.Context, c *Client, method, path string, in any) (out T, err error) {
	return exchange[T](ctx, c, request{method: method, path: path}, in)
}

// exchange is ask for a request that has more to it; in becomes its body.
func exchange[T any](ctx context.Context, c *Client, r request, in any) (out T, err error) {
	if in != nil {
		if r.body, err = json.Marshal(in); err != nil {
			return out, fmt.Errorf("encode the request: %w", err)
		}
	}
	r.accept = documentType
	answer, err := c.do(ctx, r)
	if err != nil {
		return out, err
	}
	defer answer.Body.Close()
	if err := json.NewDecoder(answer.Body).Decode(&out); err != nil {
		return out, fmt.Errorf("the response from %s is not the expected JSON: %.300w", answer.Request.URL.Host, err)
	}
	return out, nil
}
