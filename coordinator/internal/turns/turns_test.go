package turns

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/oomfleet/oomfleet/proto"
)

// bench runs jobs that end when the test says so. A job's name is its sweep's letter and a number.
type bench struct {
	*Scheduler
	t       *testing.T
	mu      sync.Mutex // guards running
	running map[string]func()
}

func onBench(t *testing.T, processors int, memory int64, test func(*bench)) {
	synctest.Test(t, func(t *testing.T) {
		test(&bench{Scheduler: New(processors, memory), t: t, running: map[string]func(){}})
	})
}

func (b *bench) add(ctx context.Context, bytes int64, names string) {
	for name := range strings.FieldsSeq(names) {
		go func() {
			done, err := b.Wait(ctx, proto.MatrixID(name[:1]), bytes)
			if err == nil {
				b.mu.Lock()
				defer b.mu.Unlock()
				b.running[name] = done
			}
		}()
		synctest.Wait()
	}
}

func (b *bench) end(names string) {
	for name := range strings.FieldsSeq(names) {
		done := b.running[name]
		delete(b.running, name)
		done()
		synctest.Wait()
	}
}

func (b *bench) expect(want string) {
	b.t.Helper()
	synctest.Wait()
	var names []string
	for name := range b.running {
		names = append(names, name)
	}
	slices.Sort(names)
	if strings.Join(names, " ") != want {
		b.t.Fatalf("%v run, want %s", names, want)
	}
}

func TestANewSweepStartsAtOnceAndGetsItsShare(t *testing.T) {
	onBench(t, 4, 100, func(b *bench) {
		b.add(b.t.Context(), 1, "a1 a2 a3 a4 a5 a6 a7")
		b.expect("a1 a2 a3 a4")
		b.add(b.t.Context(), 1, "b1 b2 b3")
		b.expect("a1 a2 a3 a4 b1")
		b.end("a1 a2")
		b.expect("a3 a4 b1 b2")
		b.end("b1 a3")
		b.expect("a4 a5 b2 b3")
		b.end("b2 b3")
		b.expect("a4 a5 a6 a7")
	})
}

func TestMoreSweepsThanThereIsRoomForTakeTurns(t *testing.T) {
	onBench(t, 1, 100, func(b *bench) {
		for sweep := 'a'; sweep <= 'i'; sweep++ {
			b.add(b.t.Context(), 1, fmt.Sprintf("%c1 %[1]c2", sweep))
		}
		b.expect("a1 b1 c1 d1 e1 f1 g1")
		b.end("a1 a2 b1")
		b.expect("b2 c1 d1 e1 f1 g1 h1")
		b.end("h1")
		b.expect("b2 c1 d1 e1 f1 g1 i1")
	})
}

func TestQuestionsTakeProcessorsButStopNoSweep(t *testing.T) {
	onBench(t, 2, 100, func(b *bench) {
		b.add(b.t.Context(), 1, "a1 a2 a3 a4")
		first := b.BeginQuestion()
		second := b.BeginQuestion()
		b.end("a1")
		b.expect("a2")
		b.end("a2")
		b.expect("a3")
		first()
		b.expect("a3")
		second()
		b.expect("a3 a4")
	})
}

func TestJobsStayWithinTheBudgetOfMemory(t *testing.T) {
	onBench(t, 8, 100, func(b *bench) {
		b.add(b.t.Context(), 40, "a1 a2 a3")
		b.expect("a1 a2")
		b.add(b.t.Context(), 1000, "b1")
		b.add(b.t.Context(), 10, "c1")
		b.end("a1")
		b.expect("a2") // nothing overtakes the large job
		b.end("a2")
		b.expect("a3")
		b.end("a3")
		b.expect("b1 c1")
	})
}

func TestACancelledJobGivesUpItsPlace(t *testing.T) {
	onBench(t, 8, 100, func(b *bench) {
		ctx, cancel := context.WithCancel(b.t.Context())
		b.add(b.t.Context(), 50, "a1")
		b.add(ctx, 60, "b1")
		b.add(b.t.Context(), 10, "c1")
		b.expect("a1")
		cancel()
		b.expect("a1 c1")
		b.end("a1 c1")
		if len(b.sweeps) > 0 || b.inUse != 0 {
			b.t.Errorf("%d sweeps and %d bytes are left", len(b.sweeps), b.inUse)
		}
	})
}
