package apiserver

import (
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/proto"
)

// inBytes puts whole bytes in the place of amounts that people type with a unit:
// quota_bytes=24GiB. The answer names them in bytes, so nothing is left open.
func inBytes(r *http.Request, given url.Values) (*http.Request, *api.Problem) {
	for name, values := range given {
		if !strings.HasSuffix(name, "_bytes") || len(values) != 1 {
			continue
		}
		if _, err := strconv.ParseInt(values[0], 10, 64); err == nil || values[0] == "" {
			continue // judged by the parameter's own bounds
		}
		amount, err := proto.ParseAmount(values[0])
		if err != nil {
			return r, api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest,
				fmt.Sprintf("%s: %v", name, err))
		}
		given.Set(name, strconv.FormatInt(int64(amount.Quota(proto.DefaultStep)), 10))
		r = r.Clone(r.Context())
		r.URL.RawQuery = given.Encode()
	}
	return r, nil
}
