package trace

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/coordinator/replay"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// edgeMargin is how near to the edge a device or process outcome is not told:
// the bytes outside the allocator move by some MiB from run to run.
const edgeMargin = 16 << 20

// Recorded is a trace opened for replay under other settings.
type Recorded struct {
	Program *allocator.Program
	replaySettings
	Kind     proto.QuotaKind
	cap      int64
	Overhead int64
	Total    int64
	ceiling  int64  // quotas above are not mapped; 0 for none
	Run      string // what was recorded, for people
	gaps     gaps
	// stop is asked while the recording is replayed; true ends that.
	stop func() bool
}

// endsWith is a stop: whether the command was cancelled.
func endsWith(ctx context.Context) func() bool { return func() bool { return ctx.Err() != nil } }

// openReplay reads a trace file and checks the question against it.
func openReplay(path string, f ReplayFlags) (*Recorded, error) {
	r := &Recorded{}
	var err error
	if r.Kind, err = proto.ParseQuotaKind(f.CapKind); err != nil {
		return nil, exitcode.WrongInput(err)
	}
	quota, err := cli.ParseAmountFlag("--quota", f.cap)
	if err != nil {
		return nil, err
	}
	r.cap = int64(quota)
	if err := new(replaySettings).Want(f.Env); err != nil { // before the file, which takes longer
		return nil, exitcode.WrongInput(err)
	}
	if path == "-" {
		return nil, exitcode.Usagef("a trace is not read from stdin, as its file is read from both ends: name the file")
	}
	device, err := deviceOf(f.device)
	if err != nil {
		return nil, err
	}
	rec, err := OpenTrace(path, device)
	if digest := proto.Digest(path); errors.Is(err, fs.ErrNotExist) && trace.ValidDigest(digest) {
		return nil, exitcode.Usagef("there is no file of this name, but it can be the digest of a stored trace: fetch it with `fleetctl trace get %s -o FILE`, then name the file", digest)
	}
	if err != nil {
		return nil, exitcode.WrongInput(err)
	}
	if err := usable(path, rec); err != nil {
		return nil, err
	}
	meta := rec.Meta
	if r.recorded, err = meta.AllocatorSettings(); err != nil {
		return nil, exitcode.WrongInput(fmt.Errorf("%s was recorded under settings that cannot be replayed: %w", path, err))
	}
	r.Torch = meta.Stack.Torch
	if err := r.Want(f.Env); err != nil {
		return nil, exitcode.WrongInput(err)
	}
	r.gaps = gapsOf(rec)
	events, err := r.gaps.served(rec.Events, r.recorded)
	if err == nil {
		r.Program, err = allocator.Compile(events)
	}
	if err != nil {
		return nil, exitcode.WrongInput(fmt.Errorf("%s: %w", path, err))
	}
	r.Total, r.Run = int64(meta.DeviceTotal), RunText(meta)
	if rec.Devices != nil {
		r.Run = "a memory snapshot of PyTorch"
	}
	if r.Kind != proto.QuotaAllocator {
		outside, known := meta.OutsideAllocator()
		if !known {
			return nil, exitcode.Usagef("%s does not say what the process held outside the allocator: only --kind allocator can be replayed", path)
		}
		r.Overhead = int64(outside)
	}
	return r, nil
}

// RunText is what a recording is of, as far as it says.
func RunText(m trace.Meta) string {
	text := m.Cell.Workload.Name
	if m.Cell.SeqLen > 0 {
		text = strings.TrimSpace(text + " " + cli.CellPlace(proto.CellReport{SeqLen: m.Cell.SeqLen, Batch: m.Cell.Batch, ChunkSize: m.Cell.ChunkSize}))
	}
	if m.Stack.GPU != "" {
		text += " on " + m.Stack.GPU
	}
	if m.Stack.Driver != "" {
		text += ", driver " + m.Stack.Driver
	}
	return text
}

// underText is the quota of one replay.
func (r *Recorded) underText() string {
	if r.cap == 0 {
		return "no quota"
	}
	return fmt.Sprintf("%s quota %s", r.Kind, cli.MiB(proto.Bytes(r.cap)))
}

// Question is what is answered: under which kind of quota, of what run, with
// which settings. A boundary without its kind is meaningless.
func (r *Recorded) Question(what string, env []string) string {
	parts := []string{what}
	if r.Run != "" {
		parts = append(parts, r.Run)
	}
	if len(env) > 0 {
		parts = append(parts, "with "+strings.Join(env, " "))
	}
	return strings.Join(parts, ", ")
}

// limit is the replay's limit for a quota of the kind that was asked for.
func (r *Recorded) limit(quota int64) allocator.Limit {
	if quota == 0 {
		return allocator.Limit{}
	}
	if r.Kind == proto.QuotaAllocator {
		return allocator.Limit{Cap: quota}
	}
	return allocator.Limit{Device: max(quota-r.Overhead, 1)}
}

func (r *Recorded) replay(quota int64) allocator.ReplayResult {
	return r.Program.Replay(r.wanted, allocator.ReplayOptions{Limit: r.limit(quota), DeviceTotal: r.Total, Stop: r.stop})
}

// checked refuses a recording that the model does not understand.
func (r *Recorded) checked() (mismatches int, err error) {
	report, err := r.Program.SelfCheckUntil(r.recorded, r.stop)
	if err != nil {
		return 0, err
	}
	if report.Mismatches > 0 && (r.gaps.pools || r.gaps.lostPools || r.gaps.Before > 0) {
		r.gaps.unmodelled = true
		return report.Mismatches, nil
	}
	if report.Mismatches > 0 {
		return report.Mismatches, exitcode.Usagef("the recording fails its self-check (%d mismatches): %s; nothing is predicted from it", report.Mismatches, report.First)
	}
	return 0, nil
}

func (r *Recorded) document() (ReplayDocument, error) {
	mismatches, err := r.checked()
	if err != nil {
		return ReplayDocument{}, err
	}
	if r.gaps.unmodelled {
		return r.summed(mismatches), nil
	}
	res := r.replay(r.cap)
	if res.Stopped {
		return ReplayDocument{}, allocator.ErrStopped
	}
	d := ReplayDocument{Outcome: outcomeOf(res), PeakRes: res.PeakReserved, PeakAlloc: res.PeakAllocated,
		Retries: res.Retries, OOMs: res.OOMs, SelfCheck: mismatches, TriedBytes: res.Tried}
	r.asFarAs(&d)
	d.Notes = r.Notes
	if r.Kind != proto.QuotaAllocator && r.cap > 0 {
		d.MarginBytes = edgeMargin
		if r.nearEdge(d.Outcome) {
			d.Outcome = "undetermined"
		}
		if r.stop != nil && r.stop() { // what was stopped says nothing of the edge
			return ReplayDocument{}, allocator.ErrStopped
		}
	}
	return d, nil
}

// nearEdge is whether a quota within the margin has another outcome.
func (r *Recorded) nearEdge(outcome string) bool {
	for delta := int64(-edgeMargin); delta <= edgeMargin; delta += 2 << 20 {
		if quota := r.cap + delta; quota > 0 && outcomeOf(r.replay(quota)) != outcome {
			return true
		}
	}
	return false
}

func outcomeOf(r allocator.ReplayResult) string {
	if r.OOM {
		return "oom"
	}
	return "ok"
}

// Boundary maps the outcome over all quotas; it also returns the replay without
// one. checked comes first where there is a recording to check.
func (r *Recorded) Boundary(ctx context.Context) (BoundaryDocument, allocator.ReplayResult, error) {
	o := allocator.SweepOptions{Settings: r.wanted, Recorded: r.recorded, Overhead: r.Overhead, DeviceTotal: r.Total, Ceiling: r.ceiling,
		Stop: func() bool { return ctx.Err() != nil }}
	if r.Kind != proto.QuotaAllocator && r.Kind != "" {
		o.Kind = allocator.SweepDevice
	}
	s, err := r.Program.Sweep(o)
	if err == nil && s.AboveDevice && o.Ceiling > 0 { // the boundary lies higher than was looked
		o.Ceiling = 0
		s, err = r.Program.Sweep(o)
	}
	if err == nil && s.AboveDevice { // and beyond the card
		o.DeviceTotal = 0
		s, err = r.Program.Sweep(o)
	}
	if err != nil {
		return BoundaryDocument{}, allocator.ReplayResult{}, err
	}
	d := BoundaryDocument{Replays: s.Replays, Layout: s.LayoutSensitive, SelfCheck: s.SelfCheckMismatches, Boundary: replay.Boundary(s)}
	return d, s.Uncapped, nil
}

// fetchTrace downloads a trace to a temporary name beside out, checks it
// against its digest and renames it.
func (a *app) fetchTrace(ctx context.Context, digest proto.Digest, out string) (int64, error) {
	if !trace.ValidDigest(digest) {
		return 0, notADigest(digest)
	}
	client, err := a.Client()
	if err != nil {
		return 0, err
	}
	content, err := client.Trace(ctx, digest)
	if err != nil {
		return 0, a.Explain(err)
	}
	defer content.Close()
	var size int64
	err = cli.ReplaceFile(out, func(w io.Writer) error {
		hash := sha256.New()
		if size, err = io.Copy(io.MultiWriter(w, hash), content); err != nil {
			return fmt.Errorf("fetch trace %s: %w", digest, err)
		}
		if got := proto.Digest(hex.EncodeToString(hash.Sum(nil))); got != digest {
			return fmt.Errorf("the content that came back has digest %s, not %s: the store is damaged or the download was cut", got, digest)
		}
		return nil
	})
	if err != nil {
		return 0, err
	}
	return size, nil
}
