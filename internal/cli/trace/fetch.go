package trace

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// fetchTrace downloads a trace to a temporary name beside out, checks it
// against its digest and renames it.
func (a *app) fetchTrace(ctx context.Context, digest proto.Digest, out string) (int64, error) {
	if !trace.ValidDigest(digest) {
		return 0, notADigest(digest)
	}
	client, err := a.Client()
	if err != nil {
		return 0, err
	}
	content, err := client.Trace(ctx, digest)
	if err != nil {
		return 0, a.Explain(err)
	}
	defer content.Close()
	var size int64
	err = cli.ReplaceFile(out, func(w io.Writer) error {
		hash := sha256.New()
		if size, err = io.Copy(io.MultiWriter(w, hash), content); err != nil {
			return fmt.Errorf("fetch trace %s: %w", digest, err)
		}
		if got := proto.Digest(hex.EncodeToString(hash.Sum(nil))); got != digest {
			return fmt.Errorf("the download has digest %s, not %s: the stored file is damaged or the download was interrupted", got, digest)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return size, nil
}
