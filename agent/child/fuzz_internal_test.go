package child

import (
	"fmt"
	"testing"
)

// FuzzProc: whatever a control group's file holds, the count that is read stands there.
func FuzzProc(f *testing.F) {
	f.Add([]byte("low 0\nhigh 0\noom_kill 3\n"))
	f.Add([]byte("oom_kill x\n"))
	f.Fuzz(func(t *testing.T, events []byte) {
		if n, ok := oomKillField(events); ok {
			if again, ok := oomKillField(fmt.Appendf(nil, "low 0\noom_kill %d\n", n)); !ok || again != n {
				t.Errorf("%d kills are read as %d, %v", n, again, ok)
			}
		}
	})
}
