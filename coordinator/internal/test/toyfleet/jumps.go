package toyfleet

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/memory/jumps"
	"github.com/oomfleet/oomfleet/proto"
)

// Jump is a tensor of the toy job that makes its memory jump. The zero value is none.
type Jump struct {
	Kind JumpKind
	// At is the last length or number of tokens before the jump, or the multiple that the length is padded to.
	At int
}

// JumpKind says how memory jumps, in words that go before Jump.At.
type JumpKind string

const (
	Rises          JumpKind = "rises after length"
	Falls          JumpKind = "falls after length"
	RisesByTokens  JumpKind = "rises after a length times batch size of"
	FallsByTokens  JumpKind = "falls after a length times batch size of"
	PadsToMultiple JumpKind = "pads its length to a multiple of"
	PadsToPower    JumpKind = "pads its length to a power of two, at least"
	HasBuckets     JumpKind = "pads its length to two, three, five or eight times"
)

func (j Jump) bytesAt(length, batch int) proto.Bytes {
	const perToken = 24 * proto.MiB
	tokens := length * batch
	switch {
	case j.Kind == Rises && length > j.At, j.Kind == RisesByTokens && tokens > j.At:
		return proto.Bytes(tokens) * perToken / 2
	case j.Kind == Falls && length <= j.At, j.Kind == FallsByTokens && tokens <= j.At:
		return proto.Bytes(tokens*length) * perToken / 64
	case j.Kind == PadsToMultiple:
		return proto.Bytes(batch*jumps.Padding{Multiple: j.At}.Apply(length)) * perToken
	case j.Kind == PadsToPower:
		return proto.Bytes(batch*max(j.At, jumps.Padding{PowerOfTwo: true}.Apply(length))) * perToken
	case j.Kind == HasBuckets:
		buckets := []int{2 * j.At, 3 * j.At, 5 * j.At, 8 * j.At}
		i, _ := slices.BinarySearch(buckets, length)
		return proto.Bytes(batch*buckets[i]) * perToken
	}
	return 0
}

func NewJumpRig(t *testing.T, jump Jump) *Rig {
	r := NewToyRig(t, sim.Driver)
	r.Toy.Jump = jump
	return r
}
