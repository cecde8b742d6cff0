package answer

import (
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/variant"
	"github.com/oomfleet/oomfleet/proto"
)

// Basis says how a job's memory need was determined. Clients rely on the list of values, so none may be added.
type Basis string

// The ways of determining a job's memory need, from the most to the least exact.
const (
	// BasisBoundary means that real runs under memory limits measured exactly this input size and these settings.
	BasisBoundary Basis = "boundary"
	// BasisPrediction means that the fleet has stored a simulated result for this job, which no real run has tested.
	BasisPrediction Basis = "prediction"
	// BasisRecording means that the recorded allocations of a run of this size were replayed in a simulated allocator.
	BasisRecording Basis = "recording"
	// BasisProgram means that the job's allocations were predicted for this size and replayed in a simulated allocator.
	BasisProgram Basis = "program"
	// BasisTranslated means that one kind of memory limit was converted to another, such as a limit on PyTorch's allocator
	// to a limit on the whole process.
	BasisTranslated Basis = "translated"
	// BasisNeighbour means that the boundary is estimated from the swept cells around the size, or from a larger one.
	BasisNeighbour Basis = "neighbour"
	// BasisCoefficients means that the memory need comes from a formula in sequence length and batch size.
	BasisCoefficients Basis = "coefficients"
	// BasisStream means that the allocator was simulated for a process that handles many inputs in a row.
	BasisStream Basis = "stream"
)

// Recommendation is the GPU memory limit that we recommend for a job, with the evidence that supports it.
type Recommendation struct {
	Needs
	Asked
	Amounts
	Grounds
	Timing
	// Margins lists the safety margins that were added to Boundary to give Quota. Their sum is Margin.
	Margins []Margin `json:"margins"`
	// Drivers lists the memory limit under each driver version, if the user named several. Driver is then the version
	// whose measurements were used.
	Drivers []DriverQuota `json:"drivers,omitempty"`
	// Stream is set for a job with many inputs. SeqLen is then the longest input, and Boundary is a memory limit under
	// which all simulated orders of the inputs fit.
	Stream *Stream `json:"stream,omitempty"`
	Advice Advice  `json:"advice,omitzero"`
	// SweptVariables names the variables that the workload was swept under, apart from the allocator's. The answer
	// holds only if the job has those of them that are in Env, and none of the others.
	SweptVariables []string `json:"swept_variables,omitempty"`
	// UpperLimits names the parameters for which the answer also holds at any smaller value than Params has. Each has
	// the value that was swept, which may be larger.
	UpperLimits map[string]int `json:"upper_limits,omitempty"`
	// SettingsUse is empty where the job is only assumed to leave the allocator's settings alone, as a built-in
	// workload is.
	SettingsUse proto.SettingsUse `json:"settings_use,omitempty"`
	// Article lists the quotas that common rules of thumb give for this job, for comparison.
	Article []Rule `json:"article"`
	// Trusted says whether a job can rely on the answer, and Reasons has all that there is to know before it does.
	Trusted bool           `json:"trusted" doc:"whether a job can rely on this answer; if not, reasons says why"`
	Reasons []proto.Reason `json:"reasons"`
	// NotCoveredGPUs lists the GPUs that the answer is for, but may be too low on.
	NotCoveredGPUs []proto.UncoveredGPU `json:"not_covered_gpus,omitempty"`
	Stamp
}

// SweptParams returns the parameters of the results that the answer comes from.
func (r Recommendation) SweptParams() map[string]string {
	if len(r.UpperLimits) == 0 {
		return r.Params
	}
	return variant.WithValues(r.Params, r.UpperLimits)
}

// Asked describes the job that a recommendation is for, with any omitted GPU, driver and parameters filled in.
type Asked struct {
	Subject
	SeqLen    int             `json:"seq_len"`
	Batch     int             `json:"batch"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Origin    proto.Origin    `json:"origin"`
}

// Amounts holds the memory sizes of an answer, in bytes.
type Amounts struct {
	// Quota is the recommended GPU memory limit: the job's need (Boundary) plus Margin, rounded up to a multiple of
	// Step.
	Quota proto.Bytes `json:"quota_bytes"`
	// Boundary is the lowest memory limit at and above which the job always fits. With BasisCoefficients it is only an
	// upper bound.
	Boundary proto.Bytes `json:"boundary_bytes"`
	Margin   proto.Bytes `json:"margin_bytes"`
	// NoRetry is the lowest memory limit at which PyTorch's allocator never has to empty its cache and retry an
	// allocation. It is nil if unknown.
	NoRetry *proto.Bytes `json:"no_retry_bytes,omitempty"`
	// FailBands are the limits below Boundary that are known to fail, although lower ones pass.
	FailBands []proto.Band `json:"fail_bands"`
	// Predicted is a fitted curve's best estimate of the memory need. Boundary then holds the curve's upper bound.
	Predicted proto.Bytes `json:"predicted_bytes,omitempty"`
	// Outside is the most GPU memory that the process held outside PyTorch's allocator, such as the CUDA context.
	// CardTotal and CardName are the usable memory and the name of the job's GPU. Unknown amounts are 0. If the built-in
	// data is asked about no particular GPU, CardName is empty and CardTotal is that of the measured GPU.
	Outside   proto.Bytes `json:"outside_allocator_bytes,omitempty"`
	CardTotal proto.Bytes `json:"card_total_bytes,omitempty"`
	CardName  string      `json:"card_name,omitempty"`
	Step      proto.Bytes `json:"step_bytes"`
}

// Grounds says which measurements or predictions a recommendation rests on, and how exact they are.
type Grounds struct {
	Basis     Basis           `json:"basis"`
	CellState proto.CellState `json:"cell_state,omitempty"`
	CellID    proto.CellID    `json:"cell_id,omitempty"`
	Evidence  []Evidence      `json:"evidence"`
	// Domain is the range of lengths and batch sizes that the prediction is valid for. It is nil if the evidence is for a
	// single input size.
	Domain *proto.Domain `json:"domain,omitempty"`
	// UpperBound is true if the job could be neither run nor simulated exactly, so it may need much less memory.
	UpperBound bool `json:"upper_bound,omitempty"`
	// Risk is the probability that the job needs more than a fitted curve's upper bound. Other kinds of evidence have no
	// such probability.
	Risk *float64 `json:"risk,omitempty"`
	// Translation is set if a limit on PyTorch's allocator, on the process or on the GPU was converted to another kind.
	Translation *Translation `json:"translation,omitempty"`
	// Torch is the version of PyTorch with which the evidence was measured.
	Torch string `json:"torch,omitempty"`
}

// Evidence describes one measurement, recorded run, memory model or formula that a recommendation used.
type Evidence struct {
	// What is the kind of evidence: "cell", "prediction", "recording", "program", "coefficients" or "overhead".
	What  string          `json:"what"`
	Cell  string          `json:"cell,omitempty"`
	ID    proto.CellID    `json:"cell_id,omitempty"`
	State proto.CellState `json:"state,omitempty"`
	// Passes counts the real runs that fit under the lowest safe limit, and Fails those that ran out of memory just below
	// that limit.
	Passes  int          `json:"passes,omitempty"`
	Fails   int          `json:"fails,omitempty"`
	Trace   proto.Digest `json:"trace,omitempty"`
	Program proto.Digest `json:"program,omitempty"`
	// Bytes is the amount of GPU memory that this evidence shows, and Detail explains the amount in words.
	Bytes  proto.Bytes `json:"bytes,omitempty"`
	Detail string      `json:"detail,omitempty"`
	// Index is the position in the raft log at which this evidence was stored, and AgeSeconds how long ago that was.
	// Both are 0 if unknown.
	Index      uint64  `json:"index,omitempty"`
	AgeSeconds float64 `json:"age_seconds,omitempty"`
}

// Translation says how a limit on PyTorch's allocator was converted to a limit on the whole process, or the reverse, by
// adding or subtracting the GPU memory that the process holds outside the allocator.
type Translation struct {
	From proto.QuotaKind `json:"from_kind"`
	To   proto.QuotaKind `json:"to_kind"`
	// Outside is the amount that was added or subtracted: the peak of the process minus PyTorch's reserved peak. Context
	// is the part that the process held before its first tensor, and Modules is the rest.
	Outside proto.Bytes `json:"outside_allocator_bytes"`
	Context proto.Bytes `json:"context_bytes,omitempty"`
	Modules proto.Bytes `json:"modules_bytes,omitempty"`
	// Recordings counts the recorded runs in which the memory outside the allocator was measured.
	Recordings int `json:"recordings"`
}

// Rule is what a rule of thumb would set aside, shown for comparison.
type Rule struct {
	Rule  string      `json:"rule"`
	Asks  proto.Bytes `json:"asks_bytes"`
	Basis string      `json:"basis"`
	// Against is "cap" for a rule that counts only PyTorch's allocator, and "reserve" for one about the whole process.
	Against string `json:"against,omitempty"`
	// Waste is how much more memory the rule of thumb asks for than that amount. It is negative if it asks for less.
	Waste proto.Bytes `json:"waste_bytes"`
	// Verdict says whether the job would fit into what the rule of thumb asks for.
	Verdict Verdict `json:"verdict"`
}

// Verdict says whether a job would fit under a memory limit other than the recommended limit.
type Verdict string

// The verdicts. NotAssured means that the evidence is not exact enough to tell whether the job fits.
const (
	Passes     Verdict = "passes"
	Fails      Verdict = "fails"
	NotAssured Verdict = "not assured"
)

// Stamp says how fresh the data behind a response is: the raft log position that the server had applied, how far the
// server may lag behind, and its raft role.
type Stamp struct {
	AppliedIndex uint64  `json:"applied_index"`
	AgeSeconds   float64 `json:"age_seconds"`
	Role         string  `json:"role"`
}

// Needs holds the two amounts that a user sets: a job whose PyTorch allocator is limited to AllocatorCap takes at most
// Reserve bytes of GPU memory in all.
type Needs struct {
	// Reserve is the GPU memory that a scheduler should set aside, including the CUDA context and libraries. It is 0 if
	// the memory outside PyTorch's allocator was never measured.
	Reserve proto.Bytes `json:"reserve_bytes,omitempty"`
	// AllocatorCap is the limit to set for PyTorch's allocator. It is 0 if it would have to be derived from a limit on the
	// whole process, and the memory outside the allocator is unknown.
	AllocatorCap proto.Bytes `json:"allocator_cap_bytes,omitempty"`
}

// Timing is how long one forward pass takes, without start-up and loading. It is empty where
// that is not known.
type Timing struct {
	ForwardSeconds float64 `json:"forward_seconds,omitempty"`
	// TimedOn is the GPU model on which the time was measured. The job may run on another model.
	TimedOn string `json:"timed_on,omitempty"`
	// TimeEstimated is true if the time was predicted or simulated, and not measured in a real run of this size.
	TimeEstimated bool `json:"time_estimated,omitempty"`
}

// Margin is one safety margin that is added to a job's memory need. `fleetctl help margins` lists them all.
type Margin = sizing.Margin
