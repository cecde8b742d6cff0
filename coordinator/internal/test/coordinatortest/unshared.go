package coordinatortest

import (
	"context"

	"github.com/oomfleet/oomfleet/proto"
)

// UnsharedStore completes a fake coordinator.Garbage that only lists and removes. No other fleet has marked it, and
// the traces of its spot checks stay until a collection.
type UnsharedStore struct{}

func (UnsharedStore) DeleteTrace(context.Context, proto.Digest) error { return nil }
func (UnsharedStore) Prepare(context.Context) (string, error)         { return "", nil }
func (UnsharedStore) Fleets(context.Context) ([]string, error)        { return nil, nil }
func (UnsharedStore) Mark(context.Context, string) error              { return nil }
func (UnsharedStore) Unmark(context.Context, string) error            { return nil }
