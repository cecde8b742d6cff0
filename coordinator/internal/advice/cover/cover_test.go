package cover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

const (
	mib     = proto.MiB
	context = 500 * mib
	total   = 24 * proto.GiB
	usable  = total - 400*mib
)

func usualGPU() GPU {
	return GPU{
		Driver:  "580",
		Torch:   "2.11",
		Context: ReadingOf(context),
		Total:   ReadingOf(total),
		Usable:  ReadingOf(usable),
	}
}

// usualResult was measured on the usual GPU.
func usualResult() Result {
	return Result{Claim: Claim{Driver: "580", Torch: "2.11", ContextTorch: "2.11"}, Run: usualGPU().ownRun()}
}

func withFirmware(g *GPU) { g.Context = ReadingOf(context + 300*mib) }

// gpuKinds change the usual GPU.
var gpuKinds = []struct {
	name   string
	change func(*GPU)
}{
	{"usual", func(*GPU) {}},
	{"within the tolerance", func(g *GPU) { g.Context = ReadingOf(context + tolerance) }},
	{"larger context", withFirmware},
	{"smaller context", func(g *GPU) { g.Context = ReadingOf(context - 300*mib) }},
	{"less memory", func(g *GPU) { g.Usable = ReadingOf(usable - 1024*mib) }},
	{"more memory", func(g *GPU) { g.Usable = ReadingOf(usable + 1024*mib) }},
	{"never measured", func(g *GPU) {
		g.Context = Reading{}
		g.Usable = Reading{}
	}},
	{"never measured, smaller total", func(g *GPU) {
		g.Context = Reading{}
		g.Usable = Reading{}
		g.Total = ReadingOf(total - 1024*mib)
	}},
	{"restarted", func(g *GPU) {
		withFirmware(g)
		g.Stale = true
	}},
	{"other torch", func(g *GPU) {
		withFirmware(g)
		g.Torch = "2.12"
	}},
	{"other driver", func(g *GPU) {
		withFirmware(g)
		g.Driver = "590"
	}},
	{"in a tie", func(g *GPU) {
		withFirmware(g)
		g.Differences.Baseline = 300 * mib
	}},
	{"set aside", func(g *GPU) {
		withFirmware(g)
		g.Differences.Baseline = 300 * mib
		g.SetAside = true
	}},
	{"set aside, but better", func(g *GPU) {
		g.Differences.Context = -64 * mib
		g.SetAside = true
	}},
	{"allocates differently", func(g *GPU) { g.Differences.Boundary = -2 * mib }},
	{"occupied", func(g *GPU) { g.Differences.Occupied = 2048 * mib }},
}

// resultKinds change the usual result. want has the coverage on each kind of GPU, as summarize writes it.
var resultKinds = []struct {
	name   string
	change func(*Result)
	want   string
}{
	{"usual", func(*Result) {}, `
		usual:                         holds, same
		within the tolerance:          holds, same
		larger context:                raise, outside 300, changed
		smaller context:               holds, changed
		less memory:                   raise, card -1024, changed
		more memory:                   holds, changed
		never measured:                context_not_measured
		never measured, smaller total: context_not_measured, card -1024, changed
		restarted:                     context_not_measured, outside 300, changed
		other torch:                   torch_not_measured
		other driver:                  driver_not_measured, outside 300, changed
		in a tie:                      raise, outside 300, changed
		set aside:                     gpu_differs
		set aside, but better:         holds, same
		allocates differently:         gpu_differs, same
		occupied:                      gpu_differs, same`},
	{"without a baseline", func(r *Result) {
		r.Context = Reading{}
		r.HasBaseline = false
	}, `
		usual:                         result_without_baseline, changed
		within the tolerance:          result_without_baseline, changed
		larger context:                result_without_baseline, changed
		smaller context:               result_without_baseline, changed
		less memory:                   result_without_baseline, card -1024, changed
		more memory:                   result_without_baseline, changed
		never measured:                context_not_measured
		never measured, smaller total: context_not_measured, card -1024, changed
		restarted:                     context_not_measured, changed
		other torch:                   torch_not_measured
		other driver:                  driver_not_measured, changed
		in a tie:                      result_without_baseline, changed
		set aside:                     gpu_differs
		set aside, but better:         result_without_baseline, changed
		allocates differently:         gpu_differs, changed
		occupied:                      gpu_differs, changed`},
	{"of release 0.6.0, with a stored increase", func(r *Result) {
		r.HasBaseline = false
		r.OutsideIncrease = 100 * mib
	}, `
		usual:                         raise, outside 100, same
		within the tolerance:          raise, outside 100, same
		larger context:                raise, outside 300, changed
		smaller context:               raise, outside 100, changed
		less memory:                   raise, outside 100, card -1024, changed
		more memory:                   raise, outside 100, changed
		never measured:                context_not_measured, outside 100
		never measured, smaller total: context_not_measured, outside 100, card -1024, changed
		restarted:                     context_not_measured, outside 300, changed
		other torch:                   torch_not_measured
		other driver:                  driver_not_measured, outside 300, changed
		in a tie:                      raise, outside 300, changed
		set aside:                     gpu_differs
		set aside, but better:         raise, outside 100, same
		allocates differently:         gpu_differs, outside 100, same
		occupied:                      gpu_differs, outside 100, same`},
	{"of a job that has grown", func(r *Result) {
		r.InsideIncrease = 40 * mib
		r.OutsideIncrease = 100 * mib // the baselines say more
	}, `
		usual:                         raise, inside 40, same
		within the tolerance:          raise, inside 40, same
		larger context:                raise, inside 40, outside 300, changed
		smaller context:               raise, inside 40, changed
		less memory:                   raise, inside 40, card -1024, changed
		more memory:                   raise, inside 40, changed
		never measured:                context_not_measured, inside 40, outside 100
		never measured, smaller total: context_not_measured, inside 40, outside 100, card -1024, changed
		restarted:                     context_not_measured, inside 40, outside 300, changed
		other torch:                   torch_not_measured, inside 40
		other driver:                  driver_not_measured, inside 40, outside 300, changed
		in a tie:                      raise, inside 40, outside 300, changed
		set aside:                     gpu_differs
		set aside, but better:         raise, inside 40, same
		allocates differently:         gpu_differs, inside 40, same
		occupied:                      gpu_differs, inside 40, same`},
	{"of a command with its own torch", func(r *Result) {
		r.Torch = ""
		r.ContextTorch = ""
	}, `
		usual:                         holds, same
		within the tolerance:          holds, same
		larger context:                raise, outside 300, changed
		smaller context:               holds, changed
		less memory:                   raise, card -1024, changed
		more memory:                   holds, changed
		never measured:                context_not_measured
		never measured, smaller total: context_not_measured, card -1024, changed
		restarted:                     context_not_measured, outside 300, changed
		other torch:                   raise, outside 300, changed
		other driver:                  driver_not_measured, outside 300, changed
		in a tie:                      raise, outside 300, changed
		set aside:                     gpu_differs
		set aside, but better:         holds, same
		allocates differently:         gpu_differs, same
		occupied:                      gpu_differs, same`},
	{"under a torch that no GPU has", func(r *Result) {
		r.Torch = "2.10"
		r.ContextTorch = ""
	}, `
		usual:                         torch_not_measured, same
		within the tolerance:          torch_not_measured, same
		larger context:                torch_not_measured, outside 300, changed
		smaller context:               torch_not_measured, changed
		less memory:                   torch_not_measured, card -1024, changed
		more memory:                   torch_not_measured, changed
		never measured:                torch_not_measured
		never measured, smaller total: torch_not_measured, card -1024, changed
		restarted:                     torch_not_measured, outside 300, changed
		other torch:                   torch_not_measured, outside 300, changed
		other driver:                  driver_not_measured, outside 300, changed
		in a tie:                      torch_not_measured, outside 300, changed
		set aside:                     gpu_differs
		set aside, but better:         torch_not_measured, same
		allocates differently:         gpu_differs, same
		occupied:                      gpu_differs, same`},
	{"with a cap that is a fraction of the card", func(r *Result) {
		r.Cap = 12 * proto.GiB
		r.Card = ReadingOf(usable)
	}, `
		usual:                         holds, same
		within the tolerance:          holds, same
		larger context:                raise, outside 300, changed
		smaller context:               holds, changed
		less memory:                   raise, card -1024, changed
		more memory:                   fraction_too_large, changed
		never measured:                context_not_measured
		never measured, smaller total: context_not_measured, card -1024, changed
		restarted:                     context_not_measured, outside 300, changed
		other torch:                   torch_not_measured
		other driver:                  driver_not_measured, outside 300, changed
		in a tie:                      raise, outside 300, changed
		set aside:                     gpu_differs
		set aside, but better:         holds, same
		allocates differently:         gpu_differs, same
		occupied:                      gpu_differs, same`},
}

// summarize writes the status or the reason, the amounts in MiB, and the match if it is known.
func summarize(c Coverage) string {
	words := []string{map[Status]string{Holds: "holds", Raise: "raise"}[c.Status] + string(c.Reason)}
	addAmount := func(name string, amount proto.Bytes) {
		if amount != 0 {
			words = append(words, fmt.Sprintf("%s %d", name, amount/mib))
		}
	}
	addAmount("inside", c.Inside)
	addAmount("outside", c.Outside)
	addAmount("card", -c.LessUsable)
	if c.Match != MatchUnknown {
		words = append(words, map[Match]string{MatchSame: "same", MatchChanged: "changed"}[c.Match])
	}
	return strings.Join(words, ", ")
}

func TestEachKindOfResultOnEachKindOfGPU(t *testing.T) {
	for _, resultKind := range resultKinds {
		want := map[string]string{}
		for line := range strings.Lines(strings.TrimSpace(resultKind.want)) {
			name, coverage, _ := strings.Cut(line, ":")
			want[strings.TrimSpace(name)] = strings.TrimSpace(coverage)
		}
		for _, gpuKind := range gpuKinds {
			result := usualResult()
			resultKind.change(&result)
			gpu := usualGPU()
			gpuKind.change(&gpu)
			if got := summarize(Check(result, gpu)); got != want[gpuKind.name] {
				t.Errorf("result %q on GPU %q: %s; want %s", resultKind.name, gpuKind.name, got, want[gpuKind.name])
			}
		}
	}
}

func TestWhatIsNotFilledInIsUnknown(t *testing.T) {
	for name, coverage := range map[string]Coverage{
		"no coverage": {},
		"no result":   Check(Result{}, usualGPU()),
		"no GPU":      Check(usualResult(), GPU{}),
		"neither":     Check(Result{}, GPU{}),
	} {
		if coverage.Status != Unknown {
			t.Errorf("%s: %s", name, summarize(coverage))
		}
	}
}

// A command with its own torch is asked for under the version of only some agents.
func TestAContextThatIsNotComparedIsUnknown(t *testing.T) {
	result := usualResult()
	result.Torch = ""
	gpu := usualGPU()
	gpu.Torch = "2.12"
	if got := summarize(Check(result, gpu)); got != "torch_not_measured" {
		t.Error(got)
	}
}

// Another torch has begun to run the job, but the answer is from the GPU's own.
func TestTheContextCountsUnderTheTorchOfTheResult(t *testing.T) {
	result := usualResult()
	result.ContextTorch = "2.12"
	gpu := usualGPU()
	withFirmware(&gpu)
	if got := summarize(Check(result, gpu)); got != "raise, outside 300, changed" {
		t.Error(got)
	}
}

func TestATotalInPlaceOfTheUsableMemoryIsNoChange(t *testing.T) {
	result := usualResult()
	result.Usable = result.Total
	if got := summarize(Check(result, usualGPU())); got != "raise, card -400, same" {
		t.Error(got)
	}
}

func TestAResultWhoseVariableWasIgnoredHoldsNowhere(t *testing.T) {
	result := usualResult()
	result.IgnoredVariable = "TORCH_COMPILE_DISABLE"
	got := Check(result, usualGPU())
	if got.Reason != proto.UncoveredVariable || !strings.Contains(got.Detail, result.IgnoredVariable) {
		t.Errorf("%+v", got)
	}
}
