package family

import (
	"errors"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/jumps"
)

// sidesDoc is the stored form of sides.
type sidesDoc struct {
	jumps.Map
	Models   []familyDoc  `json:"models"`
	Fixed    fixedTensors `json:"fixed"`
	RoundsUp bool         `json:"rounds_up,omitempty"`
}

func (s *sides) document() *sidesDoc {
	doc := &sidesDoc{Map: s.Map, Fixed: s.fixed, RoundsUp: s.roundsUp}
	for _, model := range s.models {
		doc.Models = append(doc.Models, model.document())
	}
	return doc
}

// read returns nil for a model without jumps. room is how many bytes of steps the sides may have.
func (d *sidesDoc) read(room *int) (*sides, error) {
	if d == nil {
		return nil, nil
	}
	if len(d.Recorded()) > maxRecordings {
		return nil, fmt.Errorf("there are more than %d recordings", maxRecordings)
	}
	if err := d.Validate(); err != nil {
		return nil, err
	}
	isNested := func(model familyDoc) bool { return model.Jumps != nil }
	if d.IsZero() || len(d.Models) != len(d.Sides) || slices.ContainsFunc(d.Models, isNested) {
		return nil, errors.New("each side needs one model")
	}
	s := &sides{Map: d.Map, fixed: d.Fixed, roundsUp: d.RoundsUp}
	for i, doc := range d.Models {
		model := &Family{}
		if err := model.read(doc, room); err != nil {
			return nil, fmt.Errorf("side %d: %w", i, err)
		}
		s.models = append(s.models, model)
	}
	return s, nil
}
