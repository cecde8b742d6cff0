// Package exitcode defines fleetctl's exit codes and an error that carries one, so
// that any package can say that the user's input was wrong. It prints nothing. Start
// reading at Error.
package exitcode

import (
	"errors"
	"fmt"
)

// The exit codes; fleetctl --help says what they mean.
const (
	OK      = 0
	Failed  = 1
	Usage   = 2
	Partial = 3
)

// Error is an error that ends the process with a code of its own.
type Error struct {
	Code int
	Err  error
}

func (e *Error) Error() string { return e.Err.Error() }

func (e *Error) Unwrap() error { return e.Err }

// Usagef is wrong usage or input: exit code 2.
func Usagef(format string, args ...any) error {
	return &Error{Usage, fmt.Errorf(format, args...)}
}

// Silent ends the process with a code, and without a message. It returns nil for OK.
func Silent(code int) error {
	if code == OK {
		return nil
	}
	return &Error{code, errors.New("")}
}

// WrongInput marks an error as wrong usage or input.
func WrongInput(err error) error {
	if err == nil {
		return nil
	}
	return &Error{Usage, err}
}
