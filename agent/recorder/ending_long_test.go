//go:build long

package recorder_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

// Python 3.12 ends a process in other ways than earlier versions.
func TestEndingsOnNewerPython(t *testing.T) { checkEndings(t, torchtest.Python(t)) }
