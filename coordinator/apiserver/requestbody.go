package apiserver

import (
	"io"
	"net/http"
	"time"
)

// requestBody is a body that has to come in time. The server's own limit covers
// the header alone: one for whole requests would end watches.
type requestBody struct {
	io.ReadCloser
	control *http.ResponseController // nil for a request without a body
}

// limitBody puts itself in the place of a request's body.
func limitBody(w http.ResponseWriter, r *http.Request) *requestBody {
	if r.ContentLength == 0 || r.Body == nil {
		return &requestBody{}
	}
	b := &requestBody{r.Body, http.NewResponseController(w)}
	r.Body = b
	return b
}

// timeout sets how long the rest of the body may take from now on.
func (b *requestBody) timeout(limit time.Duration) {
	if b.control != nil {
		_ = b.control.SetReadDeadline(time.Now().Add(limit)) // only a test's recorder has none
	}
}

// Read implements io.Reader. Once the body has come the request has no deadline
// any more: the answer may take long.
func (b *requestBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if err == io.EOF {
		_ = b.control.SetReadDeadline(time.Time{})
	}
	return n, err
}
