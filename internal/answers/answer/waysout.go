package answer

import (
	"cmp"
	"errors"
	"slices"
	"strconv"
	"strings"
)

// WayOut is advice at the end of a refusal that names a parameter or a command. Each screen words it for its own
// readers, or leaves it out if they cannot follow it.
type WayOut struct {
	Finding   string `json:"finding,omitempty" doc:"what the fleet has instead"`
	Advice    string `json:"advice" doc:"the words before the parameter"`
	Parameter string `json:"parameter,omitempty" doc:"the parameter to set"`
	Value     string `json:"value,omitempty" doc:"its value, unless that is yours to choose"`
	Command   string `json:"command,omitempty" doc:"a command line to run, in place of a parameter"`
	// IsEstimate says that it leads only to an answer that is not for production.
	IsEstimate bool `json:"-"`
}

// WithParameter words the advice for the users of the API.
func (w WayOut) WithParameter() string {
	if w.Value == "" {
		return w.describe(w.Parameter)
	}
	return w.describe(w.Parameter + "=" + w.quoteValue())
}

// WithFlag words the advice for the users of a command.
func (w WayOut) WithFlag() string {
	flag := "--" + strings.ReplaceAll(w.Parameter, "_", "-")
	switch w.Parameter {
	case "":
		flag = ""
	case "quota_kind":
		flag = "--kind"
	}
	if w.Value == "" || w.Value == "true" {
		return w.describe(flag)
	}
	return w.describe(flag + " " + w.quoteValue())
}

func (w WayOut) quoteValue() string {
	if strings.Contains(w.Value, " ") {
		return strconv.Quote(w.Value)
	}
	return w.Value
}

func (w WayOut) describe(option string) string {
	advice := strings.TrimSpace(w.Advice + " " + cmp.Or(w.Command, option))
	if w.Finding == "" {
		return advice
	}
	return w.Finding + ": " + advice
}

// DescribeRefusal returns why a question was refused, and then each way out in the words of describe.
func DescribeRefusal(why string, ways []WayOut, describe func(WayOut) string) string {
	for _, way := range ways {
		why += "; " + describe(way)
	}
	return why
}

// WithWaysOut returns a *Refusal with more ways out.
func WithWaysOut(err error, ways ...WayOut) error {
	refusal, ok := errors.AsType[*Refusal](err)
	if !ok {
		return err
	}
	longer := *refusal
	longer.WaysOut = slices.Concat(refusal.WaysOut, ways)
	return &longer
}

// ForProduction returns the refusal without the advice that leads only to an estimate.
func (r Refusal) ForProduction() *Refusal {
	var kept []WayOut
	for _, way := range r.WaysOut {
		switch {
		case !way.IsEstimate:
			kept = append(kept, way)
		case way.Finding != "":
			r.Why += "; " + way.Finding + ", but that is not for production"
		}
	}
	r.WaysOut = kept
	return &r
}
