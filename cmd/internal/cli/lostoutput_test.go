package cli

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/api"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/proto"
)

type fullDisk struct{}

func (fullDisk) Write([]byte) (int, error) { return 0, syscall.ENOSPC }

// The exit codes 0 and 3 both say that the command is done.
func TestACommandWhoseTableIsLostFails(t *testing.T) {
	for _, result := range []error{nil, &exitcode.Error{Code: exitcode.Partial, Err: errors.New("")}} {
		commands := func(a *App) []*cobra.Command {
			return []*cobra.Command{{Use: "show", RunE: func(*cobra.Command, []string) error {
				NewTable(a.Out, "HEADER").Flush()
				return result
			}}}
		}
		var stderr strings.Builder
		program := Program{Groups: []func(*App) []*cobra.Command{commands}}
		code := program.Execute(t.Context(), []string{"show"}, Streams{Out: fullDisk{}, Err: &stderr})
		if code != exitcode.Failed || !strings.Contains(stderr.String(), "write the output") {
			t.Errorf("result %#v: exit code %d, %q", result, code, stderr.String())
		}
	}
}

func TestARemovalWhosePreviewIsLostChangesNothing(t *testing.T) {
	for _, c := range []struct {
		out           io.Writer
		code, changes int
	}{{io.Discard, exitcode.OK, 1}, {fullDisk{}, exitcode.Failed, 0}} {
		var changes atomic.Int32
		fleet := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var request coordinator.RetractRequest
			if json.NewDecoder(r.Body).Decode(&request) == nil && !request.DryRun {
				changes.Add(1)
			}
			w.Header().Set("Content-Type", "application/json")
			WriteJSON(w, coordinator.Retraction{Sweeps: []proto.MatrixID{request.Sweep}})
		}))
		t.Cleanup(fleet.Close)
		commands := func(a *App) []*cobra.Command {
			a.Server = fleet.URL
			return []*cobra.Command{{Use: "remove", RunE: a.WithClient(func(ctx context.Context, client *api.Client, _ []string) error {
				return a.Retract(ctx, client, coordinator.RetractRequest{Sweep: "nightly-62266f49", Remove: true}, true)
			})}}
		}
		var stderr strings.Builder
		program := Program{Groups: []func(*App) []*cobra.Command{commands}}
		code := program.Execute(t.Context(), []string{"remove"}, Streams{Out: c.out, Err: &stderr})
		if code != c.code || int(changes.Load()) != c.changes || strings.Contains(stderr.String(), "nothing was changed") != (c.changes == 0) {
			t.Errorf("output %T: exit code %d, %d changes, %q", c.out, code, changes.Load(), stderr.String())
		}
	}
}
