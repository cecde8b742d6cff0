package trace

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/allocator"
	"github.com/oomfleet/oomfleet/internal/cli"
	"github.com/oomfleet/oomfleet/internal/exitcode"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// RecordAll is the line that records a whole run.
const RecordAll = "torch.cuda.memory._record_memory_history()"

// recordAdvice says where that line goes.
const recordAdvice = "to have the whole run in the file, put " + RecordAll + " right after `import torch`"

// gaps are what a recording lacks, and what can be said all the same.
type gaps struct {
	trace.Missing
	use     trace.Use
	refused *refusal // the out-of-memory at which the recording ends
	// unmodelled is whether the allocator did what the model does not know.
	unmodelled bool
	// pools is whether the run has private pools, lostPools whether it may have had some
	// that the file does not name: segments of a side stream were given back.
	pools, lostPools bool
	devices          string // which others the file has, for people
}

// refusal is an out-of-memory as it was recorded.
type refusal struct {
	// Asked is what the driver was asked for, Reserved what the allocator held then,
	// Free what the card still had.
	Asked    proto.Bytes `json:"asked_bytes"`
	Reserved proto.Bytes `json:"reserved_bytes"`
	Free     proto.Bytes `json:"device_free_bytes"`
	// The limit that refused it lay between these two, for it is not in the recording;
	// full says that it was the card's end.
	From proto.Bytes `json:"limit_from_bytes"`
	To   proto.Bytes `json:"limit_to_bytes"`
	full bool
	// wentOn is whether the program caught it and asked for more.
	wentOn bool
}

// usable refuses a recording of which nothing can be said.
func usable(path string, rec *trace.Recording) error {
	switch {
	case len(rec.Events) == 0:
		return exitcode.Usagef("%s holds no events: nothing was recorded, or the recording was switched off before anything ran; %s", path, recordAdvice)
	case rec.Meta.Truncated:
		return exitcode.Usagef("%s: the start of the recording was lost, it cannot be replayed", path)
	case rec.Missing.Start:
		return exitcode.Usagef("%s: the recording began after the model was loaded, or lost its start: it uses memory that it never shows to be allocated. "+
			"Give the memory snapshot that it was made from, which says what was held, or record from the start: %s", path, recordAdvice)
	}
	return nil
}

// OpenTrace reads a recording, and says how to make one where the file has none.
func OpenTrace(path string, device int) (*trace.Recording, error) {
	rec, err := trace.Open(path, device)
	if errors.Is(err, snapshot.ErrNoHistory) {
		return nil, fmt.Errorf("%w; %s", err, recordAdvice)
	}
	return rec, err
}

// why says what an out-of-memory leaves unknown.
func (r *refusal) why() string {
	if r.wentOn {
		return "a request was refused on the way, and the run went on without it: what it would have done with more memory is not known"
	}
	return "the recording ends in an out-of-memory: what the run would have asked for after it is not known"
}

// gapsOf compares a recording with a whole one.
func gapsOf(rec *trace.Recording) gaps {
	g := gaps{Missing: rec.Missing, use: trace.UseOf(rec.Events, rec.Missing)}
	for _, e := range rec.Events {
		g.pools = g.pools || e.Pool != 0
		g.lostPools = g.lostPools || e.Stream != 0 && e.Pool == 0 && (e.Action == allocator.SegmentFree || e.Action == allocator.SegmentUnmap)
	}
	var others []string
	for _, d := range rec.Devices {
		if d.Index != rec.Device && (d.Events > 0 || d.Reserved > 0) {
			others = append(others, fmt.Sprintf("--device %d (%s held)", d.Index, cli.MiB(d.Reserved)))
		}
	}
	if len(others) > 0 {
		g.devices = fmt.Sprintf("this is device %d; the file also has %s", rec.Device, strings.Join(others, ", "))
	}
	return g
}

// served puts the refused request of a recording back, as if there had been room.
// The others stay as they are.
func (g *gaps) served(events []allocator.Event, recorded allocator.Settings) ([]allocator.Event, error) {
	var held, most int64
	at := 0
	for ; at < len(events) && events[at].Action != allocator.OOM; at++ {
		switch e := events[at]; e.Action {
		case allocator.SegmentAlloc, allocator.SegmentMap:
			held += e.Size
			most = max(most, held)
		case allocator.SegmentFree, allocator.SegmentUnmap:
			held -= e.Size
		}
	}
	if at == len(events) {
		return events, nil
	}
	out, err := allocator.Served(events, recorded)
	if err != nil {
		return nil, err
	}
	r := &refusal{Reserved: proto.Bytes(held), Free: proto.Bytes(events[at].Addr)}
	r.wentOn = slices.ContainsFunc(events[at:], func(e allocator.Event) bool { return e.Action == allocator.Alloc })
	const step = 2 << 20
	r.Asked = proto.Bytes((events[at].Size + step - 1) / step * step)
	for _, e := range out[min(at, len(out)):] {
		if e.Action == allocator.SegmentAlloc {
			r.Asked = proto.Bytes(e.Size)
		}
	}
	r.From, r.To = proto.Bytes(most), max(proto.Bytes(most), r.Reserved+r.Asked-step)
	if r.full = r.Free < r.Asked; r.full {
		r.From = r.Reserved + r.Free
		r.To = r.From
	}
	g.refused, g.use = r, trace.UseOf(out, g.Missing)
	return out, nil
}

// limit is the highest that can have refused it.
func (r *refusal) limit() allocator.Limit {
	if r.full {
		return allocator.Limit{Device: int64(r.To)}
	}
	return allocator.Limit{Cap: int64(r.To)}
}

// Text says what was refused, and by what.
func (r *refusal) Text() string {
	by := "a quota of the process refused it, not the card"
	if r.full {
		by = "the card had no more"
	}
	return fmt.Sprintf("%s, with %s held by PyTorch and %s free on the card: %s", cli.MiB(r.Asked), cli.MiB(r.Reserved), cli.MiB(r.Free), by)
}

// began says what was there when the history began.
func (g *gaps) began() string {
	if g.Kept > 0 {
		return fmt.Sprintf("the file keeps only the last %d events of the run, and before them PyTorch held %s already", g.Kept, cli.MiB(g.HeldBefore))
	}
	return fmt.Sprintf("the history was switched on when PyTorch held %s already (a loaded model, for example)", cli.MiB(g.HeldBefore))
}

// record is what to do for a file that says more.
func (g *gaps) record() string {
	switch {
	case g.refused != nil:
		return "to know the whole need, record a run that ends: without the quota, on a larger card or with a smaller batch, with " + RecordAll + " right after `import torch`"
	case g.Kept > 0:
		return recordAdvice + ", without max_entries"
	}
	return recordAdvice
}

// summed is the answer to one quota where the recording cannot be replayed.
func (r *Recorded) summed(mismatches int) ReplayDocument {
	g := &r.gaps
	d := ReplayDocument{Outcome: "undetermined", PeakRes: int64(g.use.Reserved), PeakAlloc: int64(g.use.Held), SelfCheck: mismatches}
	quota := proto.Bytes(r.cap - r.Overhead)
	switch {
	case r.cap > 0 && quota < g.use.Held:
		d.Outcome, d.Note = "oom", fmt.Sprintf("tensors alone held %s at once", cli.MiB(g.use.Held))
	case g.refused == nil && r.wanted == r.recorded && (r.cap == 0 || quota >= g.use.Reserved):
		d.Outcome, d.Note = "ok", fmt.Sprintf("the allocator never asked for more than %s", cli.MiB(g.use.Reserved))
	default:
		d.Note = r.outline(nil).Reason
	}
	return d
}

// asFarAs takes back of an outcome what the recording does not show.
func (r *Recorded) asFarAs(d *ReplayDocument) {
	g := &r.gaps
	if g.Before > 0 {
		if g.HeldBefore > g.use.Held { // places that were free count as held on the way there
			d.PeakAlloc = int64(g.use.Held)
		}
		if quota := proto.Bytes(r.cap - r.Overhead); r.cap > 0 && quota < g.HeldBefore && quota >= g.use.Held {
			d.Outcome, d.Note = "undetermined", g.began()+", which is more than the quota: how the run would have come there is not known; "+g.record()
			return
		}
	}
	if g.refused != nil && d.Outcome == "ok" {
		d.Outcome = "undetermined"
		d.Note = fmt.Sprintf("it passes where the recorded run was refused %s, and what that would have asked for next is not in the recording; %s", cli.MiB(g.refused.Asked), g.record())
	}
}
