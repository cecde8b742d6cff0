package api

import (
	"context"
	"errors"
	"io"
	"net/http"
	"strconv"

	"github.com/oomfleet/oomfleet/storage/registry"
)

// Backup streams the registry as one file; the caller closes it, and looks at it
// with ReadBackup before trusting it. With consistent it is the leader's.
func (c *Client) Backup(ctx context.Context, consistent bool) (io.ReadCloser, error) {
	return c.download(ctx, backupPath+"?"+paramConsistent+"="+strconv.FormatBool(consistent), backupType)
}

// BeginBackup is Backup for a caller that stores and verifies the file, and then calls ConfirmBackup. Until then the
// fleet does not count it. A coordinator before 0.7.0 counts it at once, and mustConfirm is false.
func (c *Client) BeginBackup(ctx context.Context, consistent bool) (content io.ReadCloser, mustConfirm bool, err error) {
	content, err = c.download(ctx, backupPath+"?"+paramWillConfirm+"=true&"+paramConsistent+"="+strconv.FormatBool(consistent), backupType)
	if p, ok := errors.AsType[*Problem](err); ok && p.Code == CodeBadRequest {
		content, err = c.Backup(ctx, consistent)
		return content, false, err
	}
	return content, true, err
}

// ConfirmBackup tells the fleet that the backup of a raft index is stored and verified.
func (c *Client) ConfirmBackup(ctx context.Context, index uint64) (StoredBackup, error) {
	return ask[StoredBackup](ctx, c, http.MethodPost, backupPath, StoredBackup{index})
}

// Restore replaces the registry by a backup.
func (c *Client) Restore(ctx context.Context, file []byte, force bool) (out registry.Restored, err error) {
	path := restorePath + "?force=" + strconv.FormatBool(force)
	return exchange[registry.Restored](ctx, c, request{method: http.MethodPost, path: path, body: file, kind: backupType}, nil)
}
