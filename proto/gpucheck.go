package proto

import "time"

// GPUVerdict says how a GPU compares with the others of its model and driver.
type GPUVerdict string

// The verdicts of a GPU check.
const (
	GPUGood    GPUVerdict = "good"
	GPUDiffers GPUVerdict = "differs"
	GPUUnknown GPUVerdict = "unknown"
)

// GPUCheck is the result of a GPU's last check. The verdict can change as other GPUs are checked.
type GPUCheck struct {
	Verdict GPUVerdict `json:"verdict"`
	// Why gives the amounts, the likely cause and what they mean for jobs.
	Why string `json:"why"`
	// Runs counts the runs that the last check made on this GPU.
	Runs int `json:"runs"`
	// Running is true while a check is under way.
	Running bool `json:"running,omitempty"`
	// Incomplete is true if the last check could not be completed. The verdict then rests on the one before, if any.
	Incomplete bool `json:"incomplete,omitempty"`
	// Checked is when the last check ended. It is zero if there was none under the GPU's present driver.
	Checked     time.Time       `json:"checked,omitzero"`
	Differences []GPUDifference `json:"differences,omitempty"`
	// SetAside is true if the GPU runs no cells, because its results would not hold for the others.
	SetAside bool `json:"set_aside,omitempty"`
	// Replaced is true if the GPU is offline, and its host has got another GPU since: the card was probably swapped.
	Replaced bool `json:"replaced,omitempty"`
	// The rest says what to do about a GPU that differs. It is for the coordinator's own findings, and is not sent.
	// OutOfDate: it differs from the runs behind the fleet's answers. OthersAreOffline: it differs only from offline
	// GPUs. NoMajority: it differs from too few others to be called the odd one.
	OutOfDate        bool `json:"-"`
	OthersAreOffline bool `json:"-"`
	NoMajority       bool `json:"-"`
}

// GPUDifference is by how much one of a GPU's readings is above that of the other GPUs. It is negative if it is below.
type GPUDifference struct {
	Reading GPUReading `json:"reading"`
	Bytes   Bytes      `json:"bytes"`
}

// GPUReading is one of the things that a check compares.
type GPUReading string

// The readings of a check.
const (
	// ReadingUsable is the memory that CUDA can use on the card.
	ReadingUsable GPUReading = "usable_memory"
	// ReadingOccupied is the memory that is in use before a job starts.
	ReadingOccupied GPUReading = "occupied_memory"
	// ReadingContext is what a job holds outside PyTorch's allocator.
	ReadingContext GPUReading = "context"
	// ReadingBoundary is the boundary of a certified cell.
	ReadingBoundary GPUReading = "boundary"
)
