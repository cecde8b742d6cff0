// Package jumps finds where a job's memory jumps: at a bucket, at a switch of algorithm, or at each step of a padded
// length. Package jumpmap describes what it has found.
//
// The package is pure, and reads no recording. Split finds the sides from the peaks of the runs, package allocator
// gives each its model, and package checkruns chooses the runs that narrow the gaps. Start reading at Split.
package jumps

import "github.com/oomfleet/oomfleet/internal/memory/jumpmap"

// FewestLengths is at how many a side must have run. A line passes through any two, even with a jump between them.
const FewestLengths = 3

// The types in which jumps are described and stored.
type (
	Size    = jumpmap.Size
	Map     = jumpmap.Map
	Padding = jumpmap.Padding
	Gap     = jumpmap.Gap
	Region  = jumpmap.Region
)
