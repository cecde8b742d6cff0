package sim

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/runner"
)

func TestARefusedVariableIsLoggedWithoutItsCredential(t *testing.T) {
	_, err := understand(runner.Request{Env: map[string]string{"HF_TOKEN": "hunter2"}})
	if err == nil || !strings.Contains(err.Error(), "HF_TOKEN=[secret]") {
		t.Errorf("the error is %v", err)
	}
}
