package proto

// DefaultChecks is Search.Checks for a matrix that does not set it.
const DefaultChecks = 24

// Check marks a check run: a run at a size outside the matrix, which tests the fleet's answer for that size.
type Check struct {
	// Sweep is the sweep that pays for the run. Cancelling it ends the run.
	Sweep MatrixID `json:"sweep"`
	// Round counts from 1. The formulas are fitted again after each round.
	Round int `json:"round"`
	// Why says how the size was chosen.
	Why string `json:"why"`
	// Cap is the quota that the fleet would have recommended before the run, of the cell's quota kind.
	Cap Bytes `json:"cap_bytes"`
	// Estimated says that Cap came from the neighbouring cells, since no memory model covered the size.
	Estimated bool `json:"estimated,omitempty" doc:"The cap came from neighbouring cells, for lack of a memory model."`
	// Missed says that the job needed more than Cap. It is filled in for answers, and is not stored.
	Missed bool `json:"missed,omitempty"`
}

// CheckProgress counts the check runs of a sweep.
type CheckProgress struct {
	// Runs have finished, and Misses of them needed more than the fleet had said. Left are still to finish.
	Runs   int `json:"runs"`
	Left   int `json:"left"`
	Misses int `json:"misses"`
	// Unusable counts the finished runs that tested nothing, for example because the job rejected the size.
	Unusable int `json:"unusable,omitempty"`
}

// Jump is a place where a job's memory jumps. With Multiple or PowerOfTwo, it stands for all steps of a padded length.
type Jump struct {
	// Cells names the job, if the sweep has several.
	Cells      string `json:"cells,omitempty" doc:"The cells that it holds for; absent if it holds for all."`
	SeqLen     Range  `json:"seq_len" doc:"The lengths between which it lies, or within which it repeats."`
	Batch      Range  `json:"batch" doc:"The batch sizes at which it was found."`
	Multiple   int    `json:"multiple,omitempty" doc:"Memory jumps after each multiple of this length."`
	PowerOfTwo bool   `json:"power_of_two,omitempty" doc:"Memory jumps after each length that is a power of two."`
	Offset     int    `json:"offset,omitempty" doc:"What is added to the length before it is padded."`
}

// Repeats reports whether it stands for the steps of a padded length.
func (j Jump) Repeats() bool { return j.Multiple > 0 || j.PowerOfTwo }

// IsLocated reports whether it lies between one length and the next.
func (j Jump) IsLocated() bool { return !j.Repeats() && j.SeqLen[1] == j.SeqLen[0]+1 }
