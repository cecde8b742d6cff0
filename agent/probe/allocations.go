package probe

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
)

// DigestAllocations returns a digest of what a recording asked for and freed, in order, and of the segments that the
// allocator took for it. Addresses and times are left out, since they differ between equal runs.
func (o Observation) DigestAllocations() string {
	sum := sha256.New()
	var row []byte
	for _, event := range o.Events {
		if event.Action == allocator.FreeCompleted { // its place depends on when the GPU finishes
			continue
		}
		row = binary.LittleEndian.AppendUint64(append(row[:0], byte(event.Action)), uint64(event.Size))
		sum.Write(row)
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}
