//go:build long

package virtualgpu

import "testing"

func TestWorkspacesLeapOnlyIfAskedToAndPlansHoldMemory(t *testing.T) {
	runPython(t, "H100", "testdata/libraries.py")
}
