package child

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/agent/outcome"
	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/internal/test/torchtest"
	"github.com/oomfleet/oomfleet/proto"
)

// scriptedCard gives its samples in turn, and the last one from then on.
type scriptedCard struct {
	emptyCard
	samples []probe.Sample
}

func (c *scriptedCard) Sample() (probe.Sample, error) {
	s := c.samples[0]
	if len(c.samples) > 1 {
		c.samples = c.samples[1:]
	}
	return s, nil
}

func (*scriptedCard) Utilization() int { return 77 }

// sampleOf is a card of 32 GiB whose driver keeps 500 MiB, with so many MiB in use beyond that.
func sampleOf(mib proto.Bytes, listed ...probe.Process) probe.Sample {
	used := (500 + mib) * proto.MiB
	return probe.Sample{Total: 32 * proto.GiB, Reserved: 500 * proto.MiB, Used: used, Free: 32*proto.GiB - used, Processes: listed}
}

func holding(pid int, mib proto.Bytes) probe.Process {
	return probe.Process{PID: pid, Used: new(mib * proto.MiB)}
}

func TestUnlistedNeighbours(t *testing.T) {
	const refusal = "CUDA out of memory. Tried to allocate 2.00 GiB. GPU 0 has a total capacity of 31.36 GiB of which 1.00 GiB is free. " +
		"Including non-PyTorch memory, this process has 20.30 GiB memory in use. Of the allocated memory 19.50 GiB is allocated by PyTorch, " +
		"and 200.00 MiB is reserved by PyTorch but unallocated."
	for name, c := range map[string]struct {
		samples    []probe.Sample // before the run, then after it
		neighbours int
		movedMiB   proto.Bytes
		outcome    proto.Outcome
	}{
		"only the driver":      {[]probe.Sample{sampleOf(4), sampleOf(30)}, 0, 0, proto.OutcomeOOMDevice},
		"memory is freed late": {[]probe.Sample{sampleOf(4), sampleOf(20000), sampleOf(9000), sampleOf(4)}, 0, 0, proto.OutcomeOOMDevice},
		"a steady neighbour":   {[]probe.Sample{sampleOf(10240)}, 1, 0, proto.OutcomeCrowded},
		"one that comes":       {[]probe.Sample{sampleOf(4), sampleOf(1004)}, 1, 1000, proto.OutcomeCrowded},
		"one that goes":        {[]probe.Sample{sampleOf(1004), sampleOf(4)}, 1, 1000, proto.OutcomeCrowded},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			e := proto.Evidence{Exception: "OutOfMemoryError", Message: refusal}
			newSampler(&scriptedCard{samples: c.samples}, 0, Timing{}.withDefaults()).countUnlisted(t.Context(), &e)
			got, why := outcome.Classify(outcome.Run{Evidence: e})
			if e.Neighbours != c.neighbours || e.NeighbourMoved != c.movedMiB*proto.MiB || got != c.outcome {
				t.Errorf("%d neighbours moved by %v: %s, %s", e.Neighbours, e.NeighbourMoved, got, why)
			}
		})
	}
}

// TestOthersDuringARun has this process play a run of 5,000 MiB, 600 of them outside its allocator.
func TestOthersDuringARun(t *testing.T) {
	const foreign, stranger = 1 << 24, 1<<24 + 1
	us := os.Getpid()
	type look struct {
		sample    probe.Sample
		reportMiB proto.Bytes // beyond the driver's part; 0 for no new report
		want      string      // jobs, MiB of the desktop, MiB unlisted
	}
	desktop := holding(stranger, 300)
	desktop.Graphics = true
	for name, c := range map[string]struct {
		quota proto.QuotaKind
		looks []look
	}{
		"on a host": {proto.QuotaAllocator, []look{{sampleOf(5000, holding(us, 5000)), 600, "0 0 0"},
			{sampleOf(5300, holding(us, 5000), desktop), 0, "0 300 0"}, {sampleOf(5100, holding(us, 5000), holding(stranger, 100)), 0, "1 0 0"}}},
		"in a container": {proto.QuotaAllocator, []look{{sampleOf(400), 0, "0 0 0"}, {sampleOf(5000, holding(us, 5000)), 600, "0 0 0"},
			{sampleOf(5200, holding(us, 5000)), 0, "0 0 200"}, {sampleOf(5000), 0, "0 0 0"}}},
		"no list": {proto.QuotaAllocator, []look{{sampleOf(600), 0, "0 0 0"}, {sampleOf(5000), 600, "0 0 0"},
			{sampleOf(5070), 670, "0 0 0"}, {sampleOf(5592), 1192, "0 0 400"}}},
		"other ids": {proto.QuotaAllocator, []look{{sampleOf(5000, holding(foreign, 5000)), 600, "0 0 0"},
			{sampleOf(5592, holding(foreign, 5000), holding(stranger, 592)), 1192, "0 0 400"}}},
		"a job before the first report": {proto.QuotaAllocator, []look{{sampleOf(9000), 3240, "0 0 1000"}}},
		"a ballast":                     {proto.QuotaDevice, []look{{sampleOf(25400, holding(us, 25000)), 0, "0 0 0"}, {sampleOf(30000), 25600, "0 0 0"}}},
		"a client of MPS":               {proto.QuotaProcess, []look{{sampleOf(5030, holding(us, 30)), 630, "0 0 0"}}},
	} {
		t.Run(name, func(t *testing.T) {
			card := &scriptedCard{samples: []probe.Sample{sampleOf(0)}}
			p := &Prober{shared: &sharedCard{meter: withTimeout(card, time.Minute), report: filepath.Join(t.TempDir(), "report")}}
			if _, err := p.Others(); err != nil {
				t.Fatal(err)
			}
			end := p.shared.beginRun(us, c.quota)
			for i, l := range c.looks {
				card.samples[0] = l.sample
				if l.reportMiB > 0 {
					if err := os.WriteFile(p.shared.report, fmt.Append(nil, int64((500+l.reportMiB)*proto.MiB)), 0o600); err != nil {
						t.Fatal(err)
					}
				}
				o, err := p.Others()
				if got := fmt.Sprint(len(o.Jobs), int64(o.Desktop/proto.MiB), int64(o.Unlisted/proto.MiB)); err != nil || got != l.want || !o.DuringRun {
					t.Errorf("look %d: %s, %v; want %s", i, got, err, l.want)
				}
			}
			end()
			card.samples[0] = sampleOf(700)
			if o, err := p.Others(); err != nil || o.DuringRun || o.Unlisted != 700*proto.MiB || o.Utilization != 77 {
				t.Errorf("after the run: %+v, %v", o, err)
			}
		})
	}
}

func TestSharedCardKeepsNoMPSServerBetweenRuns(t *testing.T) {
	dir := t.TempDir()
	control := "#!/bin/sh\necho ${1:-$(cat)} >>" + dir + "/calls\n"
	if err := os.WriteFile(filepath.Join(dir, "nvidia-cuda-mps-control"), []byte(control), 0o700); err != nil {
		t.Fatal(err)
	}
	p := newTestProber(t, "", func(cfg *Config) {
		cfg.Meter, cfg.Shared, cfg.WorkDir = emptyCard{}, true, dir
		cfg.Extra = []string{"PYTHONPATH=" + torchtest.StandIn(t), "PATH=" + dir + ":" + os.Getenv("PATH")}
		cfg.Commands = map[string]Command{"idle": {proto.Command{"true"}, dir}}
		var err error
		if cfg.Command, err = PythonCommand("python3", dir); err != nil {
			t.Fatal(err)
		}
	})
	task := taskOf("idle")
	task.Cell.Workload.Params, task.Cell.QuotaKind = map[string]string{proto.ParamCommand: "true"}, proto.QuotaProcess
	for runs := 1; runs <= 2; runs++ {
		_, err := p.Run(t.Context(), task)
		if calls, _ := os.ReadFile(filepath.Join(dir, "calls")); err != nil || string(calls) != strings.Repeat("-d\nquit\n", runs) {
			t.Errorf("after %d runs, MPS was told %q: %v", runs, calls, err)
		}
	}
}

func TestBaselineSaysWhoHoldsTheCard(t *testing.T) {
	for want, sample := range map[string]probe.Sample{
		"process 16777216 holds 700": sampleOf(700, holding(1<<24, 700)),
		"does not list hold 700":     sampleOf(700),
	} {
		p := &Prober{cfg: Config{Meter: &scriptedCard{samples: []probe.Sample{sample}}}}
		if _, err := p.Baseline(t.Context()); !errors.Is(err, probe.ErrCardInUse) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}
