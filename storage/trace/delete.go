package trace

import (
	"context"
	"fmt"

	"github.com/oomfleet/oomfleet/proto"
)

// DeleteTrace deletes a trace at once. It is for one that no run can store again; Remove is safe for any object. A
// trace that is not there is no error.
func (s *Store) DeleteTrace(ctx context.Context, digest proto.Digest) error {
	if !ValidDigest(digest) {
		return nil
	}
	if err := s.driver.Delete(ctx, keyOf(KindTrace, digest)); err != nil {
		return fmt.Errorf("delete trace %s: %w", digest, err)
	}
	return nil
}
