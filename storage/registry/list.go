package registry

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// Summary is one sweep in a list: its report without the cells.
type Summary struct {
	Matrix    proto.MatrixRef `json:"matrix"`
	Origin    proto.Origin    `json:"origin"`
	State     string          `json:"state"` // SweepRunning, SweepSettled or SweepCancelled
	Counts    proto.Counts    `json:"counts"`
	Submitted time.Time       `json:"submitted"`
	Rollout   *proto.Rollout  `json:"rollout,omitempty"`
	// GPU is the model that the cells run on. Several are separated by commas.
	GPU string `json:"gpu,omitempty"`
}

// SweepList is every sweep, the newest first; empty, never nil, for none.
func (v View) SweepList() []Summary { return new(Tally).SweepList(v) }

// SweepList is View.SweepList.
func (t *Tally) SweepList(v View) []Summary {
	sweeps := slices.SortedFunc(maps.Values(v.Sweeps), func(a, b *Sweep) int {
		return cmp.Or(cmp.Compare(b.Index, a.Index), strings.Compare(string(a.ID), string(b.ID)))
	})
	list := make([]Summary, 0, len(sweeps))
	for _, sweep := range sweeps {
		list = append(list, t.Summary(v, sweep))
	}
	return list
}
