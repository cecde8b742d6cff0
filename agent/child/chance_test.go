package child

import (
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/proto"
)

// cachingScript keeps its data under the name that the library gives it, as with datasets' map.
const cachingScript = `import os, sys, torch, library
print(library.how(), end="", file=sys.stderr)
cache = f"{library.name_cache()}.arrow"
if not os.path.exists(cache):
    with open(cache, "w") as file:
        file.write(sys.argv[1])
held = torch.hold(int(open(cache).read()))
`

func TestForksDrawTheirOwnNumbersFromGeneratorsWithoutASeed(t *testing.T) {
	t.Parallel()
	const library = forkLibrary + `import random, secrets
class Own(random.Random): pass
later, again = random.Random(), random.Random(1)
later.seed(7)
again.seed()
UNSEEDED = [random, random.Random(), Own(), again, random.Random(secrets.randbits(64))]
SEEDED = [random.Random(7), Own(7), later]
`
	job := newForkScript(t, forkScript+`import random
assert all(generator.random() == random.Random(7).random() for generator in library.SEEDED)
print("", *(generator.random() for generator in library.UNSEEDED), end="", file=sys.stderr)`)
	writeFiles(t, job.site, map[string]string{"library.py": library})
	job.recordEnds()

	first := strings.Fields(job.run(40, 0).Evidence.StderrTail)
	second := strings.Fields(job.run(60, 0).Evidence.StderrTail)
	if len(first) != 6 || len(second) != 6 || first[0]+second[0] != "forkedforked" {
		t.Fatalf("the runs say %q and %q", first, second)
	}
	for i := 1; i < len(first); i++ {
		if first[i] == second[i] {
			t.Errorf("two forks have drawn %s from generator %d", first[i], i)
		}
	}
}

func TestNoForkRunsOnTheCacheOfAnotherSize(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct{ library, how string }{
		"a name for each call": {"import random\nname_cache = random.Random().random", "forked"},
		"one for each import":  {"name_cache = os.urandom(8).hex", "fresh"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			inBothPlaces(t, func(t *testing.T, place func(*Config)) {
				job, other := newSharingAgent(t, cachingScript, place), newSharingAgent(t, cachingScript, place)
				for _, agent := range []forkJob{job, other} {
					writeFiles(t, agent.site, map[string]string{"library.py": forkLibrary + c.library})
				}
				job.compareEnd(20)
				job.HearComparison(other.compareEnd(80))
				job.expectPeak(40, c.how, 40*proto.MiB)
				job.expectPeak(60, c.how, 60*proto.MiB)
			})
		})
	}
}

func TestAForkIsOwedTheTimeThatItHasWaitedForAProcessor(t *testing.T) {
	var waited time.Duration
	queued := &queuedTime{read: func() time.Duration { return waited }}
	for _, c := range []struct{ waited, owed time.Duration }{
		{time.Minute, time.Minute}, {90 * time.Second, 30 * time.Second}, {90*time.Second + time.Millisecond, 0},
	} {
		waited = c.waited
		if owed := queued.takeOwed(); owed != c.owed {
			t.Errorf("after it has waited for %v in all, it is owed %v, want %v", waited, owed, c.owed)
		}
	}
}

func TestARunInASandboxReportsItsProcessorTime(t *testing.T) {
	t.Parallel()
	job := newForkScript(t, forkScript+"import time\nwhile time.process_time() < 0.3: pass", inSandbox)
	task := taskOf("job")
	task.Cell.Workload.Params = map[string]string{proto.ParamCommand: job.cfg.Commands["job"].Words.String()}
	seen, err := job.observe(t.Context(), task)
	if used := seen.describe().ProcessorTime; err != nil || used < 300*time.Millisecond {
		t.Errorf("it has used %v: %v", used, err)
	}
}
