package node

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"

	"github.com/oomfleet/oomfleet/cmd/internal/config"
	"github.com/oomfleet/oomfleet/storage/trace"
)

func TestOnlyACoordinatorWithDataStartsWithoutItsTraceFolder(t *testing.T) {
	folder := filepath.Join(t.TempDir(), "traces")
	if err := os.WriteFile(folder, nil, 0o600); err != nil { // so it can be neither opened nor made, even by root
		t.Fatal(err)
	}
	log := slog.New(slog.DiscardHandler)
	for _, empty := range []*backends{{log: log}, {log: log, hasRegistry: true}} {
		if _, err := empty.openTraces(t.Context(), config.Traces{Dir: folder}); !errors.Is(err, trace.ErrRefused) {
			t.Errorf("a first start: %v", err)
		}
	}

	b := &backends{log: log, hasData: true, hasRegistry: true}
	store, err := b.openTraces(t.Context(), config.Traces{Dir: folder})
	if err != nil || len(b.postponed) != 1 {
		t.Fatalf("%d postponed tests, and %v", len(b.postponed), err)
	}
	if _, err := store.GetProgram(t.Context(), trace.DigestOf(nil)); !errors.Is(err, trace.ErrRefused) {
		t.Errorf("a folder that cannot be read must not pass for an empty one: %v", err)
	}
	if err := b.postponed[0](t.Context()); err == nil {
		t.Error("the test passes without the folder")
	}
	err = errors.Join(os.Remove(folder), os.MkdirAll(filepath.Join(folder, "traces"), 0o700))
	if err := errors.Join(err, b.postponed[0](t.Context()), store.Canary(t.Context())); err != nil {
		t.Errorf("once the folder is back: %v", err)
	}
}

func TestAStartDoesNotWaitForADeadNetworkFolder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), startCheckWithin)
		defer cancel()
		answer := make(chan error)
		defer close(answer)
		_, err := unlessStuck(ctx, func() (bool, error) { return true, <-answer })
		if !errors.Is(err, errStoreSilent) {
			t.Error(err)
		}
	})
}
