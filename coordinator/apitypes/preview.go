package apitypes

import "github.com/oomfleet/oomfleet/proto"

// Preview says how a request would change the answers for driver=all.
type Preview struct {
	Changes []AmountChange `json:"changes" doc:"for each job whose answers change, the size at which its reserve falls most"`
	Skipped int            `json:"jobs_skipped,omitempty" doc:"jobs that were not looked at, because there are too many"`

	// NoAnswerChanges is only set for a sweep or its cells.
	NoAnswerChanges bool `json:"no_answer_changes,omitempty" doc:"no quota or formula for today's GPUs rests on what would go"`

	Formulas        []FormulaChange `json:"formulas,omitempty" doc:"the jobs whose formula for the reserve changes"`
	FormulasSkipped int             `json:"formulas_skipped,omitempty" doc:"jobs whose formula cannot be fitted ahead, and may change"`
}

// AmountChange is the cap and the reserve of one cell before and after a request. 0 means that there is no such answer.
type AmountChange struct {
	Origin        proto.Origin `json:"origin"`
	Cell          proto.Cell   `json:"cell" doc:"the job and its size; the driver is all"`
	CapBefore     proto.Bytes  `json:"cap_before_bytes" doc:"the allocator cap now"`
	CapAfter      proto.Bytes  `json:"cap_after_bytes" doc:"the allocator cap afterwards; 0 for none"`
	ReserveBefore proto.Bytes  `json:"reserve_before_bytes" doc:"the reserve now"`
	ReserveAfter  proto.Bytes  `json:"reserve_after_bytes" doc:"the reserve afterwards; 0 for none"`
}

// FormulaChange says how a request would change one job's formula for the reserve.
type FormulaChange struct {
	Origin    proto.Origin    `json:"origin"`
	Group     proto.Group     `json:"group" doc:"the job; the driver is all"`
	QuotaKind proto.QuotaKind `json:"quota_kind"`
	Rise      proto.Bytes     `json:"rise_bytes" doc:"the most by which the reserve rises at any size"`
	Fall      proto.Bytes     `json:"fall_bytes" doc:"the most by which the reserve falls at any size"`
	Before    proto.Domain    `json:"domain_before" doc:"the smallest and largest sizes that the formula covers now"`
	After     proto.Domain    `json:"domain_after" doc:"the same afterwards; all 0 if no formula is left"`
}
