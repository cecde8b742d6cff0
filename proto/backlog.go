package proto

// Backlog is what a sweep waits for the leader to compute. The counts include the work that has begun.
type Backlog struct {
	Replays      int `json:"replays" doc:"Cells whose boundary is being predicted, or waits to be."`
	MemoryModels int `json:"memory_models" doc:"Memory models that are being built, or wait to be."`
	Fits         int `json:"fits" doc:"Groups whose formulas are being fitted, or wait to be."`
	OtherSweeps  int `json:"other_sweeps,omitempty" doc:"How many other sweeps take turns with this one on the leader."`
	// The estimates include work that is not due yet. They are 0 until the leader has timed some work of the sweep.
	ReplaySeconds float64 `json:"replay_seconds,omitempty" doc:"Estimated time for the remaining replays and models."`
	FitSeconds    float64 `json:"fit_seconds,omitempty" doc:"Estimated time for the fits, which follow the cells."`
}

// Jobs returns how many replays, memory models and fits are due.
func (b Backlog) Jobs() int { return b.Replays + b.MemoryModels + b.Fits }
