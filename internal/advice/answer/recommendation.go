package answer

import (
	"github.com/oomfleet/oomfleet/internal/advice/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Basis names the kind of evidence behind an answer. Clients rely on this list, so no values are added.
type Basis string

// The kinds of evidence, from the most to the least exact.
const (
	// BasisBoundary means that test runs found the boundary for exactly this size and these settings.
	BasisBoundary Basis = "boundary"
	// BasisPrediction means that the fleet predicted this cell's boundary by replay, and has not tested it.
	BasisPrediction Basis = "prediction"
	// BasisRecording means that a recording of this length and batch size was replayed with the question's settings.
	BasisRecording Basis = "recording"
	// BasisProgram means that a memory model of the workload was replayed at this length and batch size.
	BasisProgram Basis = "program"
	// BasisTranslated means that the boundary was converted from another kind of quota for the same job.
	BasisTranslated Basis = "translated"
	// BasisNeighbour means that the boundary of a longer or larger run serves as an upper bound.
	BasisNeighbour Basis = "neighbour"
	// BasisCoefficients means that the answer comes from the cap formula, or from the upper bound of a fitted curve.
	BasisCoefficients Basis = "coefficients"
	// BasisStream means that a memory model was replayed for many inputs in one process.
	BasisStream Basis = "stream"
)

// Recommendation is a quota with its evidence.
type Recommendation struct {
	Needs
	Asked
	Amounts
	Grounds
	Timing
	// Margins lists each amount that was added to the boundary, Survive, to give Quota. Their sum is Margin.
	Margins []Margin `json:"margins"`
	// Drivers lists the quota under each driver, if the question named several. Driver is then the driver whose results
	// were used.
	Drivers []DriverQuota `json:"drivers,omitempty"`
	// Stream is set for a job with many inputs. SeqLen is then the longest input, and Survive is a quota under which all
	// replayed orders fit.
	Stream *Stream `json:"stream,omitempty"`
	Advice Advice  `json:"advice,omitzero"`
	// Article lists the quotas that common rules of thumb give for this job, for comparison.
	Article []Rule `json:"article"`
	// Notes are warnings about the evidence, written for people.
	Notes []string `json:"notes"`
	Stamp
}

// Asked repeats the question in an answer, with the GPU, driver and parameters that were left out filled in.
type Asked struct {
	Subject
	SeqLen    int             `json:"seq_len"`
	Batch     int             `json:"batch"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Origin    proto.Origin    `json:"origin"`
}

// Amounts holds the memory sizes of an answer, in bytes.
type Amounts struct {
	// Quota is the recommended limit: Survive plus Margin, rounded up to a multiple of Step.
	Quota proto.Bytes `json:"quota_bytes"`
	// Survive is the boundary: the job fits under this quota and under every larger one. For BasisCoefficients it is an
	// upper bound.
	Survive   proto.Bytes `json:"survive_bytes"`
	Margin    proto.Bytes `json:"margin_bytes"`
	MarginWhy string      `json:"margin_why"`
	// NoRetry is the smallest quota at which the allocator never has to empty its cache and retry an allocation. It is
	// nil if unknown.
	NoRetry *proto.Bytes `json:"no_retry_bytes,omitempty"`
	// BandsKnown is false if quotas above Survive may still fail. A binary search finds one passing quota, but does not
	// try all larger ones.
	BandsKnown bool         `json:"bands_known"`
	FailBands  []proto.Band `json:"fail_bands"`
	// Predicted is the best estimate of a fitted curve, whose upper bound is in Survive.
	Predicted proto.Bytes `json:"predicted_bytes,omitempty"`
	// Outside is the most GPU memory that the process was seen to hold outside PyTorch's allocator, such as the CUDA
	// context. CardTotal is the usable memory of the job's card, and CardName its name. The amounts are 0 if unknown. A
	// built-in answer for no particular card has no CardName, and the CardTotal of the measured GPU.
	Outside   proto.Bytes `json:"outside_allocator_bytes,omitempty"`
	CardTotal proto.Bytes `json:"card_total_bytes,omitempty"`
	CardName  string      `json:"card_name,omitempty"`
	Step      proto.Bytes `json:"step_bytes"`
}

// Grounds describes the evidence behind the amounts of an answer.
type Grounds struct {
	Basis     Basis           `json:"basis"`
	CellState proto.CellState `json:"cell_state,omitempty"`
	CellID    proto.CellID    `json:"cell_id,omitempty"`
	Evidence  []Evidence      `json:"evidence"`
	// Domain is the range of lengths and batch sizes that the memory model or formula covers. It is nil for evidence
	// from a single cell.
	Domain *proto.Domain `json:"domain,omitempty"`
	// Extrapolated is true if the job's size lies outside Domain.
	Extrapolated bool `json:"extrapolated"`
	// UpperBound is true if no exact replay or run of the job was available, so the job may need much less.
	UpperBound bool `json:"upper_bound,omitempty"`
	// Risk is the probability that the job needs more than a fitted curve's upper bound. Other kinds of evidence have no
	// such probability.
	Risk *float64 `json:"risk,omitempty"`
	// Checked is set if a fleet answers from a memory model or from the cap formula. It says how often that
	// prediction was tested by runs at sizes outside the matrix. With 0 runs, it is unchecked.
	Checked *proto.Checked `json:"checked,omitempty"`
	// Translation is set if the evidence is for another kind of quota than the question asks for.
	Translation *Translation `json:"translation,omitempty"`
	// Carried is true if the answer comes from the built-in measurements, and not from a fleet.
	Carried bool `json:"carried,omitempty"`
	// BorrowedFor names the GPU and driver of the question if the evidence was measured on others. Otherwise it is
	// empty.
	BorrowedFor string `json:"borrowed_for,omitempty"`
	// Torch is the version of PyTorch with which the evidence was measured.
	Torch string `json:"torch,omitempty"`
}

// Evidence describes one cell, recording, memory model or formula that an answer used.
type Evidence struct {
	// What is the kind of evidence: "cell", "prediction", "recording", "program", "coefficients" or "overhead".
	What  string          `json:"what"`
	Cell  string          `json:"cell,omitempty"`
	ID    proto.CellID    `json:"cell_id,omitempty"`
	State proto.CellState `json:"state,omitempty"`
	// Passes counts the test runs that fitted at the boundary, and Fails those that ran out of memory one step below it.
	Passes  int          `json:"passes,omitempty"`
	Fails   int          `json:"fails,omitempty"`
	Trace   proto.Digest `json:"trace,omitempty"`
	Program proto.Digest `json:"program,omitempty"`
	// Bytes is the boundary or overhead that this evidence gives, and Detail explains it in words.
	Bytes  proto.Bytes `json:"bytes,omitempty"`
	Detail string      `json:"detail,omitempty"`
	// Index is the position in the raft log at which this evidence was stored, and AgeSeconds how long ago that was.
	// Both are 0 if unknown.
	Index      uint64  `json:"index,omitempty"`
	AgeSeconds float64 `json:"age_seconds,omitempty"`
}

// Translation says how a boundary was converted between two kinds of quota, by adding or subtracting the memory that the
// process holds outside the allocator.
type Translation struct {
	From proto.QuotaKind `json:"from_kind"`
	To   proto.QuotaKind `json:"to_kind"`
	// Outside is the amount that was added or subtracted: the peak of the process minus PyTorch's reserved peak. Context
	// is the part that the process held before its first tensor, and Modules is the rest.
	Outside proto.Bytes `json:"outside_allocator_bytes"`
	Context proto.Bytes `json:"context_bytes,omitempty"`
	Modules proto.Bytes `json:"modules_bytes,omitempty"`
	// Recordings counts the recordings in which Outside was measured.
	Recordings int `json:"recordings"`
}

// Rule is the quota that a rule of thumb gives, shown for comparison with the recommended quota.
type Rule struct {
	Rule  string      `json:"rule"`
	Asks  proto.Bytes `json:"asks_bytes"`
	Basis string      `json:"basis"`
	// Waste is the rule's quota minus the recommended quota. It is negative if the rule gives less.
	Waste proto.Bytes `json:"waste_bytes"`
	// Verdict says whether the job would fit under the rule's quota.
	Verdict Verdict `json:"verdict"`
}

// Verdict says whether a job would fit under a quota other than the recommended one.
type Verdict string

// The verdicts. NotAssured means that the evidence is not exact enough to tell whether the job fits.
const (
	Passes     Verdict = "passes"
	Fails      Verdict = "fails"
	NotAssured Verdict = "not assured"
)

// Stamp says how fresh an answer is: the raft log position of the registry that was read, the most that this copy may
// lag, and the raft role of the coordinator.
type Stamp struct {
	AppliedIndex uint64  `json:"applied_index"`
	AgeSeconds   float64 `json:"age_seconds"`
	Role         string  `json:"role"`
}

// Needs holds a job's reserve and its cap. A job whose allocator is limited to AllocatorCap takes at most Card of the
// GPU's memory.
type Needs struct {
	// Card is the reserve: the GPU memory that a scheduler sets aside, including the CUDA context and libraries. It is 0
	// if no recording shows the memory outside the allocator.
	Card proto.Bytes `json:"card_bytes,omitempty"`
	// AllocatorCap is the cap: the limit to set for PyTorch's allocator. For a process or device quota, it is 0 if the
	// memory outside the allocator is unknown.
	AllocatorCap proto.Bytes `json:"allocator_cap_bytes,omitempty"`
}

// Timing is how long one forward pass takes, without start-up and loading. It is empty where
// that is not known.
type Timing struct {
	ForwardSeconds float64 `json:"forward_seconds,omitempty"`
	// TimedOn is the GPU model on which the time was measured. The job may run on another model.
	TimedOn string `json:"timed_on,omitempty"`
	// TimeEstimated is true if the time comes from a model or a simulation, and not from a real run of this cell.
	TimeEstimated bool `json:"time_estimated,omitempty"`
}

// Margin is what one rule adds to a boundary. `fleetctl help margins` lists the rules.
type Margin = sizing.Margin
