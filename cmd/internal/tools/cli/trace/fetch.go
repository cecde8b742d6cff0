package trace

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// fetchTrace downloads a trace to a temporary name beside out, checks it
// against its digest and renames it.
func (a *app) fetchTrace(ctx context.Context, client *api.Client, digest proto.Digest, out string) (size int64, err error) {
	content, err := client.Trace(ctx, digest)
	if err != nil {
		return 0, a.Explain(err)
	}
	defer content.Close()
	err = outfile.Trace.Write(out, func(w io.Writer) error {
		hash := sha256.New()
		if size, err = io.Copy(io.MultiWriter(w, hash), content); err != nil {
			return fmt.Errorf("fetch trace %s: %w", digest, err)
		}
		if got := proto.Digest(hex.EncodeToString(hash.Sum(nil))); got != digest {
			return fmt.Errorf("the download has digest %s, not %s: the stored file is damaged or the download was interrupted", got, digest)
		}
		return nil
	})
	return size, err
}

var digestOrStart = regexp.MustCompile(`^[0-9a-f]{8,64}$`)

// completeDigest returns the digest of the one trace that starts with text. A whole digest is returned as it is.
func (a *app) completeDigest(ctx context.Context, client *api.Client, text string) (proto.Digest, error) {
	if trace.ValidDigest(proto.Digest(text)) {
		return proto.Digest(text), nil
	}
	list, err := client.Traces(ctx, "")
	if err != nil {
		return "", a.Explain(err)
	}
	digests := lists.Distinct(list.Traces, func(t api.TraceEntry) proto.Digest { return t.Ref.Digest })
	found := lists.Keep(digests, func(d proto.Digest) bool { return strings.HasPrefix(string(d), text) })
	switch len(found) {
	case 0:
		return "", exitcode.Usagef("no trace of this fleet starts with %s; trace list shows them", text)
	case 1:
		return found[0], nil
	}
	return "", exitcode.Usagef("several traces start with %s: give more digits; trace list shows them", text)
}
