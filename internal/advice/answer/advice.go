package answer

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Advice says how an answer assumes that the model is loaded and, if the question asks for it, how the job could use
// less memory.
type Advice struct {
	Loading *Loading `json:"loading,omitempty"`
	// OtherLoadings are the same job with its model loaded in the other ways.
	OtherLoadings []Alternative `json:"other_loadings,omitempty"`
	// Remedies are changes that make a job fit its card, or that save over 10 %, cheapest in time first. If no change
	// makes the job fit, the one that comes closest is listed.
	Remedies []Alternative `json:"remedies,omitempty"`
}

// Loading is how an answer assumes that the model is loaded.
type Loading struct {
	Description string `json:"description"`
	// Python is the code that loads the model in this way.
	Python string `json:"python"`
}

// Alternative is the answer for a changed job.
type Alternative struct {
	Change string `json:"change"`
	// Python is the code to add to the job's script. Flags are the fleetctl flags that ask about the changed job.
	Python string `json:"python,omitempty"`
	Flags  string `json:"flags"`
	Needs
	// Survive and Margins add up to the quota, as in a Recommendation. The pointer keeps the type comparable.
	Survive proto.Bytes `json:"survive_bytes,omitempty"`
	Margins *[]Margin   `json:"margins,omitempty"`
	// Estimated marks amounts that are derived from the job's longest input alone or from
	// built-in data, and a Value that fits but may be a little below the largest.
	Estimated bool `json:"estimated,omitempty"`
	// TooLarge is true if the changed job needs more memory than the card has.
	TooLarge bool `json:"too_large,omitempty"`
	// Value is the largest length or batch size that fits after the change, if the question asked for that.
	Value int `json:"value,omitempty"`
	// TimeRatio is the estimated run time with the change, divided by the time without it. It is 0 if unknown.
	TimeRatio float64 `json:"time_ratio,omitempty"`
}

// Describe says what the change leads to, like "9876 MiB with chunks of 128, about 2 % slower".
func (alt Alternative) Describe() string {
	if alt.Needs == (Needs{}) {
		return "nothing fits with " + alt.Change
	}
	text := fmt.Sprintf("%d MiB", max(alt.Card, alt.AllocatorCap)/proto.MiB)
	if alt.Value > 0 {
		text = fmt.Sprint(alt.Value)
	}
	if alt.Estimated {
		text = "about " + text
	}
	if alt.TooLarge {
		text += " (does not fit)"
	}
	switch text += " with " + alt.Change; {
	case alt.TimeRatio >= 1.005:
		text += fmt.Sprintf(", about %.0f %% slower", 100*(alt.TimeRatio-1))
	case alt.TimeRatio > 0:
		text += ", about as fast"
	}
	return text
}

// HasFittingRemedy reports whether the job fits its card with one of the remedies.
func (a Advice) HasFittingRemedy() bool {
	return slices.ContainsFunc(a.Remedies, func(alt Alternative) bool { return !alt.TooLarge })
}

// Hint describes the first remedy, for the end of an error message. It is empty if there is no remedy.
func (a Advice) Hint() string {
	if len(a.Remedies) == 0 {
		return ""
	}
	return fmt.Sprintf("; it would need %s (%s)", a.Remedies[0].Describe(), a.Remedies[0].Flags)
}
