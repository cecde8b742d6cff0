package foldplan

import (
	"fmt"
	"maps"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/models"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

const (
	timedOn = workloads.GPU
	// partPages is how many pages of expandable segments other batches of a group may leave partly used.
	partPages = 12
	// maxLength is more than any card holds.
	maxLength = 8192
	// leastOutside is less than any answer adds to the tensors for the CUDA context and margins.
	leastOutside = 900 * proto.MiB
)

func allocatorEnv() map[string]string {
	return map[string]string{"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:True"}
}

func openModel(asked map[string]string) (*workloads.Model, error) {
	params := map[string]string{"stem": "float16", "recycles": "3"}
	for _, name := range slices.Sorted(maps.Keys(asked)) {
		if params[name] == "" {
			return nil, fmt.Errorf("a plan takes the parameters stem and recycles, not %.40q", name)
		}
	}
	maps.Copy(params, asked)
	return workloads.Open(workloads.ESMFold, params)
}

// shape is all that the memory of a batch depends on.
type shape struct {
	Settings
	length int
}

// need is the memory of one shape.
type need struct {
	length       int
	tensors      proto.Bytes // peak allocated
	cap          proto.Bytes // the smallest safe cap
	noRetry      proto.Bytes // a cap without allocator retries
	outside      proto.Bytes // what the reserve adds to the cap
	fleetChecked bool
	// cap is boundary plus margins.
	boundary proto.Bytes
	margins  sizing.Margins
	// warnings are those of the fleet's answers.
	warnings warning.List
}

func (n need) reserve() proto.Bytes { return n.cap + n.outside }

// cover raises the need to that of an answer.
func (n *need) cover(r answer.Recommendation) {
	pageRoom := partPages * sizing.Pages.Fixed()
	size := sizing.Sum(sizing.Evidence{Boundary: r.Boundary}, r.Margins).
		RaiseTo(sizing.OtherRuns, r.AllocatorCap, "to reach the cap that the fleet recommends").
		RaiseTo(sizing.Pages, r.Boundary+pageRoom, "")
	if size.Cap > n.cap {
		n.cap = size.Cap
		n.boundary = r.Boundary
		n.margins = size.Margins
	}
	n.warnings = answer.MergeWarnings(n.warnings, r.WarningList().Strict())
	n.outside = max(n.outside, r.Reserve-r.AllocatorCap)
	if r.NoRetry != nil {
		n.noRetry = max(n.noRetry, *r.NoRetry+pageRoom)
	}
}

// sizer answers questions about memory and time, and remembers its answers.
type sizer struct {
	Options
	model   *workloads.Model
	builtin *recommend.Source
	tensors map[shape]proto.Bytes
	needs   map[shape]need // on the plan's card
}

func newSizer(o Options) (*sizer, error) {
	model, err := openModel(o.Params)
	if err != nil {
		return nil, err
	}
	view, err := builtin.Open()
	source := new(recommend.Index).Open(view)
	source.IsBuiltIn = true
	source.Stop = o.Stop
	return &sizer{Options: o, model: model, builtin: source,
		tensors: map[shape]proto.Bytes{}, needs: map[shape]need{}}, err
}

func (s *sizer) tensorBytes(b shape) proto.Bytes {
	if s.tensors[b] == 0 {
		s.tensors[b] = s.model.PeakAllocated(b.length, b.Batch, b.Chunk)
	}
	return s.tensors[b]
}

// findNeed asks what quota recommend would answer for one batch on a card.
func (s *sizer) findNeed(b shape, card cards.Card) (need, error) {
	if n, ok := s.needs[b]; ok && card == s.Card {
		return n, nil
	}
	q := answer.Question{SeqLen: b.length, Batch: b.Batch, Kind: proto.QuotaAllocator, CardMemory: card.Usable, CardName: card.Name,
		Subject: answer.Subject{Workload: workloads.ESMFold, Params: s.model.Params, ChunkSize: b.Chunk, Env: allocatorEnv()}}
	if _, known := cards.Lookup(card.Name); known {
		q.GPU = card.Name
	}
	r, err := s.builtin.Recommend(q, models.Options{})
	if s.Stop != nil && s.Stop() {
		err = allocator.ErrStopped
	}
	if err != nil {
		return need{}, fmt.Errorf("find the memory for length %d at batch %d: %w", b.length, b.Batch, err)
	}
	n := need{length: b.length, tensors: s.tensorBytes(b)}
	if n.cover(r); card != s.Card {
		return n, nil
	}
	answers, err := s.Fleet.ask(q, card)
	for _, r := range answers {
		n.cover(r)
	}
	n.fleetChecked = len(answers) > 0
	s.needs[b] = n
	return n, err
}

// sizeGroup derives a group's amounts from the need of the longest batch with the same
// settings. Where the card has room, the cap also avoids allocator retries, which are slow.
func (s *sizer) sizeGroup(g *Group, longest need) {
	smaller := max(0, longest.tensors-s.tensorBytes(shape{g.Settings, g.SeqLen[1]}))
	room := max(0, longest.noRetry-longest.cap) * proto.Bytes(g.SeqLen[1]*g.SeqLen[1]) / proto.Bytes(longest.length*longest.length)
	limit := min((longest.cap - smaller + room).RoundUp(proto.DefaultStep), (s.Card.Usable - longest.outside).RoundDown(proto.DefaultStep))
	g.Boundary = (longest.boundary - smaller).RoundUp(proto.DefaultStep)
	size := sizing.Sum(sizing.Evidence{Boundary: g.Boundary}, longest.margins).RaiseTo(sizing.Retries, limit, "")
	g.Cap, g.Reserve, g.Margins = size.Cap, size.Cap+longest.outside, size.Margins
}

// listUnfit finds the smallest known card for each of the proteins, which come longest first.
func (s *sizer) listUnfit(proteins []*protein) (unfit []Unfit, err error) {
	unfit = make([]Unfit, len(proteins))
	for i, p := range proteins {
		unfit[i] = Unfit{Name: p.name, SeqLen: p.length, protein: p}
	}
	lengths := slices.Compact(lists.Map(proteins, func(p *protein) int { return p.length }))
	left := len(unfit)
	for _, card := range cards.All() {
		if card.Usable <= s.Card.Usable {
			continue
		}
		lengths = lengths[:sort.Search(len(lengths), func(i int) (fits bool) {
			if err == nil {
				fits, err = s.fitsAlone(lengths[i], card)
			}
			return fits
		})]
		for ; left > 0 && (len(lengths) == 0 || unfit[left-1].SeqLen < lengths[len(lengths)-1]); left-- {
			unfit[left-1].SmallestGPU, unfit[left-1].SmallestGB = card.Name, card.GB
		}
	}
	return unfit, err
}

// fitsAlone reports whether a protein fits a card. It replays
// only where the tensors leave a doubt.
func (s *sizer) fitsAlone(length int, card cards.Card) (bool, error) {
	b := shape{leanest, length}
	if length > maxLength || s.tensorBytes(b)+leastOutside > card.Usable {
		return false, nil
	}
	if s.tensorBytes(b)*106/100+2*leastOutside <= card.Usable {
		return true, nil
	}
	n, err := s.findNeed(b, card)
	return n.reserve() <= card.Usable, err
}
