package s3x

import (
	"context"

	"github.com/minio/minio-go/v7"
)

// KeepsDeleted reports whether deleting an object frees no space: the bucket has versioning, and no lifecycle rule
// ends old versions. It reports false if the keys may not read these settings.
func (d *Driver) KeepsDeleted(ctx context.Context) bool {
	versioning, err := d.core.GetBucketVersioning(ctx, d.config.Bucket)
	if err != nil || !versioning.Enabled() && !versioning.Suspended() {
		return false
	}
	lifecycle, err := d.core.GetBucketLifecycle(ctx, d.config.Bucket)
	if err != nil {
		return minio.ToErrorResponse(err).Code == "NoSuchLifecycleConfiguration"
	}
	for _, rule := range lifecycle.Rules {
		if rule.Status == "Enabled" && !rule.NoncurrentVersionExpiration.IsDaysNull() {
			return false
		}
	}
	return true
}
