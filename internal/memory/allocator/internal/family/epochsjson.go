package family

import (
	"errors"
	"fmt"
	"slices"
)

// mostRules bounds the rules of one pass in a file. It is all that listBatchings returns.
const mostRules = 16

type epochsDoc struct {
	Recorded [][2]int   `json:"recorded"`
	Passes   []dataPass `json:"passes"`
	Roles    []role     `json:"roles"`
	Piling   []int32    `json:"piling,omitempty"`
	Pieces   []pieceDoc `json:"pieces"`
}

func (e *epochs) document() *epochsDoc {
	doc := &epochsDoc{Passes: e.passes, Roles: e.roles, Piling: e.piling}
	for _, c := range e.domain.recorded {
		doc.Recorded = append(doc.Recorded, [2]int{c.seqLen, c.batch})
	}
	for _, p := range e.pieces {
		doc.Pieces = append(doc.Pieces, p.document())
	}
	return doc
}

// read returns the model, or nil without a document. room is how many bytes of steps it may have.
func (d *epochsDoc) read(room *int) (*epochs, error) {
	if d == nil {
		return nil, nil
	}
	if err := d.checkCounts(); err != nil {
		return nil, err
	}
	e := &epochs{passes: d.Passes, roles: d.Roles, piling: d.Piling}
	var cells []cell
	for _, c := range d.Recorded {
		if min(c[0], c[1]) < 1 || max(c[0], c[1]) > mostItems {
			return nil, errors.New("a recorded size is invalid")
		}
		cells = append(cells, cell{c[0], c[1], 0})
	}
	e.domain = spanEstimated(cells)
	for i := range d.Pieces {
		p, err := d.Pieces[i].piece(room)
		if err != nil {
			return nil, fmt.Errorf("piece %d: %w", i, err)
		}
		e.pieces = append(e.pieces, p)
	}
	if i := slices.IndexFunc(e.roles, e.isDamaged); i >= 0 {
		return nil, fmt.Errorf("role %d is damaged", i)
	}
	return e, nil
}

func (d *epochsDoc) checkCounts() error {
	if min(len(d.Recorded), len(d.Passes), len(d.Pieces)) == 0 {
		return errors.New("a required field is missing (recorded, passes or pieces)")
	}
	tooManySteps := max(len(d.Roles), len(d.Pieces), len(d.Piling)) > mostStepKinds
	if tooManySteps || len(d.Recorded) > maxRecordings || len(d.Passes) > mostPasses {
		return errors.New("it has too many recordings, passes or steps")
	}
	for i, pass := range d.Passes {
		isInvalid := slices.ContainsFunc(pass.Rules, func(b batching) bool { return !b.isValid() })
		if isInvalid || len(pass.Rules) == 0 || len(pass.Rules) > mostRules {
			return fmt.Errorf("the rules of pass %d are invalid", i)
		}
		if !pass.Period.isValid() {
			return fmt.Errorf("the period of pass %d is invalid", i)
		}
	}
	return nil
}

// isDamaged reports whether a role cannot be used.
func (e *epochs) isDamaged(r role) bool {
	for _, form := range r.Forms {
		if form.Piece < 0 || form.Piece >= len(e.pieces) {
			return true
		}
		p := e.pieces[form.Piece]
		hasOwnSizes := len(p.own) > 0 && len(p.own) <= maxRecordings && p.scalable == 0
		if !hasOwnSizes || !slices.Equal(p.streams, e.pieces[0].streams) || !r.Before.allowsFrees(form.Frees) {
			return true
		}
	}
	hasTooMany := len(r.Seen) > 2*maxRecordings || len(r.Follows) > mostStepKinds
	hasCounts := r.Before.isValid() && r.After.isValid()
	return len(r.Forms) == 0 || hasTooMany || !hasCounts
}
