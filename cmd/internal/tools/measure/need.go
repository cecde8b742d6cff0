package measure

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/agent/child"
	"github.com/oomfleet/oomfleet/agent/recorder"
	"github.com/oomfleet/oomfleet/cmd/internal/outfile"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/tools/memprofile"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// Process names one process of a job and one GPU that it used.
type Process struct {
	PID     int    `json:"pid"`
	Rank    string `json:"rank,omitempty"`
	Command string `json:"command"`
	Device  int    `json:"device"`
	UUID    string `json:"uuid"`
}

// Breakdown is a cap and its reserve, with the boundary and the margins that make up the cap.
type Breakdown struct {
	answer.Needs
	Boundary proto.Bytes    `json:"boundary_bytes,omitempty"`
	Margins  sizing.Margins `json:"margins,omitempty"`
}

// Need is what one process needs of one GPU.
type Need struct {
	Breakdown
	Process
	// Trace is the file with the recording, Answer what `trace boundary` says of it.
	Trace  string `json:"trace"`
	Answer any    `json:"answer"`
	// Quota explains Needs; nil if no cap is known to be enough.
	Quota *answer.Recommendation `json:"quota,omitempty"`
	// Lines are the three that hold most at the peak, or at the refused request.
	Lines []memprofile.Line `json:"lines,omitempty"`
	// OtherValuesLines are those of a dry run's largest test run, if that needs more than the recorded run.
	OtherValuesLines []memprofile.Line `json:"other_values_lines,omitempty"`

	Profile memprofile.Profile `json:"-"`
	Run     *recording.Run     `json:"-"`
	Result  recording.Result   `json:"-"`

	recorded answer.Recorded
	activity recorder.Activity
}

// file is a recording that is yet to be saved.
type file struct {
	path string
	*trace.Recording
}

// addNeed reads and analyses the recording of one process and GPU.
func (m *Measurement) addNeed(ctx context.Context, of run, r recorder.Report, d recorder.Device) error {
	n := Need{Process: Process{PID: r.PID, Rank: r.Rank, Command: r.Program, Device: d.Index, UUID: d.UUID}, Trace: m.options.Output}
	if countDevices(of.reports) > 1 {
		n.Trace = fmt.Sprintf("%s-%d.parquet", strings.TrimSuffix(n.Trace, ".parquet"), len(m.unsaved)+1)
	}
	rec, unreadable := trace.Open(filepath.Join(of.folder, r.Snapshot), d.Index)
	newerTorch := allocator.IsNewerTorch(r.Torch)
	if unreadable != nil {
		if !newerTorch {
			return unreadable
		}
		rec, n.Trace = &trace.Recording{Meta: trace.Meta{Settings: maps.Collect(maps.All(r.Settings))}}, ""
	}
	if len(r.Settings) == 0 { // old versions of torch do not report their settings
		rec.Meta.Settings[allocator.EnvConf] = r.Env[allocator.EnvConf]
	}
	rec.Missing.Convolutions = r.Convolutions
	meta, name := &rec.Meta, m.job.Name()
	meta.Cell.Workload.Name, meta.Cell.GPU, meta.Cell.Driver = name, d.GPU, r.Driver
	meta.Stack = proto.Stack{GPU: d.GPU, Driver: r.Driver, CUDA: r.CUDA, Torch: r.Torch, Python: r.Python}
	meta.Origin, meta.DeviceTotal = proto.OriginMeasured, proto.Bytes(d.Total)
	meta.PeakAllocated, meta.PeakReserved = proto.Bytes(d.PeakAllocated), proto.Bytes(d.PeakReserved)
	n.recorded = answer.Recorded{Subject: answer.Subject{Workload: name, GPU: d.GPU, Driver: r.Driver, Env: maps.Collect(maps.All(r.Env))}, Torch: r.Torch, CardTotal: meta.DeviceTotal}
	if m.job.touchesSettings(r, of.folder) {
		n.recorded.SettingsUse = proto.SettingsTouched
		n.recorded.Env = m.job.listSettings() // from which it is going to make the same again
	}
	if d.Outside != nil {
		outside := proto.Bytes(*d.Outside)
		meta.ProcessPeak, n.recorded.Outside = meta.PeakReserved+outside, &outside
	}
	hints := recording.Hints{Retries: new(int(d.Retries)), ColdCompile: r.ColdCompile, ReadCardMemory: r.ReadCardMemory,
		HandledOOMs: d.OOMs > 0 && child.Failure(r) == "", Virtual: r.Driver == virtualgpu.Driver}
	hints.Optimizers = r.Optimizers
	hints.Guessed, hints.GuessEffects = of.describeGuesses()
	of.addWorkspaceHints(&hints)
	hints.OtherValuesBoundary = of.tested.boundaries[findProcess(of.reports, r, d)]
	if hints.Virtual {
		meta.Origin = proto.OriginSimulated
	}
	recording.SetHints(meta, hints)
	n.activity, n.Profile = r.Activity, memprofile.Top(rec)
	n.Lines = n.Profile.Largest(3)
	stop := func() bool { return ctx.Err() != nil }
	err := unreadable
	if err == nil {
		m.unsaved = append(m.unsaved, file{n.Trace, rec}) // kept even if it cannot be analysed
		n.Run, err = recording.New(rec, stop)
	}
	if newerTorch && (unreadable != nil || recording.IsUnusable(err)) {
		n.Run = recording.FromPeaks(rec, err)
	} else if err != nil {
		return err
	}
	// The measurement has its Outcome; the file must tell later readers by itself.
	hints.Stopped = m.Stopped()
	hints.Failed = m.Outcome.LackedMemory() || m.Outcome != Passed && !hints.Stopped
	hints.Adapted = hints.Virtual && m.Outcome == CaughtOOM
	hints.RefusedCard = hints.Virtual && m.Outcome == OutOfMemory && !slices.ContainsFunc(of.reports, wasRefused)
	recording.SetHints(meta, hints)
	n.Run.Meta.Extra = meta.Extra
	if n.Result, err = n.Run.Analyze(stop); err != nil {
		return err
	}
	if n.Result.HasLargerTestRun() {
		n.OtherValuesLines = of.tested.profiles[findProcess(of.reports, r, d)].Largest(3)
	}
	n.recorded.Boundary = n.Result.Boundary.Boundary
	if need := n.Result.Evidence.Need(); need != n.recorded.Boundary.Boundary {
		n.recorded.Boundary = proto.Boundary{Boundary: need}
	}
	n.recommend()
	m.Needs = append(m.Needs, n)
	m.addNotes(m.job.listCaveats(r, d)...)
	return nil
}

func wasRefused(r recorder.Report) bool {
	return slices.ContainsFunc(r.Devices, func(d recorder.Device) bool { return d.OOMs > 0 })
}

func countDevices(reports []recorder.Report) (n int) {
	for _, r := range reports {
		n += len(r.Devices)
	}
	return n
}

// Evidence returns what the recording and the test runs show of the process's memory.
func (n *Need) Evidence() sizing.Evidence {
	e, toCover := n.Result.Evidence, n.recorded.Boundary.Boundary
	if n.recorded.Probed || toCover < e.Need() { // test runs know better than the replay
		e = sizing.Evidence{Boundary: toCover, MeasuredOn: e.MeasuredOn}
	}
	e.Outside = n.recorded.Outside
	return e.Cover(sizing.FailedRun, toCover, "a real run ran out of memory under a lower cap")
}

// recommendOn returns the answer for this process alone on a card. Its Boundary is what later
// runs need without a margin, so it includes other orders of the job's steps.
func (n *Need) recommendOn(card cards.Card) answer.Recommendation {
	r, e := answer.ForRecorded(n.recorded), recording.OnCard(n.Evidence(), card).AtNeed()
	size := sizing.Size(e, card)
	r.Needs = answer.Needs{Reserve: size.Reserve, AllocatorCap: size.Cap}
	r.Quota = size.Quota
	r.Boundary = e.Boundary
	r.Margins = size.Margins
	r.Margin = size.Margins.Total()
	r.Origin = n.Run.Meta.Origin
	return r
}

// recommend sets cap and reserve from the boundary to cover, or clears them if that is 0.
func (n *Need) recommend() {
	n.Quota, n.Breakdown, n.Result.Result = nil, Breakdown{}, sizing.Result{}
	if n.recorded.Boundary.Boundary > 0 {
		n.Quota, n.Result.Result = new(n.recommendOn(cards.Card{})), sizing.Size(n.Evidence(), cards.Card{})
		n.Breakdown = Breakdown{n.Quota.Needs, n.Evidence().Boundary, n.Result.Margins}
	}
	n.Answer = new(n.sizeFor(cards.Card{}, 0)).Document()
}

// sizeFor returns the result for a card, of which the job's other processes take some.
func (n *Need) sizeFor(card cards.Card, others proto.Bytes) recording.Result {
	result := n.Result
	if result.Cap > 0 {
		result.Evidence = n.Evidence()
	}
	return n.Run.SizeFor(result, card, others, nil)
}

func (m *Measurement) save() (err error) {
	for _, f := range m.unsaved {
		err = errors.Join(err, outfile.Trace.Write(f.path, f.Encode))
	}
	m.unsaved = nil
	return err
}
