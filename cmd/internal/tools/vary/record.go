package vary

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/cmd/internal/tools/measure"
	"github.com/oomfleet/oomfleet/internal/base/exitcode"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/memorymodel"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Run is one real run of the job.
type Run struct {
	Value   int             `json:"value"`
	Outcome measure.Outcome `json:"outcome"`
	Seconds float64         `json:"seconds"`
	// Trace and Boundary belong to a recording, Cap and Error to a test run.
	Trace    string      `json:"trace,omitempty"`
	Boundary proto.Bytes `json:"boundary_bytes,omitempty"`
	Cap      proto.Bytes `json:"allocator_cap_bytes,omitempty"`
	Error    string      `json:"error,omitempty"`
}

// Study is a job's recordings and the models built from them.
type Study struct {
	Variable
	// Stem is the path that the names of its files begin with.
	Stem string

	job       measure.Job
	runs      []Run
	passed    []*measure.Measurement // parallel to the first of Values
	processes []process              // the one that needs most first
	gpus      map[string]gpuUse
	card      cards.Card  // that the caps are for; zero is the recorded GPU
	leastCap  proto.Bytes // needed by the processes that do not grow
	// coldShare is the boundary of the last run that compiled, relative to its repeat; 0 if none did.
	coldShare float64
	notes     []string
}

// Record runs the job at each value, smallest first, and builds its memory model.
// It stops at the first value that runs out of memory; Answer predicts those.
func Record(ctx context.Context, job measure.Job, v Variable, o measure.Options) (*Study, error) {
	stem, ok := strings.CutSuffix(cmp.Or(o.Output, strings.TrimSuffix(job.Name(), ".py")+".memory.parquet"), ".parquet")
	if !ok {
		return nil, exitcode.Usagef("--output is %s, and must end in .parquet", o.Output)
	}
	if err := outfile.MemoryModel.Check(stem + ".program"); err != nil {
		return nil, err
	}
	s := &Study{Variable: v, Stem: stem, job: job, gpus: map[string]gpuUse{}}
	for i, value := range v.Values {
		s.reportProgress("recording %s %d (run %d of %d)", v.Noun(), value, i+1, len(v.Values))
		o.Output = fmt.Sprintf("%s.%s%d.parquet", stem, v.Name, value)
		m, err := s.recordWarm(ctx, value, o)
		if m == nil {
			return nil, err
		}
		if m.Outcome.LackedMemory() && len(s.passed) >= 2 && !m.Interrupted {
			s.runs = append(s.runs, Run{Value: value, Outcome: m.Outcome, Seconds: m.Seconds})
			break
		}
		if err := cmp.Or(checkRun(m), err, ctx.Err()); err != nil {
			return nil, &exitcode.Error{Code: max(1, m.Code), Err: fmt.Errorf("%s %d: %w", v.Noun(), value, err)}
		}
		s.passed = append(s.passed, m)
		o.OtherSize = m
		s.runs = append(s.runs, Run{Value: value, Outcome: m.Outcome, Seconds: m.Seconds, Trace: m.Needs[0].Trace, Boundary: m.Needs[0].Result.Least()})
	}
	last := s.passed[len(s.passed)-1]
	s.notes = slices.Clone(last.Notes)
	for _, warning := range last.Needs[0].Result.Warnings {
		s.notes = append(s.notes, fmt.Sprintf("at %s %d: %s", v.Noun(), s.largestRecorded(), warning))
	}
	s.warnOfOutsideGrowth()
	return s, s.modelProcesses(ctx)
}

// recordWarm records one value. A run that fills torch.compile's cache allocates
// differently from every later one, often less, so it is recorded again.
func (s *Study) recordWarm(ctx context.Context, value int, o measure.Options) (*measure.Measurement, error) {
	record := func() (*measure.Measurement, error) {
		if file, ok := s.job.Stdin.(io.Seeker); ok {
			defer file.Seek(0, io.SeekStart) //nolint:errcheck // a pipe or a terminal cannot be rewound
		}
		return measure.Record(ctx, s.jobAt(value), o)
	}
	cold, err := record()
	if err != nil || checkRun(cold) != nil || !cold.Needs[0].Result.ColdCompile {
		return cold, err
	}
	s.reportProgress("recording %s %d again, now that torch.compile has cached its kernels", s.Noun(), value)
	warm, err := record()
	if err == nil {
		s.coldShare = float64(cold.Needs[0].Result.Least()) / float64(warm.Needs[0].Result.Least())
	}
	return warm, err
}

// warnOfOutsideGrowth adds a note if memory that the model does not see grows from run to run.
func (s *Study) warnOfOutsideGrowth() {
	outside := lists.Map(s.passed, func(m *measure.Measurement) proto.Bytes {
		bytes, _ := m.Needs[0].Run.Meta.OutsideAllocator()
		return bytes
	})
	if first, last := outside[0], outside[len(outside)-1]; slices.IsSorted(outside) && first > 0 && last-first > 64*proto.MiB {
		s.notes = append(s.notes, fmt.Sprintf("memory outside PyTorch's allocator grew from %d to %d MiB, and further growth is not predicted: use --certify on the GPU that will run the job",
			first/proto.MiB, last/proto.MiB))
	}
}

// checkRun says why a run cannot be used.
func checkRun(m *measure.Measurement) error {
	switch {
	case m.Interrupted:
		return errors.New("interrupted; to end each run early, add --for 1m")
	case m.Outcome.LackedMemory():
		return errors.New("the job ran out of memory; give --vary at least two smaller values that fit")
	case m.Outcome != measure.Passed:
		return fmt.Errorf("the job failed (%s)", m.Error)
	}
	return nil
}

// Model returns the memory model of the process that needs most.
func (s *Study) Model() *memorymodel.File { return s.processes[0].model }

func (s *Study) largestRecorded() int { return s.Values[len(s.passed)-1] }

func (s *Study) jobAt(value int) measure.Job {
	job := s.job
	job.Command = s.Fill(job.Command, value)
	return job
}

func (s *Study) reportProgress(format string, args ...any) {
	if s.job.Progress != nil {
		s.job.Progress(fmt.Sprintf(format, args...))
	}
}
