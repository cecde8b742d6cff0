package agent

import (
	"context"
	"math"
	"sync"

	"golang.org/x/sync/semaphore"

	"github.com/oomfleet/oomfleet/proto"
)

// allTurns is more than any machine has cards.
const allTurns = math.MaxInt32

// Siblings are the agents of one process, which all die if one of their runs kills it. Nobody knows which run that
// was, so each of those cells runs alone from then on. Otherwise the harmless ones would be given up with it.
// It is safe for concurrent use.
type Siblings struct {
	turns *semaphore.Weighted

	mu       sync.Mutex // guards suspects
	suspects map[proto.CellID]bool
}

// NewSiblings returns what the agents of one process share.
func NewSiblings() *Siblings {
	return &Siblings{turns: semaphore.NewWeighted(allTurns), suspects: map[proto.CellID]bool{}}
}

// suspect notes that a cell was running when the last process died.
func (s *Siblings) suspect(cell proto.CellID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.suspects[cell] = true
}

func (s *Siblings) isSuspect(cell proto.CellID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.suspects[cell]
}

// awaitTurn returns once a cell may run. It fails only when ctx ends.
func (s *Siblings) awaitTurn(ctx context.Context, cell proto.CellID) (endTurn func(), err error) {
	turns := int64(1)
	if s.isSuspect(cell) {
		turns = allTurns
	}
	if err := s.turns.Acquire(ctx, turns); err != nil {
		return nil, err
	}
	return func() { s.turns.Release(turns) }, nil
}
