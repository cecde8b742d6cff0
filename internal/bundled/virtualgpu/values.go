package virtualgpu

import (
	"cmp"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lists"
)

// Values names the made-up values of a run. made_up.py draws them.
type Values string

const (
	// Usual floats are 1 and fall slowly, as a loss does. The winners among scores are random.
	Usual Values = "usual"
	// Small floats are near 0 and fall. The first score wins, and counts are 0.
	Small Values = "small"
	// Large floats are 20 to 80 and rise. The last score wins, and counts are as high as they can be.
	Large Values = "large"
	// Mixed floats have both signs and several magnitudes, and each class wins in turn. Patience never ends.
	Mixed Values = "mixed"
	// Empty has the usual values, but a mask that was not computed selects nothing instead of everything.
	Empty Values = "empty"
)

// Test describes a further run of a job that read made-up values.
type Test struct {
	Values Values
	// Mild is for a job that fails on these values: floats stay between 0 and 1, winners are random, and masks select one element.
	Mild bool
	// LeftOut has the FILE:LINE of each EarlyExit that the run must not take.
	LeftOut []string
}

// describeValues returns the variables that tell the Python package which values to make up.
func (o Options) describeValues() map[string]string {
	const values = "OOMFLEET_VIRTUAL_VALUES"
	set := map[string]string{values: string(Usual)}
	if o.Compared {
		set["OOMFLEET_VIRTUAL_COMPARED"] = "1"
		set["OOMFLEET_VIRTUAL_SHARED"] = o.SharedFolder
		set["OOMFLEET_VIRTUAL_VOUCHED"] = strings.Join(o.Vouched, "\n")
		set["OOMFLEET_VIRTUAL_STARTED_BY"] = strconv.Itoa(os.Getpid())
		set["PYTHONHASHSEED"] = cmp.Or(os.Getenv("PYTHONHASHSEED"), "0")
	}
	switch {
	case o.NoValues:
		set[values] = "0"
	case o.Test != nil:
		lines := lists.Map(o.Test.LeftOut, filepath.Base) // each sandbox may have its own folders
		set[values], set["OOMFLEET_VIRTUAL_LEFT_OUT"] = string(o.Test.Values), strings.Join(lines, "/")
		if o.Test.Mild {
			set[values] += " mild"
		}
	}
	return set
}
