package recording

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/proto"
)

// Verdict says whether a job fits a card.
type Verdict string

// Barely means that the recorded run fits, and its margin does not.
const (
	Yes     Verdict = "yes"
	Barely  Verdict = "barely"
	No      Verdict = "no"
	Unknown Verdict = "unknown"
)

// Fit is what a recording says about one card. It is empty if no card is known.
type Fit struct {
	Fits Verdict `json:"fits,omitempty"`
	Why  string  `json:"fits_why,omitempty"`
	// OversizedTensor is the size of a single tensor that is larger than the card.
	OversizedTensor proto.Bytes `json:"oversized_tensor_bytes,omitempty"`
	// UncappedReserved is the allocator's peak on the card without a cap, and UncappedCard what nvidia-smi then shows.
	// For a job that does not fit, they are the peaks up to its error.
	UncappedReserved proto.Bytes `json:"uncapped_reserved_bytes,omitempty"`
	UncappedCard     proto.Bytes `json:"uncapped_card_bytes,omitempty"`
	// UncappedRange has the ends between which UncappedCard lies, if it depends on the workspaces of convolutions.
	UncappedRange []proto.Bytes `json:"uncapped_card_range_bytes,omitempty"`

	isContextAssumed bool
	// isVeryLikely says that the verdict is unknown only because an estimate with ample room is no proof.
	isVeryLikely bool
}

// In published runs of CNNs, real peaks lay between 85 % and 130 % of those of dry runs: see docs/measured/published.md.
const lowestPercent, highestPercent = 85, 130

// String returns the verdict with its reason.
func (f Fit) String() string {
	if f.Fits == No {
		return "NO: " + f.Why
	}
	if f.isVeryLikely {
		return "very likely: " + f.Why
	}
	return string(f.Fits) + ": " + f.Why
}

// DescribeUncapped says what nvidia-smi will show without a cap; empty for a job that may not fit.
func (f Fit) DescribeUncapped() string {
	if f.Fits != Yes && f.Fits != Barely || f.UncappedCard == 0 {
		return ""
	}
	text := fmt.Sprintf("nvidia-smi will show about %d MiB without a cap", toMiB(f.UncappedCard))
	if f.isContextAssumed {
		text += fmt.Sprintf(", if the CUDA context takes %d MiB", toMiB(f.UncappedCard-f.UncappedReserved))
	}
	if f.UncappedRange != nil {
		text += fmt.Sprintf(": %d to %d, depending on the workspaces of convolutions, and briefly more with cudnn.benchmark", toMiB(f.UncappedRange[0]), toMiB(f.UncappedRange[1]))
	}
	return text
}

func toMiB(b proto.Bytes) int64 { return int64(b.RoundUp(proto.MiB) / proto.MiB) }

// OnCard returns the evidence for a card. Another model may have a larger CUDA context than the recorded one.
func OnCard(e sizing.Evidence, card cards.Card) sizing.Evidence {
	if e.Outside != nil && card.Name != "" && sizing.IsOtherGPU(e.MeasuredOn, card) {
		e.Outside = new(*e.Outside + max(0, card.Context()-e.MeasuredOn.Context()))
	}
	return e
}

// SizeFor returns the result with its cap, reserve and Fit for a card; the zero Card is the recorded one.
// others is what the job's other processes take of the same card.
func (r *Run) SizeFor(res Result, card cards.Card, others proto.Bytes, stop func() bool) Result {
	measuredOn := cards.Card{Name: r.Meta.Stack.GPU, Usable: r.Meta.DeviceTotal}
	if res.Cap > 0 {
		res.Result = sizing.Size(OnCard(res.Evidence, card), card)
	}
	on := cardQuestion{Result: &res, card: card, isOther: sizing.IsOtherGPU(measuredOn, card)}
	if card.Usable == 0 {
		known, _ := cards.Lookup(measuredOn.Name)
		on.card = cards.Card{Name: cmp.Or(known.Name, measuredOn.Name), Usable: cmp.Or(measuredOn.Usable, known.Usable)}
	} else if !on.isOther && measuredOn.Usable > 0 && !r.hints.Virtual { // a real card may have less than its model usually does
		on.card.Usable = min(card.Usable, measuredOn.Usable)
	}
	if on.card.Usable == 0 {
		return res
	}
	on.outside = *cmp.Or(OnCard(sizing.Evidence{Outside: r.outside, MeasuredOn: measuredOn}, card).Outside, new(on.card.Context()))
	on.room = on.card.Usable - others - on.outside
	res.Fit = r.findUncapped(on, stop)
	if largest := proto.Bytes(r.wanted.LargestBlock(int64(on.card.Usable))); largest > 0 && on.isOther {
		if size, line := r.findOversized(largest); size > 0 {
			res.Fits = No
			res.Why = fmt.Sprintf("one tensor of %d MiB%s is larger than the %d MiB that expandable_segments_reserve "+
				"allows on %s", toMiB(size), line, toMiB(largest), on.card)
			return res
		}
	}
	if res.Fits, res.Why = r.judge(on); res.Fits != Yes && res.Fits != Barely && !res.KeepsEverything {
		if size, line := r.findOversized(on.card.Usable); size > 0 && res.Handler == "" && (!res.SizedFromCard || !on.isOther) {
			res.Fits, res.OversizedTensor = No, size
			res.Why = fmt.Sprintf("one tensor of %d MiB%s is larger than all of %s", toMiB(size), line, on.card)
		}
	}
	res.isVeryLikely = res.Fits == Unknown && on.hasAmpleRoom() && res.Why == on.describeRoom()
	return res
}

// cardQuestion is a result, and the card that it is to be judged on.
type cardQuestion struct {
	*Result
	card    cards.Card
	isOther bool // than the recorded model
	// outside is what the process holds beside its allocator, and room what that leaves to the allocator.
	outside, room proto.Bytes
}

func (r *Run) judge(q cardQuestion) (Verdict, string) {
	card, need := q.card.String(), cmp.Or(q.AllocatorBoundary, q.Least())
	hasEstimate := q.IsEstimate() && q.Estimate > 0
	switch end := readHints(r.Meta); { // how the job ended is known only after the run was read
	case end.RefusedCard && !q.isOther:
		return No, "the job itself found " + card + " too small, and stopped before it allocated what it needs"
	case end.Adapted && !q.isOther:
		return Yes, card + ", after the job caught an out-of-memory error. It adapts to the free memory, so give it the whole card and no cap"
	case q.SizedFromCard && q.isOther:
		return Unknown, "the job seems to size itself from the GPU, and ran on another model"
	case need > q.room:
		return r.judgeTooLarge(q, need, end.Failed)
	case end.Failed || (q.Cap == 0 && !hasEstimate):
		return Unknown, "the recording does not show all that the job needs"
	case hasEstimate && q.Estimate <= q.room+q.outside:
		return Unknown, q.describeRoom()
	case hasEstimate:
		return Unknown, "the estimate is too large for " + card + ", but rests on a guess"
	case q.Cap+sizing.OutsidePyTorch.Fixed() > q.room:
		return Barely, card + " has room for this run, but not for the margin"
	case q.EndsBeforeSettling():
		return Yes, card + " has room for the recorded steps; later ones need more"
	case q.isOther:
		return Yes, card + "; assumes an empty GPU, and has a margin because the job ran on another model"
	}
	return Yes, card + "; assumes an empty GPU"
}

// hasAmpleRoom reports whether an estimate would still fit if PyTorch needed three times as much.
func (q cardQuestion) hasAmpleRoom() bool {
	const times = 3
	return q.IsEstimate() && q.Estimate > 0 && times*(q.Estimate-q.outside) <= q.room
}

// describeRoom says by how much an estimate that fits may be too low.
func (q cardQuestion) describeRoom() string {
	free := q.room + q.outside - q.Estimate
	tensors := max(q.Estimate-q.outside, proto.MiB)
	leaves := fmt.Sprintf("the estimate leaves %d MiB of %s free", int64(free/proto.MiB), q.card)
	if q.hasAmpleRoom() {
		return leaves
	}
	return fmt.Sprintf("%s, which is room for PyTorch to need %d %% more", leaves, 100*free/tensors)
}

// judgeTooLarge says no, unless a dry run misses the card by less than it can err.
func (r *Run) judgeTooLarge(q cardQuestion, need proto.Bytes, failed bool) (Verdict, string) {
	switch {
	case q.Handler != "" || q.KeepsEverything:
		return Unknown, "the dry run outgrew the card, but a real run may not (see the warning)"
	case q.IsEstimate():
		return Unknown, "probably NOT, since the estimate is too large for " + q.card.String()
	case q.Exact() && !failed && q.card.MayHold(q.card.Usable+need-q.room):
		return Unknown, "it needs more than the cautious estimate for " + q.card.String()
	case q.Exact() && !failed && (r.hints.Virtual || q.isOther) && need-q.room <= q.card.MostUsable()-q.card.Usable:
		return Barely, fmt.Sprintf("the run fits %s only if torch reports a total of %d MiB or more for it, as it does under some drivers",
			q.card, toMiB(q.card.Usable+need-q.room))
	case q.OptionalWorkspaces && need-q.room <= sizing.Workspaces.ShareOf(need) && r.findTensorPeak() <= q.room:
		return Unknown, "its tensors fit " + q.card.String() + ", and fragmentation decides, which depends on the workspaces of real convolutions"
	}
	return No, "it is too large for " + q.card.String()
}

// isOptional reports whether a block is a workspace that cuDNN can do without. The virtual GPU gives those an odd size.
func (r *Run) isOptional(i int) bool {
	e := r.events[i]
	isBrief := e.Action == allocator.Alloc && i+1 < len(r.events) && r.events[i+1].Action == allocator.FreeRequested && r.events[i+1].Addr == e.Addr
	return r.hints.OptionalWorkspaces && e.Size%2 == 1 && isBrief
}

// findTensorPeak returns the most bytes in use at once, without optional workspaces.
func (r *Run) findTensorPeak() proto.Bytes {
	var held, most int64
	for i, e := range r.events {
		if held += e.HeldChange(); e.Action == allocator.Alloc && !r.isOptional(i) {
			most = max(most, held)
		}
	}
	return proto.Bytes(most)
}

// findOversized returns the first tensor that is larger than a card, and " at FILE:LINE" if that is known.
// A guessed workspace is freed at once, and does not count.
func (r *Run) findOversized(usable proto.Bytes) (size proto.Bytes, line string) {
	for i, e := range r.events {
		isBrief := r.hints.Virtual && len(r.Guessed()) > 0 && i+1 < len(r.events) && r.events[i+1].Addr == e.Addr && r.events[i+1].Action == allocator.FreeRequested
		if e.Action != allocator.Alloc || proto.Bytes(e.Size) <= usable || isBrief || r.isOptional(i) {
			continue
		}
		if r.stacks != nil {
			at := slices.IndexFunc(r.stacks.Events, func(other allocator.Event) bool {
				return other.Size == e.Size && other.Action != allocator.SegmentAlloc
			})
			if site := r.stacks.SiteAt(max(0, at)); at >= 0 && site != nil {
				frame := cmp.Or(site.From, site.At)
				line = fmt.Sprintf(" at %s:%d", quoteFile(frame.File), frame.Line)
			}
		}
		return proto.Bytes(e.Size), line
	}
	return 0, ""
}

// findUncapped replays the run with nothing but the card's memory as a limit.
func (r *Run) findUncapped(q cardQuestion, stop func() bool) (f Fit) {
	if q.room <= 0 {
		return f
	}
	f.UncappedReserved = min(cmp.Or(r.gaps.use.Reserved, r.Meta.PeakReserved), q.room)
	if r.program != nil && r.gaps.mismatches == 0 {
		options := allocator.ReplayOptions{Limit: allocator.Limit{Device: int64(q.room)}, DeviceTotal: int64(q.card.Usable), Stop: stop}
		f.UncappedReserved = proto.Bytes(r.program.Replay(r.wanted, options).PeakReserved)
	}
	f.UncappedCard, f.isContextAssumed = f.UncappedReserved+q.outside, r.outside == nil
	if q.OptionalWorkspaces || r.gaps.Convolutions && (q.isOther || r.hints.HandledOOMs) {
		low := min(f.UncappedReserved, max(cmp.Or(q.AllocatorBoundary, q.Least()), f.UncappedReserved/100*lowestPercent))
		f.UncappedRange = []proto.Bytes{low + q.outside, min(f.UncappedCard/100*highestPercent, q.room+q.outside)}
	}
	return f
}
