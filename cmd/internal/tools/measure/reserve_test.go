package measure

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// cupy holds 4 GiB without torch until the recorder has looked.
const cupy = `nvidia.outside, seen = 4 << 30, nvidia.readings
for _ in range(3000): nvidia.readings < seen + 4 and time.sleep(.01)
nvidia.outside = 0
`

// TestReserve: 300 MiB of tensors get a cap of 304, and the context 600 and a margin of 16.
func TestReserve(t *testing.T) {
	const hold = "a = torch.hold(300)\n"
	for name, c := range map[string]struct {
		script, env string
		want        proto.Bytes
		gpus        int
	}{
		"context":               {hold, "", 920, 1},
		"another library":       {hold + cupy, "", 920 + 4096, 1},
		"in a container":        {hold + cupy, "STAND_IN_CONTAINER=1", 920 + 4096, 1},
		"before torch":          {cupy + hold, "", 920 + 4096 - 300, 1},
		"torch without UUIDs":   {hold + "torch.hold(100, 1)", "STAND_IN_CARDS=2 STAND_IN_TORCH=2.3.1", 920, 2},
		"one after the other":   {"if os.fork(): os.wait()\n" + hold, "", 920, 1},
		"side by side":          {hold + "os.system('python3 -c \"import torch; torch.hold(300)\"')", "", 2 * 920, 1},
		"workspace was refused": {hold + "torch.convolve(30000); del a; torch.hold(100)", "", 920, 1},
	} {
		t.Run(name, func(t *testing.T) {
			m := recordScript(t, c.script, strings.Fields(c.env)...)
			if got, known := m.reserveOn(cards.Card{}); got != c.want*proto.MiB || !known || m.CountGPUs() != c.gpus {
				t.Errorf("%v (known: %v) on %d GPUs, want %d MiB on %d: %q", got, known, m.CountGPUs(), c.want, c.gpus, m.Notes)
			}
		})
	}
}

func TestOtherCards(t *testing.T) {
	m := recordScript(t, "a = torch.hold(torch.cuda.mem_get_info()[1] // 3 >> 20)")
	if !m.Needs[0].Result.SizedFromCard {
		t.Error("reading the GPU's total went unnoticed")
	}
	here, other := m.Recommend(cards.Card{}), m.Recommend(cards.Card{Usable: 9000 * proto.MiB})
	fitsHere := here.Reserve == 8890*proto.MiB && !here.OverCard()
	if !fitsHere || !other.OverCard() || other.AllocatorCap <= here.AllocatorCap {
		t.Errorf("here %+v, on another card %+v", here.Needs, other.Needs)
	}
}

func TestReserveCoversTheRunUnderTheCap(t *testing.T) {
	m := recordScript(t, "a = torch.hold(300); nvidia.outside = run and 100 << 20")
	err := m.Certify(t.Context())
	if got, _ := m.reserveOn(cards.Card{}); err != nil || got != 1020*proto.MiB {
		t.Errorf("%v, %v", got, err)
	}
}

func TestUnrecordedProcessMeetsNoBudget(t *testing.T) {
	m := recordScript(t, "if os.fork(): os.wait(); os.environ['PYTORCH_CUDA_ALLOC_CONF'] = 'backend:cudaMallocAsync'\ntorch.hold(300)")
	if m.CheckBudget(proto.GiB); m.HasCap() || m.Budget != nil {
		t.Errorf("%+v, %q", m.Budget, m.Notes)
	}
}
