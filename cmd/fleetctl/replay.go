package main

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
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
)

// edgeMargin is how near to the edge a device or process outcome is not told:
// the bytes outside the allocator move by some MiB from run to run.
const edgeMargin = 16 << 20

// recorded is a trace opened for replay under other settings.
type recorded struct {
	program *allocator.Program
	replaySettings
	kind     proto.QuotaKind
	cap      int64
	overhead int64
	total    int64
	ceiling  int64  // quotas above are not mapped; 0 for none
	run      string // what was recorded, for people
	gaps     gaps
	// stop is asked while the recording is replayed; true ends that.
	stop func() bool
}

// endsWith is a stop: whether the command was cancelled.
func endsWith(ctx context.Context) func() bool { return func() bool { return ctx.Err() != nil } }

// openReplay reads a trace file and checks the question against it.
func openReplay(path string, f replayFlags) (*recorded, error) {
	r := &recorded{}
	var err error
	if r.kind, err = proto.ParseQuotaKind(f.capKind); err != nil {
		return nil, wrongInput(err)
	}
	quota, err := positive("--quota", f.cap)
	if err != nil {
		return nil, err
	}
	r.cap = int64(quota)
	if err := new(replaySettings).want(f.env); err != nil { // before the file, which takes longer
		return nil, wrongInput(err)
	}
	if path == "-" {
		return nil, usagef("a trace is not read from stdin, as its file is read from both ends: name the file")
	}
	device, err := deviceOf(f.device)
	if err != nil {
		return nil, err
	}
	rec, err := openTrace(path, device)
	if digest := proto.Digest(path); errors.Is(err, fs.ErrNotExist) && trace.ValidDigest(digest) {
		return nil, usagef("there is no file of this name, but it can be the digest of a stored trace: fetch it with `fleetctl trace get %s -o FILE`, then name the file", digest)
	}
	if err != nil {
		return nil, wrongInput(err)
	}
	if err := usable(path, rec); err != nil {
		return nil, err
	}
	meta := rec.Meta
	if r.recorded, err = meta.AllocatorSettings(); err != nil {
		return nil, wrongInput(fmt.Errorf("%s was recorded under settings that cannot be replayed: %w", path, err))
	}
	r.torch = meta.Stack.Torch
	if err := r.want(f.env); err != nil {
		return nil, wrongInput(err)
	}
	r.gaps = gapsOf(rec)
	events, err := r.gaps.served(rec.Events, r.recorded)
	if err == nil {
		r.program, err = allocator.Compile(events)
	}
	if err != nil {
		return nil, wrongInput(fmt.Errorf("%s: %w", path, err))
	}
	r.total, r.run = int64(meta.DeviceTotal), runText(meta)
	if rec.Devices != nil {
		r.run = "a memory snapshot of PyTorch"
	}
	if r.kind != proto.QuotaAllocator {
		outside, known := meta.OutsideAllocator()
		if !known {
			return nil, usagef("%s does not say what the process held outside the allocator: only --kind allocator can be replayed", path)
		}
		r.overhead = int64(outside)
	}
	return r, nil
}

// runText is what a recording is of, as far as it says.
func runText(m trace.Meta) string {
	text := m.Cell.Workload.Name
	if m.Cell.SeqLen > 0 {
		text = strings.TrimSpace(text + " " + cellPlace(proto.CellReport{SeqLen: m.Cell.SeqLen, Batch: m.Cell.Batch, ChunkSize: m.Cell.ChunkSize}))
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
func (r *recorded) underText() string {
	if r.cap == 0 {
		return "no quota"
	}
	return fmt.Sprintf("%s quota %s", r.kind, mib(proto.Bytes(r.cap)))
}

// question is what is answered: under which kind of quota, of what run, with
// which settings. A boundary without its kind is meaningless.
func (r *recorded) question(what string, env []string) string {
	parts := []string{what}
	if r.run != "" {
		parts = append(parts, r.run)
	}
	if len(env) > 0 {
		parts = append(parts, "with "+strings.Join(env, " "))
	}
	return strings.Join(parts, ", ")
}

// limit is the replay's limit for a quota of the kind that was asked for.
func (r *recorded) limit(quota int64) allocator.Limit {
	if quota == 0 {
		return allocator.Limit{}
	}
	if r.kind == proto.QuotaAllocator {
		return allocator.Limit{Cap: quota}
	}
	return allocator.Limit{Device: max(quota-r.overhead, 1)}
}

func (r *recorded) replay(quota int64) allocator.ReplayResult {
	return r.program.Replay(r.wanted, allocator.ReplayOptions{Limit: r.limit(quota), DeviceTotal: r.total, Stop: r.stop})
}

// checked refuses a recording that the model does not understand.
func (r *recorded) checked() (mismatches int, err error) {
	report, err := r.program.SelfCheckUntil(r.recorded, r.stop)
	if err != nil {
		return 0, err
	}
	if report.Mismatches > 0 && (r.gaps.pools || r.gaps.lostPools || r.gaps.Before > 0) {
		r.gaps.unmodelled = true
		return report.Mismatches, nil
	}
	if report.Mismatches > 0 {
		return report.Mismatches, usagef("the recording fails its self-check (%d mismatches): %s; nothing is predicted from it", report.Mismatches, report.First)
	}
	return 0, nil
}

func (r *recorded) document() (replayDocument, error) {
	mismatches, err := r.checked()
	if err != nil {
		return replayDocument{}, err
	}
	if r.gaps.unmodelled {
		return r.summed(mismatches), nil
	}
	res := r.replay(r.cap)
	if res.Stopped {
		return replayDocument{}, allocator.ErrStopped
	}
	d := replayDocument{Outcome: outcomeOf(res), PeakRes: res.PeakReserved, PeakAlloc: res.PeakAllocated,
		Retries: res.Retries, OOMs: res.OOMs, SelfCheck: mismatches, TriedBytes: res.Tried}
	r.asFarAs(&d)
	d.Notes = r.notes
	if r.kind != proto.QuotaAllocator && r.cap > 0 {
		d.MarginBytes = edgeMargin
		if r.nearEdge(d.Outcome) {
			d.Outcome = "undetermined"
		}
		if r.stop != nil && r.stop() { // what was stopped says nothing of the edge
			return replayDocument{}, allocator.ErrStopped
		}
	}
	return d, nil
}

// nearEdge is whether a quota within the margin has another outcome.
func (r *recorded) nearEdge(outcome string) bool {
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

// boundary maps the outcome over all quotas; it also returns the replay without
// one. checked comes first where there is a recording to check.
func (r *recorded) boundary(ctx context.Context) (boundaryDocument, allocator.ReplayResult, error) {
	o := allocator.SweepOptions{Settings: r.wanted, Recorded: r.recorded, Overhead: r.overhead, DeviceTotal: r.total, Ceiling: r.ceiling,
		Stop: func() bool { return ctx.Err() != nil }}
	if r.kind != proto.QuotaAllocator && r.kind != "" {
		o.Kind = allocator.SweepDevice
	}
	s, err := r.program.Sweep(o)
	if err == nil && s.AboveDevice && o.Ceiling > 0 { // the boundary lies higher than was looked
		o.Ceiling = 0
		s, err = r.program.Sweep(o)
	}
	if err == nil && s.AboveDevice { // and beyond the card
		o.DeviceTotal = 0
		s, err = r.program.Sweep(o)
	}
	if err != nil {
		return boundaryDocument{}, allocator.ReplayResult{}, err
	}
	d := boundaryDocument{Replays: s.Replays, Layout: s.LayoutSensitive, SelfCheck: s.SelfCheckMismatches, Boundary: replay.Boundary(s)}
	return d, s.Uncapped, nil
}

// fetchTrace downloads a trace to a temporary name beside out, checks it
// against its digest and renames it.
func (a *app) fetchTrace(ctx context.Context, digest proto.Digest, out string) (int64, error) {
	if !trace.ValidDigest(digest) {
		return 0, notADigest(digest)
	}
	client, err := a.client()
	if err != nil {
		return 0, err
	}
	content, err := client.Trace(ctx, digest)
	if err != nil {
		return 0, a.explain(err)
	}
	defer content.Close()
	var size int64
	err = replaceFile(out, func(w io.Writer) error {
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
