package trace

import (
	"bufio"
	"compress/gzip"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/trace/snapshot"
)

// Recording is a recorded run, from a file of whatever form.
type Recording struct {
	Events []allocator.Event
	Meta   Meta
	// Missing is what of the run is not in it.
	Missing Missing
	// Device is which of Devices this is; both are of snapshots only.
	Device  int
	Devices []DeviceUse
	// Segments are what the allocator held when a snapshot was written, private
	// pools included.
	Segments []snapshot.Segment

	sites   []*snapshot.Site // of the events behind Missing.Before
	earlier []*snapshot.Site // of those before
}

// DeviceUse is what a snapshot has of one device.
type DeviceUse struct {
	Index    int
	Events   int
	Reserved proto.Bytes // at the end
	Held     proto.Bytes // of that, by tensors
	Refused  bool        // whether it ran out of memory
}

// MostUsed asks Open for the device that holds most.
const MostUsed = -1

// Open reads a recording from a trace file or from a memory snapshot of PyTorch,
// gzip or not, whichever its content shows it to be. Of a snapshot it takes one
// device. Where a snapshot's history began in the middle of the run, events are put
// in front that lead to what was held then. Errors name the file; those that blame
// its content wrap ErrFormat.
func Open(path string, device int) (r *Recording, err error) {
	err = withFile(path, func(f io.ReaderAt, size int64) error {
		r, err = open(f, size, device)
		return err
	})
	return r, err
}

// open tells the form by the first bytes.
func open(f io.ReaderAt, size int64, device int) (*Recording, error) {
	var head [4]byte
	f.ReadAt(head[:], 0) // what is missing is no form at all
	whole := io.NewSectionReader(f, 0, size)
	switch {
	case size == 0:
		return nil, fmt.Errorf("%w: the file is empty", ErrFormat)
	case head[0] == 0x80:
		return ofSnapshot(whole, io.NewSectionReader(f, 0, size), device)
	case head[0] == 0x1f && head[1] == 0x8b:
		unpacked, err := gzip.NewReader(whole)
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrFormat, err)
		}
		in := bufio.NewReader(unpacked)
		if first, err := in.Peek(1); err != nil || first[0] != 0x80 {
			return nil, fmt.Errorf("%w: only PyTorch snapshots can be read from gzip: unpack it first", ErrFormat)
		}
		copied, err := gzip.NewReader(io.NewSectionReader(f, 0, size))
		if err != nil {
			return nil, fmt.Errorf("%w: %w", ErrFormat, err)
		}
		most := looseGzip + mostGzip*size
		return ofSnapshot(&bounded{in, most}, &bounded{copied, most}, device)
	case isHTML(head[:]):
		return openHTML(whole, device)
	case string(head[:]) == "PK\x03\x04":
		return nil, fmt.Errorf("%w: this is a zip archive, probably from torch.save: write the snapshot with torch.cuda.memory._dump_snapshot(\"run.pickle\")", ErrFormat)
	case string(head[:]) != "PAR1":
		return nil, fmt.Errorf("%w: not a parquet file or a PyTorch memory snapshot; `fleetctl measure` records one, and `fleetctl doctor` reads logs", ErrFormat)
	}
	events, meta, err := Decode(f, size)
	if err != nil {
		return nil, err
	}
	missing, err := missingOf(meta, len(events))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	missing.Start = missing.Start || meta.Truncated || beganLate(events)
	sites, err := decodeSites(f, size)
	if err != nil {
		return nil, err
	}
	r := &Recording{Events: events, Meta: meta, Missing: missing}
	r.SetSites(sites)
	return r, nil
}

// Encode writes the recording as a trace file, from which Open reads the same, but
// for devices and segments.
func (r *Recording) Encode(w io.Writer) error {
	meta := r.Meta
	if r.Missing != (Missing{}) {
		text, _ := json.Marshal(r.Missing) // numbers and booleans always marshal
		meta.Extra = map[string]string{}
		maps.Copy(meta.Extra, r.Meta.Extra)
		meta.Extra[keyMissing] = string(text)
	}
	return encode(w, r, meta)
}

// A snapshot packs to a tenth of its length. What unpacks to far more than that is
// made to keep us busy.
const (
	mostGzip  = 100
	looseGzip = 16 << 20
)

// bounded reads no more than so many bytes.
type bounded struct {
	io.Reader
	left int64
}

// Read fails where more comes than was to be expected.
func (b *bounded) Read(p []byte) (int, error) {
	n, err := b.Reader.Read(p)
	if b.left -= int64(n); b.left < 0 {
		return 0, errors.New("it expands to over 100 times its size: unpack it first")
	}
	return n, err
}

// ofSnapshot takes one device's recording out of a memory snapshot.
func ofSnapshot(in, copied io.Reader, device int) (*Recording, error) {
	s, err := snapshot.ReadWithCopy(in, copied)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	r := &Recording{Device: device}
	var d *snapshot.Device
	for i := range s.Devices {
		this := &s.Devices[i]
		failed := slices.ContainsFunc(this.Events, func(e allocator.Event) bool { return refused(&e) })
		events := len(this.Events)
		if !slices.ContainsFunc(this.Events, func(e allocator.Event) bool { return e.Action != allocator.Snapshot }) {
			events = 0 // taking a snapshot leaves an event on every visible device
		}
		r.Devices = append(r.Devices, DeviceUse{this.Index, events, proto.Bytes(this.Reserved()), proto.Bytes(this.Held()), failed})
		switch {
		case device != MostUsed && this.Index == device:
			d = this
		case device == MostUsed && len(this.Events) > 0 && (d == nil || this.Reserved() > d.Reserved()):
			d = this
		}
	}
	if d == nil || len(d.Events) == 0 {
		return nil, fmt.Errorf("%w: the snapshot has no history of device %d", ErrFormat, device)
	}
	r.Device, r.Events, r.Segments, r.sites = d.Index, d.Events, d.Segments, d.Sites
	r.Meta.Settings = map[string]string{}
	maps.Copy(r.Meta.Settings, s.Settings)
	r.Meta.Settings[allocator.EnvConf] = s.Conf()
	missing := &r.Missing
	missing.Convolutions = s.Convolutions
	start, err := d.Start()
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrFormat, err)
	}
	if len(start) == 0 {
		return r, nil
	}
	for i := range start {
		missing.HeldBefore += proto.Bytes(start[i].Size)
	}
	if n := len(d.Events); n%1000 == 0 || n >= 64 && n&(n-1) == 0 { // people choose such numbers, runs do not
		missing.Kept = n
	}
	way := snapshot.Whole(start)
	missing.Before, r.earlier = len(way), sitesOfBlocks(way, start)
	r.Events = append(way, d.Events...)
	return r, nil
}

// Snapshot is the recording as PyTorch writes it. What was put in
// front of a history that began late is left out again.
func (r *Recording) Snapshot() (*snapshot.Snapshot, error) {
	d := snapshot.Device{Index: max(r.Device, 0), Events: r.Events[r.Missing.Before:], Segments: r.Segments, Sites: r.sites}
	if d.Segments == nil {
		var err error
		if d.Segments, err = snapshot.End(r.Events); err != nil {
			return nil, fmt.Errorf("make a snapshot: %w", err)
		}
	}
	return &snapshot.Snapshot{Devices: []snapshot.Device{d}, Settings: r.Meta.Settings}, nil
}
