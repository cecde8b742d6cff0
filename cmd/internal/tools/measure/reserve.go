package measure

import (
	"cmp"
	"strconv"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/internal/job/recording"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// HasCap reports whether the first need's cap may be recommended. That of a job that
// failed covers only its start, and a process without a recording may need any amount.
func (m *Measurement) HasCap() bool {
	return m.Needs[0].Quota != nil && !m.partial && (m.Outcome == Passed || m.Outcome == Failed && m.Stopped())
}

func (m *Measurement) groupByGPU() [][]Need {
	return lists.Group(m.Needs, func(n Need) string { return cmp.Or(n.UUID, strconv.Itoa(n.Device)) })
}

// CountGPUs returns how many GPUs the job used.
func (m *Measurement) CountGPUs() int { return len(m.groupByGPU()) }

// reserveOn returns the most that the job's processes take of one GPU at the same time,
// when all run under the first one's cap. Where the memory outside the allocator is not
// known, it is left out and known is false.
func (m *Measurement) reserveOn(card cards.Card) (reserve proto.Bytes, known bool) {
	marginFor := func(n *Need) proto.Bytes {
		there := sizing.Size(recording.OnCard(n.Evidence(), card), card)
		if n.Reserve == 0 {
			return there.Margins.Total(sizing.OtherGPU)
		}
		return there.Reserve - sizing.Size(n.Evidence(), cards.Card{}).Reserve
	}
	known = true
	for _, needs := range m.groupByGPU() {
		for _, starting := range needs {
			var sum proto.Bytes
			for _, n := range needs {
				if at := starting.activity.Started; n.activity.Started <= at && at <= max(n.activity.Started, n.activity.Ended) {
					cached := min(m.Needs[0].AllocatorCap, n.Run.Meta.PeakReserved)
					sum += max(n.AllocatorCap, cached) + marginFor(&n) + max(0, n.Reserve-n.AllocatorCap)
				}
			}
			reserve = max(reserve, sum)
			known = known && starting.Reserve > 0
		}
	}
	return reserve, known
}

// Recommend returns cap and reserve of the whole job on a card; the zero Card is the one
// that it ran on. Any other gets a margin. It requires HasCap.
func (m *Measurement) Recommend(card cards.Card) answer.Recommendation {
	r := m.Needs[0].recommendOn(card)
	reserve, known := m.reserveOn(card)
	if sizing.IsOtherGPU(m.Needs[0].Evidence().MeasuredOn, card) {
		r = r.WithWarnings(warning.List{wording.OtherCard(card.String())})
		r.CardTotal = card.Usable
	} else if card.Usable > 0 {
		r.CardTotal = min(cmp.Or(r.CardTotal, card.Usable), card.Usable)
	}
	r.Needs = answer.Needs{AllocatorCap: r.AllocatorCap}
	if known {
		r.Reserve = reserve
	}
	return r
}

// SizeFor changes each process's cap and reserve to those for a card, as Recommend does for the whole job.
// Call it last: the other methods expect the amounts for the GPU that the job ran on.
func (m *Measurement) SizeFor(card cards.Card) {
	m.Fits = m.Judge(card).Fits
	for i := range m.Needs {
		n := &m.Needs[i]
		result := n.sizeFor(card, 0)
		if n.Answer = result.Document(); n.Quota != nil {
			n.Quota = new(n.recommendOn(card))
			n.Needs, n.Margins = n.Quota.Needs, result.Margins
		}
	}
}

// Judge says whether the whole job fits a card. For a job of one process, that is what its recording says.
func (m *Measurement) Judge(card cards.Card) recording.Fit {
	first := &m.Needs[0]
	var others proto.Bytes
	if m.HasCap() && len(m.Needs) > m.CountGPUs() {
		reserve, _ := m.reserveOn(card)
		own := first.recommendOn(card)
		others = max(0, reserve-max(own.Reserve, own.AllocatorCap))
	}
	if len(m.Needs) > m.CountGPUs() && m.Estimate() > 0 {
		others = m.Estimate() - first.Result.Estimate
	}
	fit := first.sizeFor(card, others).Fit
	if others > 0 { // the first process would not be all that nvidia-smi shows
		fit.UncappedCard = 0
	}
	if m.partial && fit.Fits != "" && fit.Fits != recording.No {
		return recording.Fit{Fits: recording.Unknown, Why: "a process of the job left no recording"}
	}
	return fit
}

// Budget compares a job's reserve with what it may take of a GPU.
type Budget struct {
	Limit    proto.Bytes `json:"budget_bytes"`
	Reserve  proto.Bytes `json:"reserve_bytes"`
	Exceeded bool        `json:"exceeded"`
}

// CheckBudget fills in Budget, unless the job's need is not known.
func (m *Measurement) CheckBudget(limit proto.Bytes) {
	if estimate := m.Estimate(); estimate > 0 {
		m.Budget = &Budget{Limit: limit, Reserve: estimate, Exceeded: estimate > limit}
		m.addNotes("the budget was compared with the estimate")
	}
	if !m.HasCap() {
		return
	}
	reserve, known := m.reserveOn(cards.Card{})
	m.Budget = &Budget{Limit: limit, Reserve: reserve, Exceeded: reserve > limit}
	if !known {
		m.addNotes("the budget was compared with the cap alone; the CUDA context adds some hundred MiB")
	}
}
