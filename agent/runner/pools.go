package runner

// Pools says which parts of the trace before it belong to private pools: those of CUDA
// graphs and of torch.cuda.MemPool. A pool is torch's pair of counters.
type Pools struct {
	header
	RunID
	// Rows are stretches of the trace, from a torch that notes each event's pool.
	Rows []PoolRange `json:"rows"`
	// Segments are the addresses that pools held at the end, from any torch.
	Segments []PoolRange `json:"segments"`
}

// PoolRange is Length rows or bytes from Start on.
type PoolRange struct {
	Start  uint64   `json:"start"`
	Length uint64   `json:"length"`
	Pool   [2]int64 `json:"pool"`
}

func (*Pools) kind() string { return "pools" }
