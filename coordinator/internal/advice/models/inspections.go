package models

import (
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/base/cache"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// These facts about a memory model need no replay, but each goes through all of its tensors. That would be most of the
// time of a repeated question, so the Cache remembers them.

// mostInspections is how many facts of each kind a Cache remembers.
const mostInspections = 4096

// inspectionKey is all that such a fact depends on.
type inspectionKey struct {
	model proto.Digest
	size  memorymodel.Size
}

// findGuesses returns what a stored model leaves open at a size.
func (s *Set) findGuesses(c candidate, size facts.Size) (allocator.Guesses, error) {
	if c.Load == nil {
		return allocator.Guesses{}, nil
	}
	family, err := c.Load()
	if err != nil {
		return allocator.Guesses{}, err
	}
	return s.inspectGuesses(c.Digest, family, size), nil
}

// findTrustedGuesses returns the guesses of the model that predicts a size. It is false if FindFamily finds none.
func (s *Set) findTrustedGuesses(size facts.Size) (_ allocator.Guesses, hasModel bool) {
	c := s.findModel(size)
	family := s.FindFamily(size)
	if c == nil || family == nil {
		return allocator.Guesses{}, false
	}
	return s.inspectGuesses(c.Digest, family, size), true
}

func (s *Set) inspectGuesses(digest proto.Digest, family *allocator.Family, size facts.Size) allocator.Guesses {
	key := inspectionKey{digest, memorymodel.Size{SeqLen: size.SeqLen, Batch: size.Batch}}
	guesses, isKnown := s.Cache.guesses.Get(key)
	if !isKnown {
		guesses = family.GuessesAt(size.SeqLen, size.Batch)
		s.Cache.guesses.Put(key, guesses, 0, cache.Limit{Values: mostInspections})
	}
	return guesses
}

// modelGrowth is the result of memorymodel.Model.Growth.
type modelGrowth struct {
	fixed proto.Bytes
	power int
}

func (s *Set) inspectGrowth(m memorymodel.Model, size memorymodel.Size) (modelGrowth, error) {
	inspect := func() (modelGrowth, int, error) {
		fixed, power, err := m.Growth(size)
		return modelGrowth{fixed, power}, 0, err
	}
	return s.Cache.growths.Load(inspectionKey{m.Digest, size}, cache.Limit{Values: mostInspections}, inspect)
}
