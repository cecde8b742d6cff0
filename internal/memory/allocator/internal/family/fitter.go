package family

import (
	"fmt"
	"math"
	"slices"
)

// chooseBasis lists the terms that an exact size may have.
func chooseBasis(cells []cell) ([]monomial, error) {
	lengths, batches := map[int]bool{}, map[int]bool{}
	for _, c := range cells {
		lengths[c.seqLen], batches[c.batch] = true, true
	}
	// Chunks leave no cubic tensor at batch 1. At larger batches, ESMFold copies a whole bias before it divides it.
	degree := 3
	if isBatchOne := len(batches) == 1 && batches[1]; isBatchOne && cells[0].chunk > 0 {
		degree = 2
	}
	if len(lengths) < 3 {
		return nil, fmt.Errorf("%w: %v; record at least three lengths; %d at one batch size are always enough", ErrTooFewTraces, cells, degree+1)
	}
	return basis(degree, len(batches) > 1), nil
}

// fitExactly returns the one polynomial with the fewest monomials through all samples: of
// sizes that a short last chunk leaves alone, and of those that shrink with it.
func (s samples) fitExactly(monomials []monomial) (polynomial, error) {
	var found []polynomial
	for _, perRow := range s.rowModes() {
		for _, terms := range sparsest(monomials, s.cells, s.values(perRow)) {
			if len(found) > 0 && len(terms) < len(found[0].terms) {
				found = nil
			}
			if len(found) == 0 || len(terms) == len(found[0].terms) {
				found = append(found, polynomial{terms: terms, perRow: perRow})
			}
		}
	}
	switch {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return polynomial{}, fmt.Errorf("%w: %d formulas fit these sizes equally well; record another length or batch", ErrTooFewTraces, len(found))
	case len(s.cells) >= len(monomials):
		return polynomial{}, ErrNotPolynomial
	}
	return polynomial{}, fmt.Errorf("%w: no formula for these sizes can be confirmed; %d recordings are needed, and there are %d", ErrTooFewTraces, len(monomials), len(s.cells))
}

// spanOf returns the smallest domain that holds all cells.
func spanOf(cells []cell) Domain {
	d := Domain{Chunk: cells[0].chunk, Partial: slices.ContainsFunc(cells, cell.partial), recorded: cells, SeqLenFrom: math.MaxInt, BatchFrom: math.MaxInt}
	for _, c := range cells {
		d.SeqLenFrom, d.SeqLenTo = min(d.SeqLenFrom, c.seqLen), max(d.SeqLenTo, c.seqLen)
		d.BatchFrom, d.BatchTo = min(d.BatchFrom, c.batch), max(d.BatchTo, c.batch)
	}
	return d
}

// reachOf returns how far a fit through these cells reaches.
func reachOf(cells []cell) Domain {
	d := spanOf(cells)
	d.SeqLenTo *= reachUp
	if d.Chunk == 0 {
		d.SeqLenFrom = (d.SeqLenFrom*reachDownNum + reachDownDen - 1) / reachDownDen
	}
	if d.BatchFrom < d.BatchTo {
		d.BatchTo *= reachUp
	}
	return d
}
