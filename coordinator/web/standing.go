package web

import (
	"errors"
	"net/http"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/status/health"
	"github.com/oomfleet/oomfleet/proto"
)

// standing is the banner with which a page about a matrix starts.
type standing struct {
	api.Standing
	// isBesideDoubt says that the page also shows numbers that are not trusted, such as those of a former driver.
	isBesideDoubt bool
}

// askStanding returns nil for a sweep that belongs to no matrix.
func askStanding(r *http.Request, client *api.Client, id proto.MatrixID) (*standing, error) {
	found, err := client.Standing(r.Context(), id)
	if p, isRefused := errors.AsType[*api.Problem](err); isRefused && p.Code == api.CodeNotFound {
		return nil, nil
	}
	return &standing{Standing: found}, err
}

// IsTrusted reports whether the page may call anything trusted. s may be nil.
func (s *standing) IsTrusted() bool { return s != nil && s.Trusted }

// Class returns the banner's style.
func (s *standing) Class() string {
	switch {
	case len(s.Causes) > 0, s.Failed > 0:
		return health.Warning
	case s.Trusted && !s.isBesideDoubt:
		return good
	}
	return unknown
}
