package trace

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/proto"
)

// Each fleet that keeps recordings in a store leaves a mark there: the object fleets/ID.txt. One mark for each, and
// not one for the first, so that every fleet in a shared store can tell that it is not alone.
const (
	markPrefix = "fleets/"
	markSuffix = ".txt"
)

func markKey(fleet string) string { return markPrefix + fleet + markSuffix }

// Fleets returns the ids of the fleets that have marked the store, in the order in which they did.
func (s *Store) Fleets(ctx context.Context) (fleets []string, _ error) {
	var marks []Object
	for object, err := range s.driver.List(ctx, markPrefix) {
		if err != nil {
			return nil, fmt.Errorf("list the fleets that use the trace store: %w", err)
		}
		marks = append(marks, object)
	}
	slices.SortStableFunc(marks, func(a, b Object) int { return a.Modified.Compare(b.Modified) })
	for _, mark := range marks {
		if fleet, isMark := strings.CutSuffix(strings.TrimPrefix(mark.Key, markPrefix), markSuffix); isMark {
			fleets = append(fleets, fleet)
		}
	}
	return fleets, nil
}

// Mark says in the store that a fleet uses it.
func (s *Store) Mark(ctx context.Context, fleet string) error {
	text := []byte("The fleet " + fleet + " keeps its recordings here. " +
		"No other fleet deletes any while this file exists.\n")
	info := Info{Size: proto.Bytes(len(text)), SHA256: DigestOf(text)}
	if err := s.driver.Put(ctx, markKey(fleet), bytes.NewReader(text), info); err != nil {
		return fmt.Errorf("mark the trace store: %w", err)
	}
	return nil
}

// Unmark removes a fleet's mark. One that is not there is no error.
func (s *Store) Unmark(ctx context.Context, fleet string) error {
	if err := s.driver.Delete(ctx, markKey(fleet)); err != nil {
		return fmt.Errorf("remove a fleet's mark from the trace store: %w", err)
	}
	return nil
}
