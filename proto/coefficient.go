package proto

import (
	"encoding/json"
	"math"
)

// Group is what a set of coefficients holds for: everything of a cell but its
// sequence length and batch, with the stack that it was measured on. Numbers of
// different groups or origins are never put into one fit.
type Group struct {
	Workload  Workload          `json:"workload"`
	GPU       string            `json:"gpu"`
	Driver    string            `json:"driver"`
	CUDA      string            `json:"cuda,omitempty"`
	Torch     string            `json:"torch,omitempty"`
	ChunkSize int               `json:"chunk_size"`
	Env       map[string]string `json:"env"`
}

// Term is one additive part of a target, in bytes: Value x the term's variable.
// Names are weights, context, modules, workspaces, slack (variable 1), BL, BL2
// and BL3 (variables batch x seq_len, x seq_len squared, x seq_len cubed), and
// where chunking is on CL and CL2 (seq_len and its square, without the batch:
// what one chunk of rows holds, however many there are).
type Term struct {
	Name string `json:"name"`
	// Value is in Unit, which is bytes, or bytes by the term's variable, as in
	// bytes/(batch*seq_len^2).
	Value float64 `json:"value"`
	Unit  string  `json:"unit"`
	// Lo and Hi are the ends of Value's interval, in Unit.
	Lo float64 `json:"lo"`
	Hi float64 `json:"hi"`
}

// Range is an inclusive range of an axis.
type Range [2]int

// Domain is where coefficients were fitted; outside it they extrapolate.
type Domain struct {
	SeqLen Range `json:"seq_len"`
	Batch  Range `json:"batch"`
}

// Contains reports whether a length and batch lie in the domain.
func (d Domain) Contains(seqLen, batch int) bool {
	return seqLen >= d.SeqLen[0] && seqLen <= d.SeqLen[1] && batch >= d.Batch[0] && batch <= d.Batch[1]
}

// The targets that are limits to give a job, margins included. The other three are peaks of runs without a limit.
const (
	TargetCap     = "cap"     // the limit for PyTorch's allocator
	TargetReserve = "reserve" // what the whole process takes of the card under that cap
)

// Margin is what one rule adds to a boundary.
type Margin struct {
	Rule  string `json:"rule"`
	Bytes Bytes  `json:"bytes"`
	Why   string `json:"why"`
}

// LimitModel is the Model of a cap or reserve formula. Older builds store it without reading it.
type LimitModel struct {
	Margins []Margin `json:"margins"`
	// Inputs is a digest of what the formula was made from. It tells when the formula is out of date.
	Inputs string `json:"inputs"`
	// Programs are the fleet's memory models that it was made from. Builds before 0.12.0 did not store them.
	Programs []Digest `json:"programs,omitempty"`
	// Checked is nil in formulas that a build before 0.5.0 stored.
	Checked *Checked `json:"checked,omitempty"`
	// Trusted lists the memory models that a formula of version 0.5.0 was made from.
	//
	// Deprecated: quotas and formulas now decide trust in one place, from the measurements.
	Trusted []Digest `json:"trusted,omitempty"`
	// MissShare is the largest part of a boundary that was added in this formula because check runs missed.
	MissShare float64 `json:"miss_share,omitempty"`
	// Draft marks a quick formula with a larger margin, which a full fit will replace.
	Draft bool `json:"draft,omitempty"`
	// UnevenSteps is not in the terms, but is added whenever the formula is served. It is nil unless the job was known
	// to have steps of different sizes when it was fitted.
	UnevenSteps *StepsMargin `json:"uneven_steps,omitempty"`
}

// StepsMargin is what a whole run with steps of different sizes needs more than a formula's terms give.
type StepsMargin struct {
	Fixed Bytes `json:"fixed_bytes"`
	// Share is of all that exceeds the job's weights.
	Share float64 `json:"share"`
}

// Of returns the margin of an amount that exceeds the job's weights by so much.
func (m StepsMargin) Of(rest Bytes) Bytes { return m.Fixed + Bytes(m.Share*float64(max(0, rest))) }

// Checked says how a formula was tested at sizes outside its matrix.
type Checked struct {
	// Runs counts the group's check runs: runs at sizes that the fit had not seen. Clients of version 0.5.0
	// take a formula for checked if this is above 0 in every piece.
	Runs int `json:"runs"`
	// Misses counts those of them that needed more than the fleet had said.
	Misses int `json:"misses"`
	// RunsInDomain and MissesInDomain count those in this formula's own domain. They are known only if there is a verdict.
	RunsInDomain   int `json:"runs_in_domain,omitempty"`
	MissesInDomain int `json:"misses_in_domain,omitempty"`
	// Replays counts the sizes in the formula's domain that were checked by replaying a memory model.
	Replays int `json:"replays"`
	// Verdict says how far the sizes of this formula's domain can be trusted. Builds before 0.6.0 stored none.
	Verdict string `json:"verdict,omitempty"`
}

// The values of Checked.Verdict.
const (
	CheckPassed   = "passed"   // runs have tested this range of sizes, and none of the last round missed
	CheckMissed   = "missed"   // a run needed more, and the correction has not been tested
	CheckUntested = "untested" // no check run was made, or none for this range of sizes
	CheckDraft    = "draft"    // the formula is a draft, which the finished one will replace
)

// Passed reports whether the last round of check runs had no miss. Without a verdict, no round may have had one.
// The Go and Python clients repeat this rule.
func (c *Checked) Passed() bool {
	return c != nil && (c.Verdict == CheckPassed || c.Verdict == "" && c.Runs > 0 && c.Misses == 0)
}

// Coefficients are the fitted terms of one target of one group.
type Coefficients struct {
	Group     Group     `json:"group"`
	QuotaKind QuotaKind `json:"quota_kind"`
	Origin    Origin    `json:"origin"`
	// Target is what the terms add up to: allocated, reserved, process, cap or reserve.
	// A group may have several items for each of the last two, with domains that do not overlap.
	Target string `json:"target"`
	Terms  []Term `json:"terms"`
	// ResidualMaxRel is the largest |fitted - measured| / measured of the points.
	// For a cap it is the largest excess over a boundary, and for a reserve that over what the whole process needs.
	ResidualMaxRel float64 `json:"residual_max_rel"`
	Domain         Domain  `json:"domain"`
	// Points is how many recordings went in, Notes what a reader should know.
	Points int      `json:"points"`
	Notes  []string `json:"notes,omitempty"`
	// Model is the fit's own document, with what Predict needs beyond the
	// terms (covariance, slack bounds); opaque here.
	Model json.RawMessage `json:"model,omitempty"`
	// Revision counts the group's fits from 1. Margins are those of a cap or reserve at the
	// largest size of its domain, and Checked says how it was tested. All three are filled in for answers, and are not stored.
	Revision int      `json:"revision,omitempty"`
	Margins  []Margin `json:"margins,omitempty"`
	Checked  *Checked `json:"checked,omitempty"`
	// Trusted and Reasons are filled in for answers too, in a cap or reserve.
	Trusted *bool    `json:"trusted,omitempty" doc:"whether a job can rely on this piece; if not, reasons says why"`
	Reasons []Reason `json:"reasons,omitempty"`
	// Fit is filled in for answers too, beside a cap or reserve.
	Fit *Fit `json:"fit,omitempty"`
}

// IsLimit reports whether the target is cap or reserve.
func (c Coefficients) IsLimit() bool { return c.Target == TargetCap || c.Target == TargetReserve }

// LimitModel decodes the Model of a cap or reserve formula. It is empty for other targets, and if it cannot be read.
func (c Coefficients) LimitModel() (m LimitModel) {
	if !c.IsLimit() || json.Unmarshal(c.Model, &m) != nil {
		return LimitModel{}
	}
	return m
}

// Bytes returns the sum of the terms, rounded up. It does not check the domain.
func (c Coefficients) Bytes(seqLen, batch int) Bytes {
	sum := 0.0
	for _, t := range c.Terms {
		sum += float64(t.Value * TermVariable(t.Name, seqLen, batch)) // the conversion forbids a fused multiply-add, so all machines agree
	}
	return Bytes(math.Ceil(min(sum, 1<<62)))
}

// TermVariable returns what the value of the named term is multiplied by. It is 1 for a constant.
func TermVariable(name string, seqLen, batch int) float64 {
	l, b := float64(seqLen), float64(batch)
	switch name {
	case "BL":
		return b * l
	case "BL2":
		return b * l * l
	case "BL3":
		return b * l * l * l
	case "CL":
		return l
	case "CL2":
		return l * l
	}
	return 1
}

// Why a group lacks a formula.
const (
	MissingRunning     = "running"       // some of its cells have not finished
	MissingFitting     = "fitting"       // the leader is computing it; ask again shortly
	MissingUpgrade     = "upgrade"       // an older build made the sweep
	MissingTooFewCells = "too_few_cells" // more cells must be swept
)

// MissingFormula says which formulas a group lacks or has only in an outdated revision, and why.
type MissingFormula struct {
	Group     Group     `json:"group"`
	QuotaKind QuotaKind `json:"quota_kind"`
	Origin    Origin    `json:"origin"`
	Targets   []string  `json:"targets"`
	Reason    string    `json:"reason"`
	Message   string    `json:"message"`
}
