package proto

// SettingsComparison compares the settings of a sweep on one GPU model. Settings are the environment, the chunk
// size and the workload's parameters.
type SettingsComparison struct {
	GPU      string             `json:"gpu" doc:"The GPU model."`
	Summary  string             `json:"summary" doc:"Which settings need least, and warnings about others."`
	Settings []ComparedSettings `json:"settings" doc:"The baseline first, then the settings that are compared with it."`
}

// ComparedSettings says how the cells with some settings differ from the baseline's of the same size and driver.
type ComparedSettings struct {
	Name      string            `json:"name" doc:"The settings as text."`
	Env       map[string]string `json:"env" doc:"The environment variables."`
	ChunkSize int               `json:"chunk_size" doc:"The chunk size; 0 for none."`
	Params    map[string]string `json:"params,omitempty" doc:"The parameters in which the sweep's cells differ."`

	NeedsLeast bool `json:"needs_least" doc:"No other settings need less memory over the sizes that all have."`
	FillsCard  bool `json:"fills_card" doc:"Without a cap, the cache grows to 90 % of the card though the job needs less."`
	Failed     int  `json:"failed_cells" doc:"Cells that failed or exceed the card, while other settings work there."`

	Boundary MemoryChange `json:"boundary,omitzero" doc:"The change in the boundary."`
	Peak     MemoryChange `json:"uncapped_peak,omitzero" doc:"The change in the reserved peak without a cap."`
	Outside  MemoryChange `json:"outside_allocator,omitzero" doc:"The change in the memory outside PyTorch's allocator."`
	Time     TimeChange   `json:"time,omitzero" doc:"The change in time, if real runs measured it under both settings."`
}

// MemoryChange is the range of the differences between pairs of cells. A negative one is less than the baseline's.
type MemoryChange struct {
	Cells   int   `json:"cells" doc:"How many pairs of cells were compared."`
	Lowest  Bytes `json:"lowest_bytes" doc:"The lowest difference; negative if it is less than the baseline."`
	Highest Bytes `json:"highest_bytes" doc:"The highest difference."`
	// Percent compares the sums, so the large sizes count most.
	Percent float64 `json:"percent" doc:"The difference of the sums over these cells, in percent of the baseline's."`
}

// TimeChange compares the times of pairs of runs.
type TimeChange struct {
	Cells   int     `json:"cells" doc:"How many pairs of cells were compared."`
	Percent float64 `json:"percent" doc:"The difference of the sums over these cells, in percent of the baseline's."`
	Capped  bool    `json:"capped" doc:"The runs had their boundary as the cap; otherwise they had none."`
}
