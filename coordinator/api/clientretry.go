package api

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"net/http"
	"slices"
	"time"

	"github.com/oomfleet/oomfleet/internal/base/backoff"
)

const (
	// firstAgain is how soon a request whose answer was lost is sent again; each
	// time after that comes twice as late.
	firstAgain = 200 * time.Millisecond
	// mostTries and againWithin bound that; another leader is there within a second
	// or two, and what is silent costs seconds each time.
	mostTries   = 6
	againWithin = 10 * time.Second
)

// askOnce posts in under a key, which is made up here unless it is given: however
// often it is sent, it counts once. It asks again while nobody knows whether the request
// has counted, and then also while no leader is there to tell. A request that was
// refused, or never arrived, is not asked again.
func askOnce[T any](ctx context.Context, c *Client, key, path string, in any) (out T, err error) {
	r := request{method: http.MethodPost, path: path, key: cmp.Or(key, rand.Text())}
	began, wait := time.Now(), backoff.Backoff{First: firstAgain, Longest: againWithin}
	for try, lost := 1, false; ; try++ {
		out, err = exchange[T](ctx, c, r, in)
		lost = lost || answerLost(err)
		if err == nil || !lost || !temporary(err) || try == mostTries || time.Since(began) > againWithin {
			return out, err
		}
		select {
		case <-ctx.Done():
			return out, err
		case <-time.After(wait.Next()):
		}
	}
}

// answerLost reports whether a request may have counted all the same: of one of
// the coordinators that were asked nobody knows what it did.
func answerLost(err error) bool {
	return slices.ContainsFunc(each(err), func(one error) bool {
		var p *Problem
		var none *unreachedError
		switch {
		case errors.As(one, &p): // a gateway in between does not know either
			return p.Code == CodeUncertain || p.status == http.StatusBadGateway || p.status == http.StatusGatewayTimeout
		case errors.As(one, &none):
			return none.sent
		}
		return cutOff(one)
	})
}

// temporary reports whether the same may be answered in a moment.
func temporary(err error) bool {
	return slices.ContainsFunc(each(err), func(one error) bool {
		return errors.As(one, new(*unreachedError)) || errors.As(one, new(*Problem)) && !isRefusal(one) || cutOff(one)
	})
}

// cutOff is an answer that began well and did not end.
func cutOff(err error) bool {
	return errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF) || errors.As(err, new(*net.OpError))
}

// each are the errors of the coordinators that were asked.
func each(err error) []error {
	if several, ok := errors.AsType[*severalError](err); ok {
		return several.errs
	}
	return []error{err}
}
