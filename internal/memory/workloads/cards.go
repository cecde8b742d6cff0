package workloads

import (
	_ "embed"
	"encoding/json"
	"sync"

	"github.com/oomfleet/oomfleet/proto"
)

// Allowance is how much more the built-in workloads needed on a virtual card than on a virtual H200.
type Allowance struct {
	// PerMille is a share of the boundary, for each workload.
	PerMille map[string]int64 `json:"per_mille"`
	// Context is by how much the card's CUDA context is taken to be larger, or smaller if it is negative.
	Context proto.Bytes `json:"context_bytes,omitempty"`
}

//go:embed cards.json
var cardsJSON []byte

// Allowances returns the allowances by the names of package cards. `make card-margins` derives them.
var Allowances = sync.OnceValue(func() (table map[string]Allowance) {
	mustSucceed(json.Unmarshal(cardsJSON, &table))
	return table
})
