package formulaset

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/proto"
)

// Need is what one size needs inside the allocator. A fit stores these with its formulas for the cap, so that any
// coordinator can tell without a replay whether a formula is too low.
type Need struct {
	Size
	// Bytes is its boundary, raised by the share by which check runs have missed. Cap is its quota's.
	Bytes, Cap proto.Bytes
	// Excess is the part of both that was added for a high run.
	Excess proto.Bytes
}

// ListNeedsIn returns those that lie in a domain, among needs that are sorted by size, as a stored survey's are.
func ListNeedsIn(sorted []Need, d proto.Domain) (inside []Need) {
	skipTo := func(size Size) {
		at, _ := slices.BinarySearchFunc(sorted, size, func(n Need, size Size) int { return n.Compare(size) })
		sorted = sorted[at:]
	}
	for len(sorted) > 0 && sorted[0].Batch <= d.Batch[1] {
		switch next := sorted[0]; {
		case next.Batch < d.Batch[0] || next.SeqLen < d.SeqLen[0]:
			skipTo(Size{SeqLen: d.SeqLen[0], Batch: max(next.Batch, d.Batch[0])})
		case next.SeqLen > d.SeqLen[1]:
			skipTo(Size{SeqLen: d.SeqLen[0], Batch: next.Batch + 1})
		default:
			inside = append(inside, next)
			sorted = sorted[1:]
		}
	}
	return inside
}

// Survey is what a fit knows of its sizes.
type Survey struct {
	Needs []Need
	// IsNewerThanFit says that the needs were found after the formulas, whose successor is not finished yet.
	IsNewerThanFit bool
	// OldestRun is the raft index of the earliest run behind the needs, if the job had grown since. Otherwise it is 0.
	OldestRun uint64
	// Noise is the job's noise that the formulas include.
	Noise proto.Bytes
}

// storedModel is the Model of a group's first formula for the cap. Older builds store its survey without reading it.
type storedModel struct {
	proto.LimitModel
	// Needs has the length, the batch size, and then Bytes, Cap and Excess in MiB.
	Needs          [][5]int64  `json:"needs,omitempty"`
	IsNewerThanFit bool        `json:"needs_are_newer,omitempty"`
	OldestRun      uint64      `json:"oldest_run_index,omitempty"`
	Noise          proto.Bytes `json:"noise_bytes,omitempty"`
}

func isCap(c proto.Coefficients) bool { return c.Target == proto.TargetCap }

// WithNeeds returns the formulas as they are stored with a survey.
func (s Set) WithNeeds(survey Survey) (_ Set, err error) {
	first := slices.IndexFunc(s, isCap)
	if first < 0 {
		return s, nil
	}
	model := storedModel{LimitModel: s[first].LimitModel(), IsNewerThanFit: survey.IsNewerThanFit}
	model.OldestRun = survey.OldestRun
	model.Noise = survey.Noise
	up := func(amount proto.Bytes) int64 { return int64(amount.RoundUp(proto.MiB) / proto.MiB) }
	for _, n := range slices.SortedFunc(slices.Values(survey.Needs), func(a, b Need) int { return a.Compare(b.Size) }) {
		model.Needs = append(model.Needs, [5]int64{
			int64(n.SeqLen),
			int64(n.Batch),
			int64(n.Bytes / proto.MiB),
			up(n.Cap),
			up(n.Excess),
		})
	}
	s = slices.Clone(s)
	s[first].Model, err = json.Marshal(model)
	if err != nil {
		return nil, fmt.Errorf("encode the needs of a formula: %w", err)
	}
	return s, nil
}

// ReadSurvey returns the one that was stored with the formulas. Those of release 0.10.0 or earlier have none.
func (s Set) ReadSurvey() (survey Survey) {
	var model storedModel
	first := slices.IndexFunc(s, isCap)
	if first < 0 || json.Unmarshal(s[first].Model, &model) != nil {
		return Survey{}
	}
	for _, row := range model.Needs {
		survey.Needs = append(survey.Needs, Need{
			Size:   Size{SeqLen: int(row[0]), Batch: int(row[1])},
			Bytes:  proto.Bytes(row[2]) * proto.MiB,
			Cap:    proto.Bytes(row[3]) * proto.MiB,
			Excess: proto.Bytes(row[4]) * proto.MiB,
		})
	}
	survey.IsNewerThanFit = model.IsNewerThanFit
	survey.OldestRun = model.OldestRun
	survey.Noise = model.Noise
	return survey
}

// WithoutNeeds returns a formula as answers show it. Its needs are only for the fleet that has measured them.
func WithoutNeeds(c proto.Coefficients) proto.Coefficients {
	// The survey comes last in a storedModel. Cutting it off saves decoding it for every request.
	model, _, hasNeeds := bytes.Cut(c.Model, []byte(`,"needs":`))
	if isCap(c) && hasNeeds {
		c.Model = slices.Concat(model, []byte("}"))
	}
	return c
}
