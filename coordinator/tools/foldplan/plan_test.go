package foldplan

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func fastaOf(lengths ...int) string {
	var text strings.Builder
	for i, n := range lengths {
		fmt.Fprintf(&text, ">p%d\n%s\n", i, strings.Repeat("M", n))
	}
	return text.String()
}

func drawLengths(n int) []int {
	draw, lengths := rand.New(rand.NewPCG(1, uint64(n))), make([]int, n)
	for i := range lengths {
		lengths[i] = 1 + int(math.Exp(5.5+0.8*draw.NormFloat64()))
	}
	return lengths
}

func optionsFor(gpu string, n int) Options {
	return Options{Card: must(cards.Resolve(gpu, "")), Cards: n, Params: map[string]string{"recycles": "0"}}
}

func planOf(text string, o Options) *Plan {
	return must(New(must(ReadInput(strings.NewReader(text), &MemorySpool{}, 1e6)), o))
}

// checkReplay replays each group's batches in the script's order, in one process under the group's cap.
func checkReplay(t *testing.T, p *Plan, o Options) {
	t.Helper()
	family := must(openModel(o.Params)).Family()
	for _, g := range p.Groups {
		var lengths []int
		for batch := range slices.Chunk(g.proteins, g.Batch) {
			lengths = append(lengths, slices.MaxFunc(batch, func(a, b *protein) int { return a.length - b.length }).length)
		}
		r := must(family.Series(g.Batch, g.Chunk).Replay(lengths, allocator.SeriesOptions{Settings: must(allocator.SettingsFromEnv(g.Env)), Limit: int64(g.Cap)}))
		if r.OOM || g.Reserve > p.CardMemory || g.Reserve < g.Cap+(cards.Card{Name: p.GPU}).Context() {
			t.Errorf("%s, %+v, lengths %v: cap %s, reserve %s, out of memory: %t", p.GPU, g.Settings, g.SeqLen, g.Cap, g.Reserve, r.OOM)
		}
	}
}

func TestEveryBatchFitsItsCap(t *testing.T) {
	o := optionsFor("RTX 3060", 2)
	checkReplay(t, planOf(fastaOf(append(drawLengths(150), 1, 2, 64, 65, 128, 129)...), o), o)
}

func TestPlanHoldsEachProteinOnceAndBalancesTheCards(t *testing.T) {
	o := optionsFor("RTX 5090", 3)
	lengths := append(drawLengths(1000), 2000, 9000)
	p := planOf(fastaOf(lengths...), o)
	var names []string
	seconds, baseline, model := make([]float64, 3), 0.0, must(openModel(o.Params))
	for _, g := range p.Groups {
		names = append(names, g.Names...)
		seconds[g.Card] += g.Seconds
		for _, one := range g.proteins {
			baseline += model.Seconds(one.length, 1, 64)
		}
	}
	for _, u := range p.Unfit {
		names = append(names, u.Name)
		if u.SeqLen <= 1600 || u.SeqLen == 2000 && u.SmallestGB != 40 || u.SeqLen == 9000 && u.SmallestGPU != "" {
			t.Errorf("does not fit: %+v", u)
		}
	}
	if slices.Sort(names); len(names) != len(lengths) || len(slices.Compact(names)) != len(lengths) || len(p.Unfit) < 2 {
		t.Errorf("%d names for %d proteins, %d do not fit", len(names), len(lengths), len(p.Unfit))
	}
	if math.Abs(slices.Max(seconds)-p.Seconds) > 1e-6 || slices.Min(seconds) < 0.99*p.Seconds || 3*p.Seconds > 0.9*baseline {
		t.Errorf("cards take %v s, the plan %v s, one at a time %v s", seconds, p.Seconds, baseline)
	}
}

func TestNamedCardIsTheSmallestThatHoldsTheProtein(t *testing.T) {
	for _, u := range planOf(fastaOf(300, 800, 1100, 1400), optionsFor("RTX 4060", 1)).Unfit {
		known := cards.All()
		at := slices.IndexFunc(known, func(c cards.Card) bool { return c.Name == u.SmallestGPU })
		for fits, card := range known[at-1 : at+1] {
			if p := planOf(fastaOf(u.SeqLen), optionsFor(card.Name, 4)); p.Planned() != fits || p.Cards != fits {
				t.Errorf("%+v: %d planned on %d x %s", u, p.Planned(), p.Cards, card)
			}
		}
	}
}

func TestLargerNeedOfAFleetCounts(t *testing.T) {
	o := optionsFor("RTX 5090", 1)
	swept := proto.Coefficients{Origin: proto.OriginMeasured, Group: proto.Group{GPU: "NVIDIA GeForce RTX 5090", Workload: proto.Workload{Name: "esmfold"}}}
	var failure error
	o.Fleet = Fleet{Swept: []proto.Coefficients{swept}, Quota: func(url.Values) (answer.Recommendation, error) {
		return answer.Recommendation{
			Needs:   answer.Needs{Reserve: 21 * proto.GiB, AllocatorCap: 20 * proto.GiB},
			Reasons: warning.List{warning.New(warning.NotCovered, "gpu-04")}.Reasons(),
		}, failure
	}}
	p := planOf(fastaOf(200), o)
	if !p.FleetChecked || p.Reserve() != 21*proto.GiB || !slices.Equal(p.Warnings, []string{"gpu-04"}) {
		t.Errorf("reserve %s, warnings %q", p.Reserve(), p.Warnings)
	}
	failure = errors.New("no leader")
	if _, err := New(p.input, o); !errors.Is(err, failure) {
		t.Errorf("a fleet that fails: %v", err)
	}
	if o.Fleet.Swept[0].Origin = proto.OriginSimulated; planOf(fastaOf(200), o).FleetChecked {
		t.Error("simulated numbers were used")
	}
}

func TestReadInputRefuses(t *testing.T) {
	for text, want := range map[string]string{fastaOf(1, 2, 3): "more than 2", ">a\nMKV\n>b\nM-V\n": "alignment", "0\n5\n": "line 1 is 0"} {
		if _, err := ReadInput(strings.NewReader(text), nil, 2); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
