//go:build long

package runner

import (
	"os/exec"
	"testing"

	"github.com/oomfleet/oomfleet/internal/test/torchtest"
)

const drawInTwoForks = `import json, os
from oomfleet_seeds import unseeded_generators
with unseeded_generators.watch():
    from numpy import random as r
    parent = r.SeedSequence()
    unseeded = [r, r.default_rng(), r.RandomState(), r.default_rng(parent.spawn(1)[0])]
    unseeded += [r.Generator(kind()) for kind in (r.MT19937, r.Philox, r.SFC64)]
    seeded = [r.default_rng(7), r.default_rng(2**127 + 7), r.RandomState(7), r.default_rng([1, 2])]

def draw_in_fork():
    ours, theirs = os.pipe()
    if os.fork() == 0:
        unseeded_generators.draw_new_seeds()
        later = r.default_rng(parent.spawn(1)[0])
        numbers = [[generator.random() for generator in kind] for kind in ([*unseeded, later], seeded)]
        os.write(theirs, json.dumps(numbers).encode())
        os._exit(0)
    os.close(theirs)
    return json.load(open(ours))

first, second = draw_in_fork(), draw_in_fork()
assert all(a != b for a, b in zip(first[0], second[0])), (first[0], second[0])
assert first[1] == second[1] == [generator.random() for generator in seeded], (first[1], second[1])
`

func TestForksShareOnlyThoseGeneratorsOfNumPyThatHaveASeed(t *testing.T) {
	for _, interpreter := range []string{torchtest.Python(t), torchtest.CUDAPython(t)} {
		python := exec.CommandContext(t.Context(), interpreter, "-c", Inline(drawInTwoForks))
		if output, err := python.CombinedOutput(); err != nil {
			t.Errorf("%s: %v\n%s", interpreter, err, output)
		}
	}
}
