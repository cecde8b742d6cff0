package trace

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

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
	for object, err := range s.driver.List(ctx, markPrefix) {
		if err != nil {
			return nil, fmt.Errorf("list the fleets that use the trace store: %w", err)
		}
		if fleet, isMark := strings.CutSuffix(strings.TrimPrefix(object.Key, markPrefix), markSuffix); isMark {
			fleets = append(fleets, fleet)
		}
	}
	if len(fleets) < 2 {
		return fleets, nil
	}
	since := map[string]string{}
	for _, fleet := range fleets {
		since[fleet] = s.readMarkTime(ctx, fleet)
	}
	slices.SortStableFunc(fleets, func(a, b string) int { return cmp.Compare(since[a], since[b]) })
	return fleets, nil
}

// markTime is the form of the time with which a mark begins, since the object's own is lost in a copy of the store.
// Such texts sort as their times do.
const markTime = "2006-01-02T15:04:05.000000000Z"

// readMarkTime returns "" for a mark that cannot be read, which then counts as the oldest.
func (s *Store) readMarkTime(ctx context.Context, fleet string) string {
	content, _, err := s.driver.Open(ctx, markKey(fleet))
	if err != nil {
		return ""
	}
	defer content.Close()
	start, _ := io.ReadAll(io.LimitReader(content, int64(len(markTime))))
	return string(start)
}

// Mark says in the store that a fleet uses it from now on. Only a store with a clock notes when that was.
func (s *Store) Mark(ctx context.Context, fleet string) error {
	var since time.Time
	if s.now != nil {
		since = s.now()
	}
	const form = "%s: the fleet %s keeps its recordings here. No other fleet deletes any while this file exists.\n"
	text := fmt.Appendf(nil, form, since.UTC().Format(markTime), fleet)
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
