package sizing

import (
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

const mib = proto.MiB

func findCard(t *testing.T, gpu, memory string) cards.Card {
	t.Helper()
	card, err := cards.Resolve(gpu, memory)
	if err != nil {
		t.Fatal(err)
	}
	return card
}

// onH200 is a job with 700 MiB outside the allocator.
func onH200(boundary proto.Bytes) Evidence {
	return Evidence{Boundary: boundary, Outside: new(700 * mib), MeasuredOn: cards.Card{Name: "NVIDIA H200"}}
}

func TestSize(t *testing.T) {
	plain, t4 := onH200(10000*mib), findCard(t, "T4", "")
	with := func(change func(*Evidence)) Evidence {
		e := plain
		change(&e)
		return e
	}
	for _, c := range []struct {
		name         string
		e            Evidence
		card         cards.Card
		cap, reserve proto.Bytes
	}{
		{"the measured GPU", plain, cards.Card{}, 10100, 10816},
		{"another GPU", plain, t4, 10400, 11116},
		{"a compared GPU", with(func(e *Evidence) { e.Compared = map[string]Margin{"T4": {Bytes: 40 * mib}} }), t4, 10140, 10856},
		{"a GPU that was not compared", with(func(e *Evidence) { e.Compared = map[string]Margin{"L4": {}} }), t4, 10400, 11116},
		{"an allowance gets no share", plain.Allow(FailedRun, ""), cards.Card{}, 10600, 11316},
		{"a prediction", with(func(e *Evidence) { e.Kind = Predicted }), cards.Card{}, 10124, 10840},
		{"a smooth job's neighbour", with(func(e *Evidence) { e.Kind = Smooth }), cards.Card{}, 10194, 10910},
		{"an inexact model", with(func(e *Evidence) { e.Kind = Approximate }), cards.Card{}, 10624, 11340},
		{"a sparse sample", with(func(e *Evidence) { e.Kind, e.Fixed = Sparse, 6000*mib }), cards.Card{}, 11124, 11840},
		{"an estimate", with(func(e *Evidence) { e.Kind, e.Fixed = Estimated, 6000*mib }), cards.Card{}, 12124, 12840},
		{"an estimate that hardly grows", with(func(e *Evidence) { e.Kind, e.Fixed = Estimated, 9900*mib }), cards.Card{}, 10624, 11340},
		{"misses raise the allowance too", with(func(e *Evidence) { e.Kind, e.Missed = Estimated, 0.5 }), cards.Card{}, 22624, 23340},
		{"a covered need does", plain.Cover(InputOrders, 12000*mib, ""), cards.Card{}, 12120, 12836},
		{"a lower need changes nothing", plain.Cover(InputOrders, 9000*mib, ""), cards.Card{}, 10100, 10816},
		{"the whole process", with(func(e *Evidence) { e.Boundary, e.WholeProcess = 10700*mib, true }), t4, 10400, 11116},
		{"a fitted bound", with(func(e *Evidence) { e.Kind = Bound }), t4, 10300, 11016},
		{"a fail band", with(func(e *Evidence) { e.FailBands = []proto.Band{{From: 10102 * mib, To: 10120 * mib}} }), cards.Card{}, 10124, 10840},
		{"no context known", with(func(e *Evidence) { e.Outside = nil }), cards.Card{}, 10100, 0},
		{"an asked margin", with(func(e *Evidence) { e.Asked = new(199 * mib) }), t4, 10200, 10916},
	} {
		r := Size(c.e, c.card)
		if r.Cap != c.cap*mib || r.Reserve != c.reserve*mib {
			t.Errorf("%s: cap %s and reserve %s, want %d and %d MiB (%s)", c.name, r.Cap, r.Reserve, c.cap, c.reserve, r.Margins)
		}
		if c.e.Asked != nil && !strings.Contains(r.Margins[0].Why, "300 MiB: 2.8 %") {
			t.Errorf("%s replaced %s", c.name, r.Margins)
		}
	}
}

func TestAnAskedMarginDoesNotReplaceTheAllowanceOfAnEstimate(t *testing.T) {
	e := Evidence{Boundary: 1000 * mib, Kind: Estimated, Missed: 0.1, Asked: new(proto.Bytes(0))}
	if r := Size(e, cards.Card{}); r.Cap != 1650*mib {
		t.Errorf("%s: %s", r.Cap, r.Margins)
	}
}

func TestBoundaryPlusMarginsIsTheQuota(t *testing.T) {
	random, rules, all := rand.New(rand.NewPCG(34, 1)), Rules(), cards.All()
	upTo := func(most proto.Bytes) proto.Bytes { return proto.Bytes(random.Int64N(int64(most))) }
	for range 300 {
		step := proto.DefaultStep << random.IntN(6)
		e := onH200(step + upTo(100*proto.GiB).RoundUp(step))
		e.Step, e.WholeProcess, e.Kind = step, random.IntN(2) == 0, Kind(random.IntN(len(Kinds())))
		from := (e.Boundary + e.Boundary/100).RoundUp(step)
		e.FailBands = []proto.Band{{From: from, To: from + upTo(proto.GiB).RoundUp(step)}}
		for range random.IntN(4) {
			rule := rules[random.IntN(len(rules))].Rule
			e = []Evidence{e.Allow(rule, ""), e.Add(rule, upTo(proto.GiB), ""), e.Cover(rule, upTo(2*e.Boundary), "")}[random.IntN(3)]
		}
		r := Size(e, all[random.IntN(len(all))])
		if band := e.FailBands[0]; r.Quota >= band.From && r.Quota <= band.To {
			t.Fatalf("%s lies in %v", r.Quota, band)
		}
		least := upTo(2 * e.Boundary).RoundUp(step)
		r = r.RaiseTo(InputOrders, least, "")
		if (e.Boundary+r.Margins.Total()).RoundUp(step) != r.Quota || r.Quota < max(least, e.Need()) || r.Cap > 0 && r.Reserve < r.Cap+*e.Outside {
			t.Fatalf("%+v", r)
		}
	}
}

func TestAnotherFormFactorIsAnotherGPU(t *testing.T) {
	measured := cards.Card{Name: "NVIDIA H100 PCIe"}
	for name, want := range map[string]bool{"H100 SXM": true, "NVIDIA H100 80GB HBM3": true, "H100 PCIe": false} {
		if IsOtherGPU(measured, cards.Card{Name: name}) != want {
			t.Errorf("%s: want %v", name, want)
		}
	}
}

func TestIsOtherGPU(t *testing.T) {
	for _, c := range []struct {
		measured, gpu, memory string
		other                 bool
	}{
		{"NVIDIA H200", "", "", false},
		{"NVIDIA H200", "H200", "", false},
		{"NVIDIA H200", "H200", "8000MiB", false},
		{"NVIDIA H200", "", "141GB", false},
		{"NVIDIA H200", "", "80GB", true},
		{"NVIDIA GeForce RTX 4090", "", "24GB", false},
		{"NVIDIA GeForce RTX 4090", "", "32GB", true},
		{"NVIDIA GeForce RTX 4090", "", "80GB", true},
		{"NVIDIA GeForce RTX 4090", "", "81000MiB", true},
		{"NVIDIA H200", "", "8000MiB", true},
		{"NVIDIA H200", "Unheard 9000", "140GiB", true},
		{"NVIDIA GeForce RTX 4090", "RTX 3090", "", true}, // the same usable memory
		{"Unheard 9000", "Unheard 9000", "8000MiB", false},
		{"Unheard 9000", "T4", "", true},
	} {
		if got := IsOtherGPU(cards.Card{Name: c.measured}, findCard(t, c.gpu, c.memory)); got != c.other {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

// TestCardsAgreeWithSize: the inverse and the list of cards change exactly where Size stops fitting.
func TestCardsAgreeWithSize(t *testing.T) {
	t4 := findCard(t, "T4", "")
	largest := LargestBoundary(onH200, t4, t4.Usable-716*mib)
	for boundary, fits := range map[proto.Bytes]bool{largest: true, largest + proto.DefaultStep: false} {
		reserveOn := func(card cards.Card) proto.Bytes { return Size(onH200(boundary), card).Reserve }
		if text := FittingCards(reserveOn); reserveOn(t4) <= t4.Usable != fits || strings.Contains(text, "(T4)") != fits {
			t.Errorf("boundary %s takes %s of a T4, and fits %s", boundary, reserveOn(t4), text)
		}
	}
	if text := FittingCards(func(cards.Card) proto.Bytes { return 500 * proto.GiB }); text != "none of the known cards" {
		t.Error(text)
	}
}
