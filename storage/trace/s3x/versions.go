package s3x

import (
	"context"
	"strings"

	"github.com/minio/minio-go/v7"
)

// KeepsDeleted reports whether deleting an object frees no space: the bucket has versioning, and no lifecycle rule
// ends the old versions of all traces. It reports false if the keys may not read these settings, and if versioning
// is suspended, since what is stored from then on is really deleted.
func (d *Driver) KeepsDeleted(ctx context.Context) bool {
	versioning, err := d.core.GetBucketVersioning(ctx, d.config.Bucket)
	if err != nil || !versioning.Enabled() {
		return false
	}
	lifecycle, err := d.core.GetBucketLifecycle(ctx, d.config.Bucket)
	if err != nil {
		return minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration"
	}
	for _, rule := range lifecycle.Rules {
		filter := rule.RuleFilter
		prefix := rule.Prefix + filter.Prefix + filter.And.Prefix // at most one is set
		filter.Prefix, filter.And.Prefix = "", ""
		coversTraces := strings.HasPrefix("traces/", prefix) && filter.IsNull()
		// A rule that keeps some old versions at any age keeps the only one that a deleted trace has.
		expiry := rule.NoncurrentVersionExpiration
		endsAllVersions := !expiry.IsDaysNull() && expiry.NewerNoncurrentVersions == 0
		if rule.Status == "Enabled" && coversTraces && endsAllVersions {
			return false
		}
	}
	return true
}
