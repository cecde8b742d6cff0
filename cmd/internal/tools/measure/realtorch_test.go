//go:build long

package measure

import (
	"bytes"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

func TestCapOnNewTorch(t *testing.T) { checkCapIsSet(t, torchtest.Python(t)) }

func checkCapIsSet(t *testing.T, python string) {
	const script = `import torch, cpu_as_cuda
assert not torch.cuda.is_initialized()
cpu_as_cuda.book(20 << 20)
first = cpu_as_cuda.card.cap
torch.cuda.set_per_process_memory_fraction(0.9)
print(first, cpu_as_cuda.card.cap)`
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	var out bytes.Buffer
	exit, err := RunCapped(Job{Command: []string{python, "-W", "ignore", "-c", script}, Env: torchtest.Env(t), Stdout: &out, Stderr: &out}, 11126*proto.MiB)
	if err != nil || exit.Code != 0 || out.String() != "11666456576 11666456576\n" {
		t.Errorf("%s: exit %d, %v: %s", python, exit.Code, err, &out)
	}
}
