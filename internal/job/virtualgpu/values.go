package virtualgpu

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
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
	// Mixed floats have both signs and several magnitudes, and each class wins in turn.
	Mixed Values = "mixed"
	// Empty has the usual values, but a mask that was not computed selects nothing instead of everything.
	Empty Values = "empty"
)

// Test describes a further run of a job that read made-up values.
type Test struct {
	Values Values
	// Mild is for a job that fails on these values: floats stay between 0 and 1, winners are random, and masks select one element.
	Mild   bool
	Forced []Forced
}

// Forced is an outcome that a decision in the user's code must have, whatever its operands are.
type Forced struct {
	Site    string `json:"site"`
	Outcome bool   `json:"outcome"`
	// From is the first turn that is forced.
	From int `json:"from"`
	// Digests are those of its first turn in the run that this one repeats, one for each rank.
	Digests []uint32 `json:"digests"`
}

// The kinds of an Observation that matter to its reader. decisions.py, buckets.py and reads.py write them.
const (
	// Input is a batch of tokens that went to the card after a made-up value was read.
	Input = "input"
	// Loop is the test of a while loop, Mask a comparison of arrays, and Ordering any other comparison with < or >.
	Loop, Mask, Ordering = "loop", "mask", "ordering"
	// Guard is a test that may end the job. It is true if the job goes on.
	Guard = "guard"
	// Result is true if a call gave something that is not empty, a loop or a case of a match was entered, or a try succeeded.
	// It cannot be forced: a run that is told to only finds out whether it is Noise.
	Result = "result"
	// Bucket is a lookup in a dict or list, and EmptyBucket one that found nothing. It is true if no other key could give more.
	Bucket, EmptyBucket = "bucket", "empty bucket"
	// Layer is true if a layer that ran after a read had any input. It cannot be forced.
	Layer = "layer"
)

// Observation is one turn of a decision in the user's code, or an Input. Of a decision that
// has many turns, it is one of the first, or the first with its outcome.
type Observation struct {
	Kind string `json:"kind"`
	// Site names a decision in every run, and Place is its FILE:LINE.
	Site  string `json:"site"`
	Place string `json:"place"`
	Rank  string `json:"rank"`
	// Turn counts from 0.
	Turn    int  `json:"turn"`
	Outcome bool `json:"outcome"`
	// Digest changes with the operands or the tokens. It is 0 if they were not looked at.
	Digest uint32 `json:"digest"`
	// Noise says that the operands differ between runs with the same values, and do not come from a read. The job need not survive its forcing.
	Noise bool `json:"noise"`
}

// describeValues returns the variables that tell the Python package which values to make up.
func (o Options) describeValues() map[string]string {
	const values = "OOMFLEET_VIRTUAL_VALUES"
	set := map[string]string{values: string(Usual)}
	if o.Compared {
		set["OOMFLEET_VIRTUAL_COMPARED"] = "1"
		set["PYTHONHASHSEED"] = cmp.Or(os.Getenv("PYTHONHASHSEED"), "0")
	}
	switch {
	case o.NoValues:
		set[values] = "0"
	case o.Test != nil:
		forced, _ := json.Marshal(o.Test.Forced) // strings and numbers always encode
		set[values], set["OOMFLEET_VIRTUAL_FORCED"] = string(o.Test.Values), string(forced)
		if o.Test.Mild {
			set[values] += " mild"
		}
	}
	return set
}

// Observations returns what the machine's processes have observed, in order.
func (g *GPU) Observations() (observations []Observation, err error) {
	file, err := os.Open(filepath.Join(g.options.Folder, "observations"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("read what the virtual GPU observed: %w", err)
	}
	defer file.Close()
	for lines := json.NewDecoder(file); ; {
		var o Observation
		if err := lines.Decode(&o); errors.Is(err, io.EOF) {
			return observations, nil
		} else if err != nil {
			return nil, fmt.Errorf("read what the virtual GPU observed: %w", err)
		}
		observations = append(observations, o)
	}
}
