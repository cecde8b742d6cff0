package apitypes

import (
	"time"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/listing"
)

// Healing lists what the trace store has lost, and what is done about it.
type Healing struct {
	DryRun bool `json:"dry_run"`
	// Missing counts objects, and Cells lists the cells that need them.
	Missing int          `json:"missing_objects" doc:"traces and memory models that answers need, and that the trace store lacks"`
	Cells   []HealedCell `json:"cells" doc:"the cells that need them"`
	Index   uint64       `json:"index"`

	MadeFolder string `json:"made_folder,omitempty" doc:"the trace store's folder, if the leader had to make it anew"`
}

// HealedCell is a cell whose trace, or the one that it was predicted from, is missing.
type HealedCell struct {
	ID      proto.CellID     `json:"id"`
	Origin  proto.Origin     `json:"origin"`
	Cell    proto.Cell       `json:"cell" doc:"the cell's workload, GPU, driver and sizes"`
	Missing []proto.Digest   `json:"missing" doc:"the digests of its missing objects"`
	Sweeps  []proto.MatrixID `json:"sweeps" doc:"the sweeps that have the cell"`
	Rerun   bool             `json:"rerun" doc:"whether it is measured again; if not, no online agent can run it"`
}

// Collection is what a look for garbage found and did.
type Collection struct {
	DryRun bool `json:"dry_run"`
	// Before is the time that an object must be older than to be garbage: now
	// less what is kept, and earlier where reports wait.
	Before time.Time `json:"before"`
	// Objects and Size are of all that was seen, Referred how many of them the
	// registry refers to, Young how many it does not and which are kept.
	Objects  int         `json:"objects"`
	Size     proto.Bytes `json:"size_bytes"`
	Referred int         `json:"referred"`
	Young    int         `json:"young"`
	// Garbage is the rest, up to a limit; Found counts all.
	Garbage []listing.StoredObject `json:"garbage"`
	Found   int                    `json:"found"`
	Freed   proto.Bytes            `json:"freed_bytes"`
	// Removed is how many of them are gone; Changed were put again meanwhile.
	Removed int `json:"removed"`
	Changed int `json:"changed"`
	// Index is the log position whose references counted.
	Index uint64 `json:"index"`
}
