package answer

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Advice says how the job is assumed to load its model and, on request, how the job could use less GPU memory.
type Advice struct {
	Loading *Loading `json:"loading,omitempty"`
	// OtherLoadings says how much memory the job would need with the model loaded differently, as in float32.
	OtherLoadings []Alternative `json:"other_loadings,omitempty"`
	// Remedies are changes that make the job fit its GPU or save over 10 % of its memory, fastest first. If no change
	// makes the job fit, the change that comes closest is listed.
	Remedies []Alternative `json:"remedies,omitempty"`
	// Measure is set if a run would make the answer trusted. On request, it is also set if a run would lower it.
	Measure *Measuring `json:"measure,omitempty"`
}

// Loading describes how the job is assumed to load its model onto the GPU, for example in which precision.
type Loading struct {
	Description string `json:"description"`
	// Python is the code that loads the model as Description says.
	Python string `json:"python"`
}

// Alternative is the GPU memory that a job would need after a change, such as a smaller batch size.
type Alternative struct {
	Change string `json:"change"`
	// Python is the code to add to the job's script. Flags are the fleetctl flags that ask about the changed job.
	Python string `json:"python,omitempty"`
	Flags  string `json:"flags"`
	Needs
	// Boundary is the memory that the changed job needs. Margins are the safety margins
	// added to that amount, behind a pointer so that an Alternative can be compared with ==.
	Boundary proto.Bytes `json:"boundary_bytes,omitempty"`
	Margins  *[]Margin   `json:"margins,omitempty"`
	// Estimated is true if the memory was estimated from the job's longest input or from the built-in measurements, or if
	// Value may be a little below the largest size that fits.
	Estimated bool `json:"estimated,omitempty"`
	// TooLarge is true if the changed job needs more memory than the card has.
	TooLarge bool `json:"too_large,omitempty"`
	// Value is the largest sequence length or batch size that fits after the change, if the user asked for it.
	Value int `json:"value,omitempty"`
	// TimeRatio is the estimated run time with the change, divided by the time without it. It is 0 if unknown.
	TimeRatio float64 `json:"time_ratio,omitempty"`
	// MeasureCommand is set if the answer for the changed job is not trusted until this command has measured it.
	MeasureCommand string `json:"measure_command,omitempty"`
}

// Describe formats the change and its effect, like "9876 MiB with chunks of 128, about 2 % slower".
func (alt Alternative) Describe() string {
	return describeAmount(alt) + " with " + alt.Change + describeTime(alt)
}

// DescribeEffect is Describe without the change.
func DescribeEffect(alt Alternative) string { return describeAmount(alt) + describeTime(alt) }

func describeAmount(alt Alternative) string {
	if alt.Needs == (Needs{}) {
		return "nothing fits"
	}
	text := fmt.Sprintf("%d MiB", max(alt.Reserve, alt.AllocatorCap)/proto.MiB)
	if alt.Value > 0 {
		text = fmt.Sprint(alt.Value)
	}
	if alt.Estimated {
		text = "about " + text
	}
	if alt.TooLarge {
		text += " (does not fit)"
	}
	return text
}

func describeTime(alt Alternative) string {
	switch {
	case alt.Needs == (Needs{}):
		return ""
	case alt.TimeRatio >= 1.005:
		return fmt.Sprintf(", about %.0f %% slower", 100*(alt.TimeRatio-1))
	case alt.TimeRatio > 0:
		return ", about as fast"
	}
	return ""
}

// HasFittingRemedy reports whether any of the suggested changes makes the job fit its GPU.
func (a Advice) HasFittingRemedy() bool {
	return slices.ContainsFunc(a.Remedies, func(alt Alternative) bool { return !alt.TooLarge })
}

// Hint describes the first suggested change, for the end of an error message. It is empty if none is suggested.
func (a Advice) Hint() string {
	if len(a.Remedies) == 0 {
		return ""
	}

	first := a.Remedies[0]
	hint := fmt.Sprintf("; it would need %s (%s)", first.Describe(), first.Flags)
	if first.MeasureCommand != "" {
		hint += ", which is not tested yet"
	}
	return hint
}
