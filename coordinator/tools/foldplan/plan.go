// Package foldplan plans an ESMFold job: which proteins are folded together, with
// which settings and on which card. It also produces the folder that runs the plan.
// It runs nothing, and never changes the precision or the number of recycles.
//
// Every group uses expandable segments. With them a batch needs its tensors plus some
// partly used pages, whatever ran before it, so the answer for a group's longest
// protein holds for the whole group in any order, and after a restart. With the default
// allocator a shorter protein can need more than a longer one.
//
// Start reading at New.
package foldplan

import (
	"cmp"
	"fmt"
	"slices"
	"sort"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// MaxCards is the most cards of one plan. Slurm allows no larger array by default.
const MaxCards = 1000

// Options say where and how the proteins are folded.
type Options struct {
	Card  cards.Card
	Cards int
	// Params may set stem and recycles. The defaults are those of esm-fold.
	Params map[string]string
	// Fleet is optional. Where it has measured a larger need on this card, that counts.
	Fleet Fleet
	// Stop, if set, ends the work by returning true.
	Stop func() bool
}

// Plan is the answer. Each protein is in one group, or in Unfit.
type Plan struct {
	// Seconds is the estimated forward time of the busiest card, on the GPU TimedOn.
	Seconds    float64           `json:"seconds"`
	TimedOn    string            `json:"timed_on"`
	GPU        string            `json:"gpu"`
	CardMemory proto.Bytes       `json:"card_memory_bytes"`
	Cards      int               `json:"cards"` // those that have work
	Params     map[string]string `json:"params"`
	// FleetChecked is set if a fleet's measurements were available for some group.
	FleetChecked bool      `json:"fleet_checked"`
	Groups       []Group   `json:"groups"`
	Unfit        []Unfit   `json:"unfit"`
	Skipped      []Skipped `json:"skipped,omitempty"`
	Notes        []string  `json:"notes"`
	// Warnings name the fleet's GPUs on which the amounts may be too low, and say if its results are out of date.
	Warnings []string `json:"warnings,omitempty"`
	input    *Input
}

// Settings are how a batch is folded. Chunk 0 is no chunking.
type Settings struct {
	Batch int `json:"batch"`
	Chunk int `json:"chunk_size"`
}

// Group is the proteins that one card folds with the same settings, longest first.
// Each run of Batch names is one batch.
type Group struct {
	Card int `json:"card"`
	Settings
	SeqLen   proto.Range       `json:"seq_len"`
	Env      map[string]string `json:"env"`
	Reserve  proto.Bytes       `json:"reserve_bytes"`
	Cap      proto.Bytes       `json:"allocator_cap_bytes"`
	Boundary proto.Bytes       `json:"boundary_bytes,omitempty"` // estimated from the longest batch with these settings
	Margins  sizing.Margins    `json:"margins,omitempty"`
	Seconds  float64           `json:"seconds"`
	File     string            `json:"file"`
	Names    []string          `json:"names"`
	proteins []*protein
}

// Unfit is a protein that does not fit the card with any settings.
type Unfit struct {
	Name   string `json:"name"`
	SeqLen int    `json:"seq_len"`
	// SmallestGPU is empty if no known card is large enough.
	SmallestGPU string `json:"smallest_gpu"`
	SmallestGB  int    `json:"smallest_gpu_gb,omitempty"`
	protein     *protein
}

// Validate reports what is wrong with the options, before any file is read.
func (o Options) Validate() error {
	if o.Cards < 1 || o.Cards > MaxCards {
		return fmt.Errorf("the number of cards is %d, and must be between 1 and %d", o.Cards, MaxCards)
	}
	_, err := openModel(o.Params)
	return err
}

// New plans the job. Proteins that do not fit are part of the result, not an error.
func New(in *Input, o Options) (*Plan, error) {
	if err := o.Validate(); err != nil {
		return nil, err
	}
	s, err := newSizer(o)
	if err != nil {
		return nil, err
	}
	sorted := slices.Clone(in.proteins)
	slices.SortFunc(sorted, func(a, b *protein) int { return cmp.Or(b.length-a.length, a.number-b.number) })
	batches, needs, err := s.chooseBatches(sorted)
	if err != nil {
		return nil, err
	}
	p := &Plan{Skipped: in.skipped, TimedOn: timedOn, GPU: o.Card.Name, CardMemory: o.Card.Usable, Cards: min(o.Cards, len(batches)),
		Params: s.model.Params, Groups: []Group{},
		Notes: in.unknown.addNote(append([]string{}, in.notes...)), input: in}
	p.Seconds = assignCards(batches, p.Cards)
	p.addGroups(batches)
	var warnings warning.List
	for i := range p.Groups {
		g := &p.Groups[i]
		s.sizeGroup(g, needs[g.Settings])
		p.FleetChecked = p.FleetChecked || needs[g.Settings].fleetChecked
		warnings = answer.MergeWarnings(warnings, needs[g.Settings].warnings)
	}
	p.Warnings = warnings.Messages()
	if p.Unfit, err = s.listUnfit(sorted[:len(sorted)-p.Planned()]); err != nil {
		return p, err
	}
	if note := o.Card.CompareVariants(func(other cards.Card) string { return p.describeOn(other, s) }); note != "" {
		p.Notes = append(p.Notes, note)
	}
	return p, p.suggestFloat16(o)
}

// describeOn says what is different on a card with another amount of memory; "" if nothing is.
func (p *Plan) describeOn(card cards.Card, s *sizer) string {
	if slices.ContainsFunc(p.Groups, func(g Group) bool { return g.Reserve > card.Usable }) {
		return "this plan does not fit"
	}
	if n := len(p.Unfit); n > 0 && card.Usable > p.CardMemory {
		if fits, _ := s.fitsAlone(p.Unfit[n-1].SeqLen, card); fits { // listUnfit would have met the error
			return "more proteins fit"
		}
	}
	return ""
}

// suggestFloat16 adds a note if more proteins would fit with a 16-bit language model.
func (p *Plan) suggestFloat16(o Options) error {
	if len(p.Unfit) == 0 || p.Params["stem"] != "float32" {
		return nil
	}
	o.Params = map[string]string{"stem": "float16", "recycles": p.Params["recycles"]}
	s, err := newSizer(o)
	tooLarge := sort.Search(len(p.Unfit), func(i int) (fits bool) {
		if err == nil {
			fits, err = s.fitsAlone(p.Unfit[i].SeqLen, o.Card)
		}
		return fits
	})
	if tooLarge < len(p.Unfit) {
		p.Notes = append(p.Notes, fmt.Sprintf("with the language model in float16 (the default), %d of %d fit this card", p.Total()-tooLarge, p.Total()))
	}
	return err
}

// addGroups gathers batches, which come longest first, by card and settings.
func (p *Plan) addGroups(batches []batch) {
	for _, ofCard := range lists.Group(batches, func(b batch) int { return b.card }) {
		for i, alike := range lists.Group(ofCard, func(b batch) Settings { return b.Settings }) {
			g := Group{Card: alike[0].card, Settings: alike[0].Settings, Env: allocatorEnv(), File: fmt.Sprintf("parts/card%d-%02d.fasta", alike[0].card, i+1)}
			for _, b := range alike {
				g.Seconds += b.seconds
				g.proteins = append(g.proteins, b.proteins...)
			}
			g.Names = lists.Map(g.proteins, func(one *protein) string { return one.name })
			g.SeqLen = proto.Range{g.proteins[len(g.proteins)-1].length, g.proteins[0].length}
			p.Groups = append(p.Groups, g)
		}
	}
	slices.SortStableFunc(p.Groups, func(a, b Group) int { return a.Card - b.Card })
}
