package health

import (
	"fmt"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

// mostCausesShown and mostDriversShown are how many of each a screen or a page names.
const (
	mostCausesShown  = 4
	mostDriversShown = 4
)

// Standing says whether a matrix's answers are trusted on today's GPUs, and if not, why and what to do. Every screen
// and page about a matrix starts with it.
type Standing struct {
	Matrix  string       `json:"matrix" doc:"the matrix's name"`
	Origin  proto.Origin `json:"origin" doc:"measured or simulated"`
	Trusted bool         `json:"trusted" doc:"whether its quotas and formulas for all drivers are trusted"`
	Unknown string       `json:"unknown,omitempty" doc:"why that cannot be told; trusted is then false"`
	Behind  bool         `json:"behind,omitempty" doc:"its answers are out of date or miss a GPU"`
	// Failed is set only together with Trusted.
	Failed int `json:"failed,omitempty" doc:"how many of its cells failed, other than by filling the card"`
	// Dismissed is set only together with Behind.
	Dismissed bool     `json:"dismissed,omitempty" doc:"it is behind, but cluster status does not list it"`
	Causes    []string `json:"causes,omitempty" doc:"why its answers are not trusted"`
	Advice    string   `json:"advice,omitempty" doc:"what to do; the command, if there is one, ends the sentence"`
	Command   string   `json:"command,omitempty" doc:"the command to give; absent if none would help"`
	// HoldsFor and MissingDrivers are set together, if the matrix is behind only because it lacks some drivers.
	HoldsFor       []string `json:"holds_for_drivers,omitempty" doc:"the drivers under which its answers are trusted"`
	MissingDrivers []string `json:"missing_drivers,omitempty" doc:"set if it only lacks results under these drivers"`
}

// WithoutDrivers returns a standing that vouches for no driver, for when its source may have missed a change.
func (s Standing) WithoutDrivers() Standing {
	s.HoldsFor = nil
	s.MissingDrivers = nil
	return s
}

// Headline is the sentence that says whether the answers are trusted.
func (s Standing) Headline() string {
	answers := "answers of " + s.Matrix
	if s.Origin == proto.OriginSimulated {
		answers = "simulated " + answers
	}
	switch {
	case s.Unknown != "":
		return fmt.Sprintf("It is not known whether the %s are trusted: %s.", answers, s.Unknown)
	case s.Trusted && s.Failed > 0:
		return fmt.Sprintf("Only some %s hold on today's GPUs: %d of its cells failed.", answers, s.Failed)
	case s.Trusted:
		return "The " + answers + " are trusted on today's GPUs."
	case len(s.MissingDrivers) == 1:
		return fmt.Sprintf("The %s hold for %s, but %s is missing.", answers, nameDrivers(s.HoldsFor),
			nameDrivers(s.MissingDrivers))
	case len(s.MissingDrivers) > 1:
		return fmt.Sprintf("The %s hold for %s, but %s are missing.", answers, nameDrivers(s.HoldsFor),
			nameDrivers(s.MissingDrivers))
	}
	return "The " + answers + " are not trusted on today's GPUs."
}

func nameDrivers(drivers []string) string {
	names := lists.Map(drivers, func(driver string) string { return fmt.Sprintf("%.64s", driver) })
	if len(names) == 1 {
		return "driver " + names[0]
	}
	return "drivers " + lists.JoinFirst(names, mostDriversShown)
}

// FirstCauses returns as many causes as a reader takes in, and counts the rest.
func (s Standing) FirstCauses() []string {
	more := len(s.Causes) - mostCausesShown
	if more <= 0 {
		return s.Causes
	}
	return append(s.Causes[:mostCausesShown:mostCausesShown], "and "+lists.Counted(more, "more cause"))
}

// Details returns the lines that follow the headline.
func (s Standing) Details() []string {
	lines := lists.Map(s.FirstCauses(), func(cause string) string { return "Cause: " + cause })
	if s.Advice != "" {
		lines = append(lines, strings.TrimSpace("To do: "+s.Advice+" "+s.Command))
	}
	return lines
}
