package registry

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// RequestLimit is how long a request key may be, in bytes.
const RequestLimit = 64

// Submission is the log entry that made a sweep.
type Submission struct {
	// Submitted is the log entry's time, Index its raft index.
	Submitted time.Time `json:"submitted"`
	Index     uint64    `json:"index"`
	// Request is the key under which a client asked for the sweep; empty for
	// none. It is remembered for as long as its sweep is, which bounds it: the
	// same request again, after an answer that was lost, is that sweep and not
	// another one.
	Request string `json:"request,omitempty"`
	// By is the name of the submitter's token. It is empty without tokens, and for a sweep that the fleet started.
	By string `json:"by,omitempty"`
	// Remeasured says that the sweep ran its finished cells again.
	Remeasured bool `json:"remeasured,omitempty"`
	// Reported is set if jobs' reports were the reason.
	Reported *ReportedSize `json:"reported,omitempty"`
}

// Requested is the sweep that a request made; nil for none. It walks through all
// sweeps: submissions are rare.
func (v View) Requested(request string) *Sweep {
	if request == "" {
		return nil
	}
	for _, s := range v.Sweeps {
		if s.Request == request { // of one sweep at most
			return s
		}
	}
	return nil
}

// answerAgainLocked answers a command whose sweep exists already. It is refused if it names other cells.
func (m *Machine) answerAgainLocked(made *Sweep, origin proto.Origin, ids []proto.CellID, refusal string) Reply {
	if made.Origin != origin || !slices.Equal(made.Cells, ids) {
		return Reply{Refused: refusal}
	}
	reply := m.countCellsLocked(origin, ids)
	reply.Sweep = made.ID
	return reply
}

// refuseRequestKey says why a text cannot be a request key; empty for one that can,
// and for none.
func refuseRequestKey(request string) string {
	const letters = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-"
	if len(request) > RequestLimit || strings.Trim(request, letters) != "" {
		return fmt.Sprintf("an idempotency key may have at most %d characters, from [A-Za-z0-9_-]", RequestLimit)
	}
	return ""
}
