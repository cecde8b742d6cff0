package proto

// ForkComparison is what an agent has found when it held a fork against a fresh recording at one end of a task's Span.
// The leader passes it on to the other agents of the pool, so that they need not record that end too. Nobody stores it.
type ForkComparison struct {
	// Group is a digest of the cell without its size and its job's version.
	Group  string `json:"group"`
	SeqLen int    `json:"seq_len"`
	Batch  int    `json:"batch"`
	// Job is a digest of the files and packages that the recording has used, and of what the warm interpreter has
	// imported. Allocations is that of the recording. Both are empty unless the fork has equalled it.
	Job         string `json:"job,omitempty"`
	Allocations string `json:"allocations,omitempty"`
}
