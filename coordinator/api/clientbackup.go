package api

import (
	"context"
	"io"
	"net/http"
	"strconv"

	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// Backup streams the registry as one file; the caller closes it, and looks at it
// with ReadBackup before trusting it. With consistent it is the leader's. The fleet
// counts it only after ConfirmBackup.
func (c *Client) Backup(ctx context.Context, consistent bool) (io.ReadCloser, error) {
	return c.download(ctx, protocol.BackupPath+"?"+protocol.ParamConsistent+"="+strconv.FormatBool(consistent),
		protocol.BackupType)
}

// ConfirmBackup tells the fleet that the backup of a raft index is stored and verified.
func (c *Client) ConfirmBackup(ctx context.Context, index uint64) (StoredBackup, error) {
	return ask[StoredBackup](ctx, c, http.MethodPost, protocol.BackupPath, StoredBackup{index})
}

// Restore replaces the registry by a backup.
func (c *Client) Restore(ctx context.Context, file []byte, force bool) (out registry.Restored, err error) {
	path := protocol.RestorePath + "?force=" + strconv.FormatBool(force)
	return exchange[registry.Restored](ctx, c,
		request{method: http.MethodPost, path: path, body: file, kind: protocol.BackupType}, nil)
}

// StoredBackup confirms that a client has stored and verified a backup.
type StoredBackup struct {
	Index uint64 `json:"index" minimum:"0" doc:"the raft index at which the backup was taken"`
}
