package family

import (
	"bytes"
	"compress/flate"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"math/big"
	"slices"
	"strings"

	"github.com/oomfleet/oomfleet/internal/memory/allocator/internal/caching"
)

// The versions of the JSON form; another is refused. Only a family with private pools
// has the second, only one with variants the third, only one with epochs the fourth, only one
// with jumps the fifth, and only one with leaps the sixth, so that a build which would overlook them refuses it.
const (
	familyVersion   = 1
	pooledVersion   = 2
	variantsVersion = 3
	epochsVersion   = 4
	jumpsVersion    = 5
	leapsVersion    = 6
)

// Bounds on what a file may make this process hold: deflated, a few kilobytes can
// be any number of steps. A recording of the most events that a trace may have
// stays below both.
const (
	maxSteps    = 1 << 24 // of one program, loops unrolled
	maxStepFile = 1 << 25 // bytes of unpacked steps, of all pieces
)

type familyDoc struct {
	Version int        `json:"version"`
	Pieces  []pieceDoc `json:"pieces"`
	Ties    TieRules   `json:"tie_rules,omitempty"`
	Epochs  *epochsDoc `json:"epochs,omitempty"`
	Jumps   *sidesDoc  `json:"jumps,omitempty"`
	// Foresight is unknown to releases up to 0.13.0, which keep their allowances.
	Foresight Foresight `json:"foresight,omitzero"`
	Leaps     Leaps     `json:"leaps,omitzero"`
}

// pieceDoc is one piece. Steps are packed: for each one a varint of kind and
// argument, behind an allocation the index of its size; deflated.
type pieceDoc struct {
	rangeDoc
	Tested   []Tested `json:"tested"` // of full and of partial chunks
	Recorded [][2]int `json:"recorded"`
	lanesDoc
	Base  int       `json:"base"` // index into Recorded
	Loops [][2]int  `json:"loops"`
	Sizes []sizeDoc `json:"sizes"`
	Steps []byte    `json:"steps"`
	// Segments are addresses and sizes of those of the largest recording.
	Segments [][2]uint64 `json:"segments,omitempty"`
	variantDoc
}

// variantDoc is empty for a piece that is not a variant.
type variantDoc struct {
	Own      []int `json:"reproduces,omitempty"` // indexes into Recorded
	Scalable int64 `json:"scalable_bytes,omitempty"`
}

// rangeDoc is the part of a Domain that says what a piece covers, and how well.
type rangeDoc struct {
	Chunk     int    `json:"chunk_size"`
	SeqLen    [2]int `json:"seq_len"`
	Batch     [2]int `json:"batch"`
	Partial   bool   `json:"partial_chunks"`
	Estimated bool   `json:"estimated,omitempty"`
}

// sizeDoc is one polynomial: exact coefficients by monomial ("1", "L", "BL2").
type sizeDoc struct {
	Terms     map[string]string `json:"terms"`
	PerRow    bool              `json:"per_row,omitempty"`
	Uncertain bool              `json:"uncertain,omitempty"`
	padding
	// Recorded has the length, batch size and bytes of each sample of an irregular size.
	Recorded [][3]int64 `json:"recorded,omitempty"`
	Strided  *strided   `json:"strided,omitempty"`
	Product  *product   `json:"product,omitempty"`
	Source   sizeSource `json:"source,omitempty"`
	Limit    int64      `json:"limit,omitempty"`
	PerToken int64      `json:"per_token,omitempty"`
}

func (m monomial) String() string {
	s := strings.Repeat("B", m.b)
	switch {
	case m.l > 1:
		s += fmt.Sprint("L", m.l)
	case m.l == 1:
		s += "L"
	case s == "":
		s = "1"
	}
	return s
}

// MarshalJSON writes the family in a form that UnmarshalJSON reads; in one build, the same
// family gives the same bytes.
func (f *Family) MarshalJSON() ([]byte, error) { return json.Marshal(f.document()) }

func (f *Family) document() familyDoc {
	doc := familyDoc{Version: familyVersion, Ties: f.ties, Foresight: f.foresight, Leaps: f.leaps}
	for _, p := range slices.Concat(f.pieces, f.variants) {
		doc.Pieces = append(doc.Pieces, p.document())
		if slices.ContainsFunc(p.streams, lane.Private) {
			doc.Version = pooledVersion
		}
	}
	if len(f.variants) > 0 {
		doc.Version = variantsVersion
	}
	if f.epochs != nil {
		doc.Version = epochsVersion
		doc.Epochs = f.epochs.document()
	}
	if f.sides != nil {
		doc.Version = jumpsVersion
		doc.Jumps = f.sides.document()
	}
	if !f.leaps.IsZero() {
		doc.Version = leapsVersion
	}
	return doc
}

func (p *piece) document() pieceDoc {
	d := &p.domain
	out := pieceDoc{
		rangeDoc: rangeDoc{
			Chunk:     d.Chunk,
			SeqLen:    [2]int{d.SeqLenFrom, d.SeqLenTo},
			Batch:     [2]int{d.BatchFrom, d.BatchTo},
			Partial:   d.Partial,
			Estimated: d.Estimated,
		},
		Tested:   []Tested{d.Tested, d.partialTested},
		lanesDoc: docOfLanes(p.streams),
		Steps:    p.pack(),
	}
	out.Scalable = p.scalable
	for _, c := range p.own {
		out.Own = append(out.Own, slices.Index(d.recorded, c))
	}
	for i, c := range d.recorded {
		out.Recorded = append(out.Recorded, [2]int{c.seqLen, c.batch})
		if c == p.base {
			out.Base = i
		}
	}
	out.Segments = append(out.Segments, p.places.Segments()...)
	for _, s := range p.sites {
		out.Loops = append(out.Loops, [2]int{s.at, s.length})
	}
	for _, size := range p.sizes {
		out.Sizes = append(out.Sizes, size.document())
	}
	return out
}

func (p *polynomial) document() sizeDoc {
	s := sizeDoc{PerRow: p.perRow, Uncertain: p.uncertain, padding: p.padding, Source: p.source, Limit: p.limit}
	s.PerToken = p.perToken
	s.Terms = map[string]string{}
	for _, t := range p.terms {
		s.Terms[t.monomial.String()] = t.coef.RatString()
	}
	if r := p.irregular; r != nil {
		s.Strided = r.strided
		s.Product = r.product
		for i, c := range r.cells {
			s.Recorded = append(s.Recorded, [3]int64{int64(c.seqLen), int64(c.batch), r.sizes[i]})
		}
	}
	return s
}

func (p *piece) pack() []byte {
	var raw []byte
	for k, s := range p.steps {
		raw = binary.AppendUvarint(raw, uint64(s.Arg)<<3|uint64(s.Kind))
		if s.Kind == caching.OpAlloc {
			raw = binary.AppendUvarint(raw, uint64(p.sizeOf[k]))
		}
	}
	var out bytes.Buffer
	w, _ := flate.NewWriter(&out, flate.BestCompression) // only an invalid level fails
	w.Write(raw)                                         //nolint:errcheck // a buffer takes everything
	w.Close()
	return out.Bytes()
}

// UnmarshalJSON reads what MarshalJSON wrote and checks that every piece gives
// a whole program.
func (f *Family) UnmarshalJSON(text []byte) error {
	var doc familyDoc
	if err := json.Unmarshal(text, &doc); err != nil {
		return fmt.Errorf("read memory model: %.300w", err)
	}
	if err := f.read(doc, new(maxStepFile)); err != nil {
		return fmt.Errorf("read memory model: %w", err)
	}
	return nil
}

// read fills a family from its stored form. room is how many bytes of steps it may have.
func (f *Family) read(doc familyDoc, room *int) error {
	if doc.Version < familyVersion || doc.Version > leapsVersion {
		return fmt.Errorf("version %d, this build reads versions %d to %d", doc.Version, familyVersion, leapsVersion)
	}
	if !doc.Leaps.isValid() {
		return errors.New("the size of its workspaces is negative")
	}
	var pieces, variants []*piece
	recordings := 0
	for i, d := range doc.Pieces {
		p, err := d.piece(room)
		if err != nil {
			return fmt.Errorf("piece %d: %w", i, err)
		}
		if recordings += len(p.own); recordings > maxRecordings { // which bounds the work that each prediction takes
			return fmt.Errorf("it has more than %d recordings", maxRecordings)
		}
		if len(p.own) > 0 {
			variants = append(variants, p)
		} else {
			pieces = append(pieces, p)
		}
	}
	epochs, err := doc.Epochs.read(room)
	if err != nil {
		return fmt.Errorf("epochs: %w", err)
	}
	f.sides, err = doc.Jumps.read(room)
	if err != nil {
		return fmt.Errorf("jumps: %w", err)
	}
	f.epochs = epochs
	f.pieces = pieces
	f.variants = variants
	f.ties = doc.Ties
	f.foresight = doc.Foresight
	f.leaps = doc.Leaps
	if doc.Ties&^caching.AllTieRules != 0 { // a rule of a later build
		f.ties = caching.AllTieRules
	}
	return nil
}

// piece reads one; room is how many bytes of steps it and those behind it may have.
func (d *pieceDoc) piece(room *int) (*piece, error) {
	lanes, err := d.lanes()
	if err != nil {
		return nil, err
	}
	p := &piece{streams: lanes, domain: Domain{
		Chunk: d.Chunk, SeqLenFrom: d.SeqLen[0], SeqLenTo: d.SeqLen[1],
		BatchFrom: d.Batch[0], BatchTo: d.Batch[1], Partial: d.Partial, Estimated: d.Estimated,
	}}
	for _, c := range d.Recorded {
		p.domain.recorded = append(p.domain.recorded, cell{c[0], c[1], d.Chunk})
	}
	if d.Base < 0 || d.Base >= len(d.Recorded) || len(d.Tested) != 2 || d.Chunk < 0 {
		return nil, fmt.Errorf("a required field is missing (base, tests or chunk size)")
	}
	p.base, p.domain.Tested, p.domain.partialTested = p.domain.recorded[d.Base], d.Tested[0], d.Tested[1]
	if p.base.seqLen < 1 || p.base.batch < 1 {
		return nil, fmt.Errorf("%v is not a valid size", p.base)
	}
	for _, i := range d.Own {
		if i < 0 || i >= len(d.Recorded) || min(d.Recorded[i][0], d.Recorded[i][1], d.SeqLen[0], d.Batch[0]) < 1 {
			return nil, errors.New("it names a recording that does not exist")
		}
		p.own, p.scalable = append(p.own, p.domain.recorded[i]), d.Scalable
	}
	for _, s := range d.Sizes {
		size, err := s.polynomial()
		if err != nil {
			return nil, err
		}
		if size.perRow && d.Chunk == 0 {
			return nil, fmt.Errorf("a size depends on chunk rows, but the model has no chunks")
		}
		p.sizes = append(p.sizes, size)
	}
	if err := p.unpack(d.Steps, room); err != nil {
		return nil, err
	}
	last := 0
	for _, l := range d.Loops {
		if l[0] < last || l[0] > len(p.steps) || l[1] < 1 || l[1] > l[0] {
			return nil, fmt.Errorf("the loop of %d steps before step %d is invalid", l[1], l[0])
		}
		last = l[0]
		p.sites = append(p.sites, site{l[0], l[1]})
	}
	for i, s := range d.Segments {
		if s[1] == 0 || s[1] > math.MaxInt64 || s[0] > math.MaxInt64 {
			return nil, fmt.Errorf("segment %d is damaged", i)
		}
	}
	p.places, err = caching.NewPlaces(d.Segments)
	if err != nil {
		return nil, err
	}
	p.places.NoteReuse()
	_, err = p.extend(p.base)
	return p, err
}

// canStore reports whether a step is of a kind that recordings have, and releases only a private lane of the piece.
func (p *piece) canStore(s step) bool {
	if s.Kind == caching.OpRelease {
		return int(s.Arg) < len(p.streams) && p.streams[s.Arg].Private()
	}
	return s.Kind < caching.OpRelease
}

func (p *piece) unpack(packed []byte, room *int) error {
	raw, err := io.ReadAll(io.LimitReader(flate.NewReader(bytes.NewReader(packed)), int64(*room)+1))
	if err != nil {
		return fmt.Errorf("unpack steps: %w", err)
	}
	if *room -= len(raw); *room < 0 {
		return fmt.Errorf("the operations take more than the limit of %d bytes", maxStepFile)
	}
	for len(raw) > 0 {
		v, n := binary.Uvarint(raw)
		s := step{Kind: caching.OpKind(v & 7), Arg: int32(v >> 3)}
		if n <= 0 || v>>34 != 0 || !p.canStore(s) {
			return fmt.Errorf("step %d is damaged", len(p.steps))
		}
		raw = raw[n:]
		size := uint64(0)
		if s.Kind == caching.OpAlloc {
			size, n = binary.Uvarint(raw)
			if n <= 0 || size >= uint64(len(p.sizes)) || int(s.Arg) >= len(p.streams) {
				return fmt.Errorf("step %d has no size or stream", len(p.steps))
			}
			raw = raw[n:]
		}
		p.steps, p.sizeOf = append(p.steps, s), append(p.sizeOf, int32(size))
	}
	return nil
}

func (s *sizeDoc) polynomial() (polynomial, error) {
	out := polynomial{perRow: s.PerRow, uncertain: s.Uncertain, padding: s.padding, source: s.Source, limit: s.Limit}
	out.perToken = s.PerToken
	if s.Source >= sizeSources {
		return out, errors.New("a size follows an unknown input size")
	}
	var recorded samples
	for _, r := range s.Recorded {
		recorded.cells, recorded.sizes = append(recorded.cells, cell{int(r[0]), int(r[1]), 0}), append(recorded.sizes, r[2])
	}
	outOfRange := func(r [3]int64) bool { return slices.Min(r[:]) < 1 || r[2] >= caching.AddressEnd }
	badRecorded := len(s.Recorded) > maxRecordings || slices.ContainsFunc(s.Recorded, outOfRange)
	badStrided := s.Strided != nil && !s.Strided.isValid()
	badShape := badStrided || (s.Product != nil && !s.Product.isValid())
	badPadding := max(s.Length, s.Tokens, s.Patch) > maxPadding || !s.Job.IsValid() || s.PerToken < 0
	if badPadding || badRecorded || badShape {
		return out, errors.New("a size has an invalid padding or invalid recorded values")
	}
	if len(s.Recorded) > 0 {
		out.irregular = newIrregular(recorded)
		out.irregular.strided = s.Strided
		out.irregular.product = s.Product
	}
	for _, m := range append(basis(3, true), pairwise()...) {
		text, ok := s.Terms[m.String()]
		if !ok {
			continue
		}
		coef, valid := new(big.Rat), len(text) <= 64 && strings.Trim(text, "-/0123456789") == ""
		if valid {
			_, valid = coef.SetString(text)
		}
		if !valid {
			return out, fmt.Errorf("%.80q is not a valid coefficient", text)
		}
		out.terms = append(out.terms, term{m, coef})
	}
	if len(out.terms) != len(s.Terms) {
		return out, errors.New("a size formula has an unknown term")
	}
	return out, nil
}
