package api

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// documentType is the media type of documents.
const documentType = "application/json"

// request is one question to whichever coordinator answers it.
type request struct {
	method, path string
	body         []byte
	kind         string // of body; empty is documentType
	accept       string // the media type of a good answer
	lastEvent    string // header Last-Event-ID; empty for none
	key          string // header Idempotency-Key; empty for none
	isQuestion   bool   // the answer has a quota in it
}

// unreachedError is one coordinator that gave no answer of its own.
type unreachedError struct {
	base string
	why  string
	err  error // may be nil
	// sent is whether the request may have arrived.
	sent bool
}

func (e *unreachedError) Error() string {
	return fmt.Sprintf("no coordinator answers at %s: %s", e.base, e.why)
}

func (e *unreachedError) Unwrap() error { return e.err }

// do sends a request to the coordinators in turn until one answers. What one of
// them refuses, all refuse; a server that is none of them, one that is silent
// and one that knows no leader are passed over, and so is an old answer if there is a fresher one.
func (c *Client) do(ctx context.Context, r request) (*http.Response, error) {
	var answered, silent []error
	first := int(c.first.Load())
	order := make([]int, len(c.bases))
	for i := range order {
		order[i] = (first + i) % len(c.bases)
	}
	for i, n := range order {
		answer, err := c.send(ctx, c.bases[n], r)
		if err == nil && r.method != http.MethodGet {
			c.remember(answer.Header.Get(protocol.HeaderIndex))
		}
		if err == nil || isRefusal(err) {
			best := c.preferFresh(ctx, r, reply{n, answer, err}, order[i+1:])
			if best.err == nil {
				c.first.Store(int32(best.base))
			}
			return best.response, best.err
		}
		if ctx.Err() != nil {
			return nil, err
		}
		// Another one may know the leader, or reach what this one cannot.
		if errors.As(err, new(*Problem)) {
			answered = append(answered, err)
		} else {
			silent = append(silent, err)
		}
	}
	// The coordinators' own word says more than that others are not there.
	failed := append(answered, silent...)
	if len(failed) == 1 {
		return nil, failed[0]
	}
	return nil, &severalError{failed}
}

// isRefusal reports whether a coordinator refused a request that all others would refuse too.
func isRefusal(err error) bool {
	p, ok := errors.AsType[*Problem](err)
	return ok && p.status < http.StatusInternalServerError
}

// remember keeps the log position of a write, so that a later read at another
// coordinator does not miss it.
func (c *Client) remember(position string) {
	index, err := strconv.ParseUint(position, 10, 64)
	for seen := c.wrote.Load(); err == nil && index > seen; seen = c.wrote.Load() {
		if c.wrote.CompareAndSwap(seen, index) {
			return
		}
	}
}

// severalError is what each of several coordinators said.
type severalError struct{ errs []error }

func (e *severalError) Error() string {
	var texts []string
	for _, err := range e.errs {
		texts = lists.AddNew(texts, err.Error()) // two may well say the same
	}
	return strings.Join(texts, "; ")
}

func (e *severalError) Unwrap() []error { return e.errs }

// send asks one coordinator.
func (c *Client) send(parent context.Context, base string, r request) (*http.Response, error) {
	ctx, cancel := context.WithCancelCause(parent)
	req, err := http.NewRequestWithContext(ctx, r.method, base+r.path, bytes.NewReader(r.body))
	if err != nil {
		cancel(nil)
		return nil, fmt.Errorf("make the request: %w", err)
	}
	if len(r.body) > 0 {
		req.Header.Set("Content-Type", cmp.Or(r.kind, documentType))
	}
	if r.lastEvent != "" {
		req.Header.Set("Last-Event-ID", r.lastEvent)
	}
	if r.key != "" {
		req.Header.Set(protocol.HeaderKey, r.key)
	}
	if index := c.wrote.Load(); index > 0 && r.method == http.MethodGet {
		req.Header.Set(protocol.HeaderAtLeast, strconv.FormatUint(index, 10))
	}
	if c.token != nil {
		protocol.SetToken(req, c.token.Current())
	}
	answer, err := protocol.DoUnlessSilent(c.http, base, req, func() { cancel(protocol.ErrSilent) })
	if err != nil {
		cancel(nil)
		switch {
		case parent.Err() != nil:
			return nil, fmt.Errorf("ask the coordinator at %s: %w", base, parent.Err())
		case errors.Is(err, protocol.ErrSilent):
			return nil, &unreachedError{base,
				"it accepts connections but does not respond; is it hung, or is another program on that port?",
				protocol.ErrSilent, true}
		}
		return nil, &unreachedError{base, fmt.Sprintf("is it running? (%v)", errors.Unwrap(err)), err,
			!protocol.WasNotSent(err)}
	}
	answer.Body = &cancelBody{answer.Body, func() { cancel(nil) }}
	kind, _, _ := mime.ParseMediaType(answer.Header.Get("Content-Type"))
	if answer.StatusCode < 300 && (r.accept == "" || kind == r.accept) {
		return answer, nil
	}
	defer answer.Body.Close()
	return nil, refusal(answer, base)
}

// cancelBody ends a request's context with its body.
type cancelBody struct {
	io.ReadCloser
	cancel func()
}

func (b *cancelBody) Close() error {
	defer b.cancel()
	return b.ReadCloser.Close()
}

// refusal is what an answer that is not the one that was asked for says: a
// coordinator's problem, or that this is no coordinator.
func refusal(answer *http.Response, base string) error {
	text, _ := io.ReadAll(io.LimitReader(answer.Body, 1<<20))
	p := &Problem{status: answer.StatusCode, stamp: readStamp(answer.Header)}
	if answer.StatusCode >= 300 && json.Unmarshal(text, p) == nil && p.Code != "" && p.Message != "" {
		return p
	}
	// Not one of ours: something stands in between, or in its place.
	if answer.StatusCode >= http.StatusInternalServerError {
		p.Code, p.Message = CodeUnavailable, fmt.Sprintf("the server at %s returned %s, and does not look like a coordinator", base, answer.Status)
		return p
	}
	return &unreachedError{base, fmt.Sprintf("the server returned %s, and its response is not the expected JSON; is the address right?", answer.Status), nil, false}
}
