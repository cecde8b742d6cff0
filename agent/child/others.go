package child

import (
	"os"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/prometheus/procfs"

	"github.com/oomfleet/oomfleet/agent/probe"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	// maxContext is more than any context with its libraries was seen to take (1.7 GiB).
	maxContext = 2 * proto.GiB
	// lateKernels is what a run may load outside its allocator after its first tensor. ESMFold
	// loads 70 MiB on an H200.
	lateKernels = 192 * proto.MiB
)

// sharedCard tells the memory of other processes from that of the agent's runs. Between runs
// that is easy, because the agent then holds nothing. During a run it depends on NVML:
//
//   - On a host it lists every process, and ours are those below the guard.
//   - In a container it lists ours alone, and the rest of the used memory is somebody else's.
//   - Under gVisor and with some drivers it lists no process, or uses ids that mean nothing here.
//     The run then reports how much of the card is in use outside its allocator, and growth of
//     that is somebody else's.
type sharedCard struct {
	meter *timeoutMeter
	// report is the file that a run writes its report to.
	report string
	run    atomic.Pointer[ownRun] // nil between runs

	// The rest belongs to the caller of Others.
	beforeRun  probe.Others
	usedBefore proto.Bytes
	// idsMatch says that NVML has listed one of our processes under the id that it has here.
	idsMatch bool
}

// ownRun is a run in progress.
type ownRun struct {
	guard int
	quota proto.QuotaKind
	// pids are ours, and stay so while they exit.
	pids map[int]bool
	// firstReport is the run's first report, which includes its context; 0 before that.
	firstReport proto.Bytes
}

// Others says who else uses the card at this moment. It needs Config.Shared. It may be called
// during a run, but not from several goroutines at once.
func (p *Prober) Others() (probe.Others, error) {
	c := p.shared
	run := c.run.Load()
	sample, err := c.meter.Sample()
	if err != nil && sample.Total == 0 { // without a list of processes, the used memory still tells
		return probe.Others{}, err
	}
	if run == nil {
		run = c.run.Load()
	}
	if run != nil {
		return c.duringRun(sample, run), nil
	}
	c.beforeRun, c.usedBefore = othersIn(sample, nil), sample.Used
	others := c.beforeRun
	if others.Unlisted > unlistedNoise || others.Desktop > 0 {
		others.Utilization = c.meter.utilization()
	}
	return others, nil
}

// beginRun notes that processes below guard are about to use the card, until end is called.
func (c *sharedCard) beginRun(guard int, quota proto.QuotaKind) (end func()) {
	os.Remove(c.report) //nolint:errcheck // there is none before the first run
	c.run.Store(&ownRun{guard: guard, quota: quota, pids: map[int]bool{}})
	return func() { c.run.Store(nil) }
}

func (c *sharedCard) duringRun(sample probe.Sample, run *ownRun) probe.Others {
	listed := 0
	for _, p := range sample.Processes {
		if run.pids[p.PID] || isBelow(p.PID, run.guard) {
			run.pids[p.PID], c.idsMatch = true, true
			if p.Held() > 0 {
				listed++
			}
		}
	}
	others := c.beforeRun
	if c.idsMatch {
		others = othersIn(sample, run.pids)
	}
	others.DuringRun = true
	if reported := c.reportedGrowth(run); !run.isFullyListed(listed) {
		others.Unlisted = c.beforeRun.Unlisted + reported
	}
	return others
}

// isFullyListed reports whether so many listed processes account for all that the run holds.
// They do not while one of them starts or exits.
func (r *ownRun) isFullyListed(listed int) bool {
	switch r.quota {
	case proto.QuotaProcess:
		return false // NVML may leave out the clients of MPS
	case proto.QuotaDevice:
		return listed >= max(2, len(r.pids)) // with the ballast
	}
	return listed >= max(1, len(r.pids))
}

// reportedGrowth returns the least that other processes have taken since the run began, by its own report.
func (c *sharedCard) reportedGrowth(run *ownRun) proto.Bytes {
	text, _ := os.ReadFile(c.report) // there is none before the run's first tensor
	outside, err := strconv.ParseInt(string(text), 10, 64)
	if err != nil {
		return 0
	}
	if run.firstReport == 0 {
		run.firstReport = proto.Bytes(outside)
		if run.quota == proto.QuotaAllocator { // the other kinds add a ballast
			run.firstReport = min(run.firstReport, c.usedBefore+maxContext)
		}
	}
	return max(0, proto.Bytes(outside)-run.firstReport-lateKernels)
}

// othersIn sorts the processes of a sample that are not ours.
func othersIn(sample probe.Sample, ours map[int]bool) probe.Others {
	others := probe.Others{Unlisted: sample.Unlisted()}
	for _, p := range sample.Processes {
		if ours[p.PID] {
			continue
		}
		// An MPS server outlives its clients, which are listed themselves or show as unlisted memory.
		if name := programOf(p.PID); p.Graphics || strings.HasPrefix(name, "nvidia-cuda-mps") {
			others.Desktop += p.Held()
		} else {
			others.Jobs = append(others.Jobs, probe.Job{Process: p, Name: name})
		}
	}
	return others
}

// programOf returns the name of a process's program, or "". gVisor lists every process as number 1.
func programOf(pid int) string {
	p, err := procfs.NewProc(pid)
	if err != nil || pid == 1 {
		return ""
	}
	name, _ := p.Comm() // it may have exited
	return name
}
