package proto

// Digest is the SHA-256 of a stored object, 64 lower-case hexadecimal digits.
type Digest string

// TraceRef names a stored trace: its content hash, its size and its events.
type TraceRef struct {
	Digest Digest `json:"digest"`
	Size   Bytes  `json:"size_bytes"`
	Events int64  `json:"events"`
}

// Meters are the three ways in which a run's memory is seen. A value that could
// not be read is nil with a reason in Missing, never 0.
type Meters struct {
	// The allocator's own counters, from the runner.
	PeakAllocated *Bytes `json:"peak_allocated_bytes,omitempty"`
	PeakReserved  *Bytes `json:"peak_reserved_bytes,omitempty"`
	// Loaded*: after the weights were loaded, before the forward pass.
	LoadedAllocated *Bytes `json:"loaded_allocated_bytes,omitempty"`
	LoadedReserved  *Bytes `json:"loaded_reserved_bytes,omitempty"`
	Weights         *Bytes `json:"weights_bytes,omitempty"`
	// WeightsMethod numbers the way in which Weights were counted. Only counts of one method can be compared.
	WeightsMethod int `json:"weights_method,omitempty"`
	// ProcessPeak is the most that the process held on the card, Context what
	// it held before its first tensor (both: device memory in use, less what
	// was in use before the process, or NVML's figure for the process).
	ProcessPeak *Bytes `json:"process_peak_bytes,omitempty"`
	Context     *Bytes `json:"context_bytes,omitempty"`
	// BaselineContext is the agent's Baseline.Context at the time of the run. Unlike Context, it does not depend on the
	// cell's variables, and commands have it too.
	BaselineContext Bytes `json:"baseline_context_bytes,omitempty"`
	// DeviceFreeBefore is what the card had free before the run began (under
	// a device quota: with the ballast in place).
	DeviceFreeBefore *Bytes `json:"device_free_before_bytes,omitempty"`
	DeviceTotal      *Bytes `json:"device_total_bytes,omitempty"`
	// NumAllocRetries and NumOOMs are the allocator's counters.
	NumAllocRetries *int64 `json:"num_alloc_retries,omitempty"`
	NumOOMs         *int64 `json:"num_ooms,omitempty"`
	// ForwardSeconds is the time from the start of the forward pass to its end, without
	// start-up, loading or the reference run; 0 for a workload that marks no such phase.
	ForwardSeconds float64 `json:"forward_seconds,omitempty"`
	// OwnSettings is the value of PYTORCH_CUDA_ALLOC_CONF under which the counters were read, if the job has chosen
	// other settings than its cell's.
	OwnSettings string `json:"own_settings,omitempty"`
	// SettingsUse is empty for a built-in workload, and in the runs of agents before 0.16.0.
	SettingsUse SettingsUse `json:"settings_use,omitempty"`
	FFTPlans    FFTPlans    `json:"fft_plans,omitzero"`
	// Missing says for a meter name why it could not be read.
	Missing map[string]string `json:"missing,omitempty"`
}

// FFTPlans describes PyTorch's cache of cuFFT's plans at the end of a run. It is zero if that was empty.
type FFTPlans struct {
	Cached int `json:"cached"`
	// Limit is how many the cache may hold.
	Limit int `json:"limit"`
}

// OutsideAllocator returns the GPU memory that the run held outside PyTorch's allocator. It returns 0 and false
// if a measurement is missing, or if the process peak is below the reserved peak.
func (m Meters) OutsideAllocator() (Bytes, bool) {
	if m.ProcessPeak == nil || m.PeakReserved == nil || *m.ProcessPeak < *m.PeakReserved {
		return 0, false
	}
	return *m.ProcessPeak - *m.PeakReserved, true
}

// Evidence is what an agent saw of one run. It holds no judgement: package
// outcome names the Outcome.
type Evidence struct {
	// ExitCode is the run's exit status; nil when a signal ended it or when
	// it never started. Signal is the signal's name ("killed").
	ExitCode *int   `json:"exit_code,omitempty"`
	Signal   string `json:"signal,omitempty"`
	// Phase is how far the run came: start, load, forward, compare, done.
	Phase string `json:"phase,omitempty"`
	// Exception and Message are the error that the run itself reported,
	// Traceback its tail; StderrTail the last bytes it wrote to stderr. Of a run
	// that ended well, Message says how its output compared with a reference run.
	Exception  string `json:"exception,omitempty"`
	Message    string `json:"message,omitempty"`
	Traceback  string `json:"traceback,omitempty"`
	StderrTail string `json:"stderr_tail,omitempty"`
	TimedOut   bool   `json:"timed_out,omitempty"`
	// HostOOMKills is by how much the cgroup's oom_kill counter moved.
	HostOOMKills int64 `json:"host_oom_kills,omitempty"`
	// OutputFinite is whether every output was finite; nil when not reached.
	OutputFinite *bool  `json:"output_finite,omitempty"`
	Meters       Meters `json:"meters"`
	// Neighbours is how many other processes held memory on the card, and
	// NeighbourMoved the most less the least that was in use of them all during
	// the run.
	Neighbours     int   `json:"neighbours,omitempty"`
	NeighbourMoved Bytes `json:"neighbour_moved_bytes,omitempty"`
	// Settings are the allocator's effective settings as the run saw them,
	// and Dtypes the types really found in the parameters, per module.
	Settings map[string]string `json:"settings,omitempty"`
	Dtypes   map[string]string `json:"dtypes,omitempty"`
	// Fault is the agent's own trouble in running the task, in one sentence
	// that says what to do; then nothing was learnt about the cell.
	Fault string `json:"fault,omitempty"`
	// Seconds is the time that the run occupied the card; for a simulated
	// run it is the simulator's model of it. It is the sum over all Runs.
	Seconds float64 `json:"seconds,omitempty"`
	// Runs is how many times the agent started the job for this result, with repeats and comparisons. Agents before
	// 0.15.0 leave it out, so read it with CountRuns.
	Runs int `json:"runs,omitempty"`
	// FreshBecause is one clause, of at most MaxFreshBecauseBytes, on why the job's runs cannot be forked from a warm
	// interpreter. It is empty for a forked job, a built-in workload, and a run that was fresh only to be compared.
	FreshBecause string `json:"fresh_because,omitempty"`
	// Fork is set in the recording of an end of a shared Span. It does not go into the raft log.
	Fork *ForkComparison `json:"fork,omitempty"`
	// Trace is the uploaded trace, TraceTruncated whether its start was lost.
	Trace          *TraceRef `json:"trace,omitempty"`
	TraceTruncated bool      `json:"trace_truncated,omitempty"`
	// Allocations is a digest of the sizes and the order of a recording's allocations. It is empty for other runs.
	Allocations string `json:"allocations,omitempty"`
	// Manifest is nil if the run was simulated, or made by an agent before 0.8.0. It does not go into the raft log.
	Manifest *Manifest `json:"manifest,omitempty"`
	// Copy is the copy of the job that ran. An agent sets it if it can tell, and the coordinator from Manifest.
	Copy CopyID `json:"copy,omitempty"`
	// Habits is zero in the runs of agents before 0.14.0.
	Habits Habits `json:"habits,omitzero"`
	// Steps is set in the recordings of users' jobs that have passed, by agents that have AgentInfo.FindsSteps.
	Steps *Steps `json:"steps,omitempty"`
}

// MaxFreshBecauseBytes bounds Evidence.FreshBecause.
const MaxFreshBecauseBytes = 300

// CountRuns returns Runs, or 1 if the agent did not say.
func (e Evidence) CountRuns() int { return max(e.Runs, 1) }

// Result carries a task's evidence and outcome back to the coordinator.
type Result struct {
	Task     TaskID   `json:"task"`
	Protocol int      `json:"protocol"`
	Fence    Fence    `json:"fence"`
	CellID   CellID   `json:"cell_id"`
	Origin   Origin   `json:"origin"`
	Kind     TaskKind `json:"kind"`
	Quota    Bytes    `json:"quota_bytes,omitempty"`
	Agent    AgentID  `json:"agent"`
	Stack    Stack    `json:"stack"`
	Card     Card     `json:"card"`
	Outcome  Outcome  `json:"outcome"`
	// Why is one sentence: what in the evidence decided the outcome.
	Why      string   `json:"why,omitempty"`
	Evidence Evidence `json:"evidence"`
}
