package foldplan

import (
	"fmt"
	"math"
	"slices"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// Total returns the number of proteins in the file.
func (p *Plan) Total() int { return len(p.input.proteins) }

// HasSequences reports whether the file gives every protein's sequence, which the folder needs.
func (p *Plan) HasSequences() bool { return p.input.bareLine == 0 }

// Planned returns the number of proteins that fit.
func (p *Plan) Planned() (n int) {
	for _, g := range p.Groups {
		n += len(g.Names)
	}
	return n
}

// Reserve returns the most GPU memory that the job takes of any card.
func (p *Plan) Reserve() (most proto.Bytes) {
	for _, g := range p.Groups {
		most = max(most, g.Reserve)
	}
	return most
}

// Card returns the card that the plan is for.
func (p *Plan) Card() cards.Card { return cards.Card{Name: p.GPU, Usable: p.CardMemory} }

// DescribeTime says what the estimated time is based on.
func (p *Plan) DescribeTime() string {
	if timed, _ := cards.Lookup(p.TimedOn); timed.Name == p.GPU {
		return "estimated forward time, without loading the model"
	}
	return "forward time estimated for an " + p.TimedOn + "; other cards can be several times slower"
}

// DescribeModel says how the model is run.
func (p *Plan) DescribeModel() string {
	text := fmt.Sprintf("ESMFold with a %s language model and num_recycles=%s", p.Params["stem"], p.Params["recycles"])
	if p.Params["stem"] == "float16" && p.Params["recycles"] == "3" {
		text += ", as esm-fold runs it"
	}
	return text
}

// DescribeSource says where the memory figures come from.
func (p *Plan) DescribeSource() string {
	text := "built-in measurements of an " + p.TimedOn + ", plus a margin"
	if p.FleetChecked {
		text += "; raised where your fleet measured more"
	}
	return text
}

// DescribeCard says which card the protein needs.
func (u Unfit) DescribeCard() string {
	if u.SmallestGPU == "" {
		return "fits no known card; split it into domains"
	}
	name := u.SmallestGPU
	for _, least := range cards.Common() {
		if least.GB == u.SmallestGB && least.Name != u.SmallestGPU {
			name += "; some other cards of that size have too little"
		}
	}
	return fmt.Sprintf("needs a card of %d GB (%s)", u.SmallestGB, name)
}

// FormatSeconds rounds a duration for people.
func FormatSeconds(seconds float64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%.0f s", math.Ceil(seconds))
	case seconds < 2*3600:
		return fmt.Sprintf("%.0f min", seconds/60)
	case seconds < 72*3600:
		return fmt.Sprintf("%.1f hours", seconds/3600)
	}
	return fmt.Sprintf("%.1f days", seconds/86400)
}

// Method is one of the ways in which a plan treats proteins.
type Method struct {
	// Kind is batched, single, chunked or unfit.
	Kind    string
	Text    string
	Lengths []int // shortest first
}

// Methods sorts the proteins by how they are folded. Methods without proteins are left out.
func (p *Plan) Methods() []Method {
	all := []Method{{Kind: "batched", Text: "in batches"}, {Kind: "single", Text: "one at a time"},
		{Kind: "chunked", Text: "in chunks"}, {Kind: "unfit", Text: "too large"}}
	for _, g := range p.Groups {
		m := &all[1]
		if g.Batch > 1 {
			m = &all[0]
		} else if g.Chunk > 0 {
			m = &all[2]
		}
		m.Lengths = append(m.Lengths, lists.Map(g.proteins, func(one *protein) int { return one.length })...)
	}
	all[3].Lengths = lists.Map(p.Unfit, func(u Unfit) int { return u.SeqLen })
	for _, m := range all {
		slices.Sort(m.Lengths)
	}
	return slices.DeleteFunc(all, func(m Method) bool { return len(m.Lengths) == 0 })
}
