package family

import (
	"math/big"
	"testing"

	"pgregory.net/rapid"
)

func TestQuickTestOfSolveRefusesNoPolynomialThatFits(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		monomials := rapid.SliceOfNDistinct(rapid.SampledFrom(basis(3, true)), 1, 4, rapid.ID).Draw(t, "monomials")
		coefficients := rapid.SliceOfN(rapid.Int64Range(-1<<20, 1<<20), 4, 4).Draw(t, "coefficients")
		divisor := rapid.Int64Range(1, 64).Draw(t, "divisor")
		var cells []cell
		var y []*big.Rat
		for range rapid.IntRange(1, 8).Draw(t, "cells") {
			c, sum := cell{seqLen: rapid.IntRange(1, 2000).Draw(t, "length"), batch: rapid.IntRange(1, 8).Draw(t, "batch")}, new(big.Rat)
			for i, m := range monomials {
				sum.Add(sum, new(big.Rat).Mul(big.NewRat(coefficients[i], divisor), m.at(c.seqLen, c.batch)))
			}
			cells, y = append(cells, c), append(y, sum)
		}
		if !mayFit(monomials, cells, y) {
			t.Fatalf("%v at %v was refused", y, cells)
		}
	})
	cells := []cell{{seqLen: 1, batch: 1}, {seqLen: 2, batch: 1}, {seqLen: 3, batch: 1}}
	squares := []*big.Rat{big.NewRat(1, 1), big.NewRat(4, 1), big.NewRat(9, 1)}
	if mayFit(basis(1, false), cells, squares) {
		t.Error("a line may fit three squares")
	}
}

func TestAFractionOfOneTermIsRoundedUp(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := rapid.SampledFrom(basis(3, true)).Draw(t, "monomial")
		numerator := rapid.Int64Range(1, 1<<24).Draw(t, "numerator")
		denominator := rapid.Int64Range(1, 1<<20).Draw(t, "denominator")
		c := cell{seqLen: rapid.IntRange(1, 1000).Draw(t, "length"), batch: rapid.IntRange(1, 8).Draw(t, "batch")}
		p := polynomial{terms: []term{{m, big.NewRat(numerator, denominator)}}}

		want := (numerator*int64(m.value(c)) + denominator - 1) / denominator
		if got, err := p.at(c); got != want || err != nil {
			t.Fatalf("got %d and %v, want %d", got, err, want)
		}
	})
}

func TestTwoBucketsAreNotTakenForPatches(t *testing.T) {
	var s samples
	for length, bucket := range map[int]int{40: 48, 45: 48, 64: 80, 80: 80} {
		for _, batch := range []int{1, 2, 4} {
			s.cells = append(s.cells, cell{seqLen: length, batch: batch})
			s.sizes = append(s.sizes, int64(bucket*batch)<<20)
		}
	}
	if p, isFound := s.fitPadded(basis(2, true)); isFound {
		t.Errorf("two buckets give the padding %+v", p.padding)
	}
}

func TestPaddedTokensAreNotBelievedIfEachInputMayBePadded(t *testing.T) {
	// Padding each input to 32 gives the same as padding the tokens to 64 here, but not at length 35 and batch 3.
	ambiguous := []cell{{seqLen: 56, batch: 1}, {seqLen: 32, batch: 2}, {seqLen: 33, batch: 2}, {seqLen: 32, batch: 4},
		{seqLen: 64, batch: 3}, {seqLen: 64, batch: 4}}
	asked := cell{seqLen: 35, batch: 3}
	for wantTokens, cells := range map[int64][]cell{
		192: ambiguous,
		128: append([]cell{{seqLen: 40, batch: 3}}, ambiguous...),
	} {
		s := samples{cells: cells}
		for _, c := range cells {
			s.sizes = append(s.sizes, 1024*int64(padding{Tokens: 64}.apply(c).seqLen))
		}
		p, isFound := s.fitPadded(basis(2, true))
		if got := p.exactlyAt(asked); !isFound || got != 1024*wantTokens {
			t.Errorf("%v give %d tokens with %+v, want %d", cells, got/1024, p.padding, wantTokens)
		}
	}
}
