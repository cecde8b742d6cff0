package main

import "github.com/oomfleet/oomfleet/coordinator/apiserver"

// readOnly has the methods that the last release does not ask for. That is built with an empty struct instead.
type readOnly = apiserver.ReadOnly
