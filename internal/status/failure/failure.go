// Package failure lets an error carry the code that tells other processes how a service has failed. They get only the
// error's text otherwise, whose wording may change.
package failure

import (
	"errors"
	"syscall"

	"github.com/oomfleet/oomfleet/proto"
)

type coded struct {
	error
	code proto.Failure
}

func (c *coded) Unwrap() error { return c.error }

// Mark returns an error with the same text and chain, and with a code.
func Mark(err error, code proto.Failure) error { return &coded{err, code} }

// Of returns the code of the first marked error in a chain. It is never empty.
func Of(err error) proto.Failure {
	if marked, ok := errors.AsType[*coded](err); ok {
		return marked.code
	}
	if errors.Is(err, syscall.ECONNREFUSED) {
		return proto.FailureNotRunning
	}
	return proto.FailureOther
}
