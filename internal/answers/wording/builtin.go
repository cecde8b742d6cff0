package wording

import "github.com/oomfleet/oomfleet/internal/answers/warning"

// NoFleet is for a built-in answer that a person gets because no fleet was named, and none answered on their machine.
func NoFleet() warning.Warning {
	return warning.New(warning.StandIn, "no fleet answered on this machine, so the built-in measurements stand in, "+
		"without what your drivers add: name your fleet with --server, or choose the built-in ones with --server none")
}
