package apiserver

import (
	"fmt"
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// unknown refuses a request that the mux has no operation for: with the same
// form as every refusal, where the mux has plain text. It returns nil for a
// redirect to a cleaner path, which is left to the mux.
func unknown(w http.ResponseWriter, r *http.Request, mux http.Handler) *api.Problem {
	said := verdict{header: http.Header{}}
	mux.ServeHTTP(&said, r)
	switch said.status {
	case http.StatusNotFound:
		return api.NewProblem(said.status, api.CodeNotFound, "no such path; /openapi.json lists all paths").
			CausedBy(proto.ProblemUnknownPath)
	case http.StatusMethodNotAllowed:
		allow := said.header.Get("Allow")
		w.Header().Set("Allow", allow)
		return api.NewProblem(said.status, api.CodeMethodNotAllowed,
			fmt.Sprintf("this path allows %s, not %s", allow, r.Method))
	}
	return nil
}

// verdict is a ResponseWriter that keeps how an answer begins.
type verdict struct {
	header http.Header
	status int
}

func (v *verdict) Header() http.Header         { return v.header }
func (v *verdict) Write(b []byte) (int, error) { return len(b), nil }
func (v *verdict) WriteHeader(status int)      { v.status = status }
