package measure

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// A future torch that takes the largest free block, not the smallest. The job below then
// reserves 800 MiB, and passes under 700 MiB because a retry frees a segment.
const worstFit = `torch.cuda.Card.cached = lambda self, size: max(
    (b for s in self.segments for b in s.blocks if not b.used and b.size >= size), key=lambda b: b.size, default=None)
`

const fragmentingJob = `a, b = torch.hold(100), torch.hold(400)
del a, b
a, b = torch.hold(50), torch.hold(300)
c = torch.hold(300)
`

func TestFutureTorchGetsItsPeakAndASearch(t *testing.T) {
	for name, c := range map[string]struct {
		change   string
		boundary proto.Bytes
	}{
		"an invented rule":    {worstFit, 700},
		"an invented event":   {worstFit + `torch.hold(10); torch.cuda.cards[0].note("defragment", 0, 0); torch.cuda.cards[0].flush()` + "\n", 700},
		"an invented setting": {worstFit + `os.environ["PYTORCH_CUDA_ALLOC_CONF"] = "defragment:True"` + "\n", 700},
	} {
		t.Run(name, func(t *testing.T) {
			m := recordScript(t, c.change+fragmentingJob, "STAND_IN_TORCH=2.99.0")
			n := &m.Needs[0]
			if b := n.Result.Bounds; b == nil || *b.AtMost != 800*proto.MiB || !strings.Contains(b.Reason, "torch 2.99.0 is newer") {
				t.Fatalf("bounds %+v", b)
			}
			if !m.HasCap() || n.AllocatorCap < 800*proto.MiB || n.AllocatorCap > 820*proto.MiB {
				t.Errorf("the cap is %s for a recorded peak of 800 MiB", n.AllocatorCap)
			}
			if err := m.Certify(t.Context()); err != nil {
				t.Fatal(err)
			}
			if !m.Certified.Holds || n.Result.Least() != c.boundary*proto.MiB || m.Certified.PassedCap != n.AllocatorCap || n.AllocatorCap >= 800*proto.MiB {
				t.Errorf("boundary %s, cap %s: %+v", n.Result.Least(), n.AllocatorCap, m.Certified)
			}
		})
	}
}
