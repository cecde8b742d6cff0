package apiserver

import (
	"compress/flate"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strconv"
	"time"

	"github.com/danielgtaylor/huma/v2"

	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/coordinator/internal/protocol"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const (
	// maxBackup bounds a backup as it is sent, maxUnpacked as it is read.
	maxBackup   = 256 << 20
	maxUnpacked = 4 << 30
	// restoreWithin bounds a restore; it is not broken off with its request.
	restoreWithin = 3 * time.Minute
)

func (s *server) registerBackup(h huma.API, mux *http.ServeMux) {
	mux.HandleFunc("GET "+protocol.BackupPath, s.backup)
	document(h,
		plain{"backup", protocol.BackupPath, "Download a backup of the fleet's database", protocol.BackupType, nil})
	huma.Register(h,
		huma.Operation{
			OperationID: "confirm-backup", Method: http.MethodPost, Path: protocol.BackupPath,
			Summary: "Confirm that a backup was stored and verified",
		},
		func(ctx context.Context, in *struct{ Body api.StoredBackup }) (*body[api.StoredBackup], error) {
			return respond(s, in.Body, s.noteBackup(ctx))
		})
	schema := h.OpenAPI().Components.Schemas.Schema(reflect.TypeFor[registry.Restored](), true, "Restored")
	h.OpenAPI().AddOperation(&huma.Operation{OperationID: "restore", Method: http.MethodPost,
		Path: protocol.RestorePath, Summary: "Restore the fleet's database from a backup",
		Parameters:  []*huma.Param{{Name: "force", In: "query", Schema: &huma.Schema{Type: huma.TypeBoolean}, Description: "overwrite a database that is not empty"}},
		RequestBody: &huma.RequestBody{Required: true, Content: describePlain(protocol.BackupType)},
		Responses:   map[string]*huma.Response{"200": {Description: "OK", Content: map[string]*huma.MediaType{"application/json": {Schema: schema}}}}})
	mux.HandleFunc("POST "+protocol.RestorePath, refusing(s.restore))
}

// backup streams the registry as this replica holds it. What breaks off on the
// way has no end line, and is refused when it is read.
func (s *server) backup(w http.ResponseWriter, r *http.Request) {
	view, at := s.look()
	w.Header().Set("Content-Type", protocol.BackupType)
	w.Header().Set("Content-Disposition", fmt.Sprintf(`attachment; filename="oomfleet-%d.backup"`, at.AppliedIndex))
	w.Header().Set(protocol.HeaderIndex, strconv.FormatUint(at.AppliedIndex, 10))
	packed := gzip.NewWriter(w)
	if err := errors.Join(view.WriteBackup(packed), packed.Close()); err != nil {
		s.Log.Warn("backup was interrupted", "error", err)
	}
}

// noteBackup stores the time of a backup for the health check. Only the leader can.
func (s *server) noteBackup(ctx context.Context) error {
	if !s.leads() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, consistentWithin)
	defer cancel()
	_, err := s.Registry.Propose(ctx, registry.Command{NoteBackup: &registry.NoteBackup{}})
	return err
}

// restore replaces the registry; the leader alone gets here.
func (s *server) restore(w http.ResponseWriter, r *http.Request) *api.Problem {
	force, err := strconv.ParseBool(r.URL.Query().Get("force"))
	if err != nil && r.URL.Query().Get("force") != "" {
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadRequest, "force must be true or false")
	}
	unpacked, err := gzip.NewReader(r.Body)
	if err != nil {
		return badBackup(err)
	}
	// Whoever asked may go; half a restore is none that anybody wants.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), restoreWithin)
	defer cancel()
	limited := &io.LimitedReader{R: unpacked, N: maxUnpacked}
	done, err := s.Registry.Restore(ctx, limited, force)
	switch {
	case errors.Is(err, registry.ErrNotEmpty):
		return api.NewProblem(http.StatusConflict, api.CodeNotEmpty,
			"the fleet's database already holds sweeps or coefficients: "+
				"restore into a new cluster, or overwrite them with --force")
	case errors.Is(err, registry.ErrSnapshotDamaged), errors.Is(err, registry.ErrSnapshotVersion), broken(err):
		return badBackup(err)
	case err != nil:
		return s.problemOf(err)
	}
	s.Log.Warn("database was restored from a backup", "index", done.Index, "backup_index", done.BackupIndex, "cells", done.Cells, "force", force)
	w.Header().Set("Content-Type", "application/json")
	json.NewEncoder(w).Encode(done)
	return nil
}

// broken reports whether a file could not be read as gzip to its end.
func broken(err error) bool {
	return errors.Is(err, gzip.ErrHeader) || errors.Is(err, gzip.ErrChecksum) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(flate.CorruptInputError))
}

func badBackup(err error) *api.Problem {
	switch {
	case errors.As(err, new(*http.MaxBytesError)):
		return api.NewProblem(http.StatusRequestEntityTooLarge, api.CodeBadRequest,
			fmt.Sprintf("the backup is larger than %d MiB", maxBackup>>20))
	case errors.Is(err, registry.ErrSnapshotVersion):
		return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadBackup,
			"the backup was written by another version: restore it with the build that wrote it or a newer one; "+
				"nothing was changed")
	}
	return api.NewProblem(http.StatusUnprocessableEntity, api.CodeBadBackup,
		"the file is truncated, modified or not a backup; nothing was changed")
}
