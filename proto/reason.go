package proto

// Reason is one thing to know about an answer before relying on it.
type Reason struct {
	Code    ReasonCode  `json:"code" doc:"fleetctl help answers lists the codes; later releases may add others"`
	Level   ReasonLevel `json:"level" enum:"unsafe,unchecked,note"`
	Message string      `json:"message" doc:"the reason for people; its wording may change"`
}

// ReasonCode names a reason for programs.
type ReasonCode string

// ReasonLevel says how much a reason weighs. An answer is trusted if all of its reasons are notes.
type ReasonLevel string

const (
	// LevelUnsafe means that the answer is known to be too low, or that nothing is known about some of its GPUs.
	LevelUnsafe ReasonLevel = "unsafe"
	// LevelUnchecked means that the answer is the fleet's best estimate, but that no run vouches for it.
	LevelUnchecked ReasonLevel = "unchecked"
	// LevelNote means that there is something to know, but no doubt.
	LevelNote ReasonLevel = "note"
)
