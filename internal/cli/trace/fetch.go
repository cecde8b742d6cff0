package trace

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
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

var shortDigest = regexp.MustCompile(`^[0-9a-f]{8,63}$`)

// completeDigest returns the digest of the one trace that starts with text. Text that is
// not a short digest is returned as it is.
func (a *app) completeDigest(ctx context.Context, text string) (proto.Digest, error) {
	if !shortDigest.MatchString(text) {
		return proto.Digest(text), nil
	}
	client, err := a.Client()
	if err != nil {
		return "", err
	}
	list, err := client.Traces(ctx, "")
	if err != nil {
		return "", a.Explain(err)
	}
	var found proto.Digest
	for _, t := range list.Traces {
		if !strings.HasPrefix(string(t.Ref.Digest), text) {
			continue
		}
		if found != "" && found != t.Ref.Digest {
			return "", exitcode.Usagef("several traces start with %s: give more digits; trace list shows them", text)
		}
		found = t.Ref.Digest
	}
	if found == "" {
		return "", exitcode.Usagef("no trace of this fleet starts with %s; trace list shows them", text)
	}
	return found, nil
}
