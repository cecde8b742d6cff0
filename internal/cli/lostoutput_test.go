package cli

import (
	"errors"
	"strings"
	"syscall"
	"testing"

	"github.com/spf13/cobra"

	"github.com/oomfleet/oomfleet/internal/cli/exitcode"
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
