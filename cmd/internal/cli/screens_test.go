package cli

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
)

// TestNobodyAnswers: where no server was named, the answer says how to name one.
func TestNobodyAnswers(t *testing.T) {
	t.Setenv("OOMFLEET_SERVER", "")
	a := &App{}
	refused := fmt.Errorf("dial: %w", os.NewSyscallError("connect", syscall.ECONNREFUSED))
	if err := a.Explain(refused); !strings.Contains(err.Error(), "--server or OOMFLEET_SERVER") {
		t.Errorf("%v", err)
	}
	a.Server = "http://127.0.0.1:1"
	if err := a.Explain(refused); strings.Contains(err.Error(), "--server") {
		t.Errorf("%v, though one was named", err)
	}
}
