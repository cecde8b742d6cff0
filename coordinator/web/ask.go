package web

import (
	"context"
	"errors"
	"maps"
	"net/http"
	"net/url"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/trust"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/proto"
)

// call is one of the API's questions, like (*api.Client).Quota.
type call[T trust.Document] func(*api.Client, context.Context, url.Values) (T, error)

// The pages' words for a size that the fleet cannot predict.
const (
	notSwept        = "this fleet has not swept this size"
	notSweptStandIn = notSwept + ", so the built-in measurements stand in, without what your drivers add"
	sweepTheSize    = "add it to the job's matrix, and submit that again"
)

// ask returns the API's answer to a question. Where the fleet has not swept enough to have one, it returns an estimate,
// which is never trusted. So a page calls an amount trusted only if the API does.
func ask[T trust.Document](s *site, r *http.Request, q url.Values, call call[T]) (T, error) {
	found, err := call(s.client(r), r.Context(), q)
	refused, isRefused := errors.AsType[*api.Problem](err)
	if !isRefused || (refused.Code != string(answer.OutsideDomain) && refused.Code != string(answer.NotCovered)) {
		return found, err
	}

	// The fleet's other drivers come first, since the built-in measurements know nothing of a new one.
	if estimate, isFound := askOtherDrivers(s, r, q, call); isFound {
		return estimate, nil
	}
	why := wording.StandInBuiltIn(describeRefusal(refused))
	if isBeyondFit(refused) {
		why.Message = notSweptStandIn
	}
	if estimate, isFound := askBuiltIn(s, r, q, call, why); isFound {
		return estimate, nil
	}
	return found, err
}

// askOtherDrivers makes a question's driver a list of one. The API then estimates what that driver lacks from the
// results of the others, and adds the increase that the driver caused.
func askOtherDrivers[T trust.Document](s *site, r *http.Request, q url.Values, call call[T]) (none T, isFound bool) {
	driver := q.Get("driver")
	if driver == "" || driver == answer.AllDrivers { // the API has done so already
		return none, false
	}

	q = maps.Clone(q)
	q.Set("driver", driver+",")
	estimate, err := call(s.client(r), r.Context(), q)
	if err != nil {
		return none, false
	}
	isMarked := trust.CheckQuotas(trust.Policy{AllowSimulated: true, AllowImported: true}, estimate) != nil
	return estimate, isMarked
}

// askBuiltIn returns the built-in measurements' answer, marked with why it stands in for the fleet's.
func askBuiltIn[T trust.Document](
	s *site, r *http.Request, q url.Values, call call[T], why warning.Warning,
) (none T, isFound bool) {
	if q.Get("origin") == string(proto.OriginImported) { // those runs are of somebody's own script
		return none, false
	}
	client, err := s.carried()
	if err != nil {
		s.log.Error("the built-in measurements cannot be read", "error", err)
		return none, false
	}
	client.AllowUntrusted()

	q = maps.Clone(q)
	q.Del("origin")
	if q.Has("card_memory") {
		q.Del("gpu")
	}
	estimate, err := call(client, r.Context(), q)
	if err != nil {
		return none, false
	}
	return answer.InPlaceOfFleet(estimate, why), true
}

// isBeyondFit reports whether a question was refused only because its size lies outside what the fleet has fitted.
func isBeyondFit(refused *api.Problem) bool {
	return slices.ContainsFunc(refused.WaysOut, func(way api.WayOut) bool { return way.Parameter == "extrapolate" })
}

// describeRefusal says why the API has no answer. It leaves out the advice to set a parameter, which no page takes.
func describeRefusal(refused *api.Problem) string {
	switch {
	case isBeyondFit(refused):
		return notSwept + "; " + sweepTheSize
	case len(refused.WaysOut) == 0:
		return refused.Message
	}

	text := refused.Why
	for _, way := range refused.WaysOut {
		if way.Finding != "" {
			text += "; " + way.Finding
		}
		if way.Command != "" {
			text += "; " + way.WithFlag()
		}
	}
	return text
}

// refusal is the API's reason for having no answer; any other error stays one.
func refusal(err error) (string, error) {
	p, isRefused := errors.AsType[*api.Problem](err)
	if !isRefused || p.GetStatus() == http.StatusUnauthorized || p.GetStatus() == http.StatusForbidden {
		return "", err
	}
	return describeRefusal(p), nil
}
