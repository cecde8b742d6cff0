package apiserver

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/internal/security/secret"
)

// inProcess is the address that errors name where no network lies between.
const inProcess = "http://this-coordinator"

// InProcess returns a client of a coordinator's own handler, for those who live
// in the same process, as the page does: what it says is what the API says, and
// whom the API refuses it refuses. token is the caller's, from its address, for
// the log of refused requests. It has no connection, which Watch needs.
func InProcess(handler http.Handler, token secret.Text, from string) *api.Client {
	client := &http.Client{Transport: direct{handler, from}, CheckRedirect: protocol.NoRedirect}
	return api.NewClientOver(client, inProcess, token)
}

// direct is a RoundTripper that calls a handler.
type direct struct {
	handler http.Handler
	from    string
}

// RoundTrip implements http.RoundTripper. The handler ends when its answer was
// read or closed, or with the request's context.
func (d direct) RoundTrip(r *http.Request) (*http.Response, error) {
	in := r.Clone(r.Context())
	in.RemoteAddr, in.RequestURI, in.Host = d.from, r.URL.RequestURI(), r.URL.Host
	if in.Body == nil {
		in.Body = http.NoBody
	}
	body, pipe := io.Pipe()
	answer := &piped{pipe: pipe, header: http.Header{}, begun: make(chan struct{})}
	gone := context.AfterFunc(r.Context(), func() { body.CloseWithError(r.Context().Err()) })
	go func() {
		defer func() {
			gone()
			var err error
			if p := recover(); p != nil {
				err = fmt.Errorf("the response was interrupted: %v", p)
			}
			answer.WriteHeader(http.StatusOK)
			pipe.CloseWithError(err) // nil is the end of the answer
		}()
		d.handler.ServeHTTP(answer, in)
	}()
	select {
	case <-answer.begun:
	case <-r.Context().Done(): // what the handler still writes goes nowhere
		return nil, r.Context().Err()
	}
	return &http.Response{Status: fmt.Sprintf("%d %s", answer.status, http.StatusText(answer.status)), StatusCode: answer.status,
		Proto: r.Proto, ProtoMajor: r.ProtoMajor, ProtoMinor: r.ProtoMinor, Header: answer.sent, Body: body, ContentLength: -1, Request: r}, nil
}

// piped is the ResponseWriter of a direct call. Only the handler's goroutine
// writes it; sent and status are read once begun is closed.
type piped struct {
	pipe   *io.PipeWriter
	header http.Header
	once   sync.Once
	begun  chan struct{}
	sent   http.Header
	status int
}

// Header implements http.ResponseWriter.
func (p *piped) Header() http.Header { return p.header }

// WriteHeader implements http.ResponseWriter.
func (p *piped) WriteHeader(status int) {
	p.once.Do(func() {
		p.sent, p.status = p.header.Clone(), status
		close(p.begun)
	})
}

// Write implements http.ResponseWriter.
func (p *piped) Write(text []byte) (int, error) {
	p.WriteHeader(http.StatusOK)
	return p.pipe.Write(text)
}

// Flush implements http.Flusher: what was written is with the reader already.
func (p *piped) Flush() { p.WriteHeader(http.StatusOK) }
