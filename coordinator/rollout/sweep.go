package rollout

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/base/lazyregexp"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/matrix"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// SweepID names a submission by what it asks for, so that the same again is
// the same sweep: the matrix's name and a hash of origin, search and cells, and
// of the standing order where the file has one.
func SweepID(origin proto.Origin, e *matrix.Expansion) proto.MatrixID {
	ids := lists.Map(e.Cells, proto.Cell.ID)
	slices.Sort(ids)
	// The default number of check runs is left out, so that a matrix keeps the id that it had before there were any.
	search := e.Search
	switch search.Checks {
	case proto.DefaultChecks:
		search.Checks = 0
	case 0:
		search.Checks = -1
	}
	text, err := json.Marshal(struct {
		Origin proto.Origin
		Search proto.Search
		Cells  []proto.CellID
		Policy *proto.RolloutPolicy `json:",omitempty"`
	}{origin, search, ids, e.Rollout})
	if err != nil {
		panic(fmt.Sprintf("rollout: a search is plain data and always marshals: %v", err))
	}
	sum := sha256.Sum256(text)
	return proto.MatrixID(slug(e.Name) + "-" + hex.EncodeToString(sum[:4]))
}

var notInID = lazyregexp.New(`[^a-zA-Z0-9]`)

// slug keeps of a name what an id may hold.
func slug(name string) string {
	return cmp.Or(strings.Trim(strings.ToLower(notInID().ReplaceAllString(name, "-")), "-"), "matrix")
}

// Repeat is the sweep that records cells again, without its id. It fails where
// there is no such cell, with a sentence for people.
func Repeat(v registry.View, of *registry.Sweep, ids []proto.CellID, n int) (*registry.AddSweep, error) {
	add := &registry.AddSweep{Name: of.Name, Origin: of.Origin, Search: of.Search, Source: of.Source, Set: of.Set,
		Rollout: &proto.Rollout{Trigger: &proto.RolloutTrigger{Kind: proto.TriggerRepeat, Of: of.ID, Repeats: n}}}
	for _, id := range ids {
		record := v.Records.Get(registry.Key{Origin: of.Origin, Cell: id})
		if record == nil {
			return nil, fmt.Errorf("there is no %s cell %q", of.Origin, id)
		}
		add.Cells = append(add.Cells, record.Cell)
	}
	if len(add.Cells) == 0 {
		return nil, errors.New("there is no cell to repeat")
	}
	return add, nil
}
