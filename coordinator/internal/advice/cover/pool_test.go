package cover

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/proto"
)

// poolOf returns one GPU of each named kind, on a host of that name.
func poolOf(kinds ...string) (pool Pool) {
	for _, kind := range gpuKinds {
		if slices.Contains(kinds, kind.name) {
			gpu := usualGPU()
			kind.change(&gpu)
			member := Member{Agent: "agent", Host: kind.name, UUID: "GPU-" + kind.name}
			pool.Groups = append(pool.Groups, Group{GPU: gpu, Members: []Member{member}})
		}
	}
	return pool.ForTorch("2.11")
}

// recordWith returns a sweep's cell that ran on the usual card with a baseline, which may be 0.
func recordWith(baseline proto.Bytes) *Measurement {
	run := Run{
		Context:     ReadingOf(baseline),
		HasBaseline: baseline > 0,
		Total:       ReadingOf(total),
		Usable:      ReadingOf(usable),
	}
	return &Measurement{Cell: &proto.Cell{}, Run: run, Since: 10, IsSwept: true}
}

func TestAPoolTakesTheLargestRaise(t *testing.T) {
	raised := Change{Adjustment: Adjustment{Outside: 300 * mib}, Host: "larger context", Usable: usable}
	outdated := raised
	outdated.Outdated = true
	smaller := raised
	smaller.LessUsable = 1024 * mib
	smaller.Usable = usable - 1024*mib
	for _, c := range []struct {
		kinds []string
		want  Change
	}{
		{nil, Change{Usable: usable}},
		{[]string{"usual", "larger context", "smaller context"}, raised},
		{[]string{"usual", "larger context", "less memory"}, smaller},
		{[]string{"larger context"}, outdated},
		{[]string{"larger context", "never measured"}, outdated},
		{[]string{"smaller context"}, Change{Usable: usable, Outdated: true}},
		{[]string{"never measured"}, Change{Usable: usable}},
		{[]string{"usual", "set aside", "other torch"}, Change{Usable: usable}},
	} {
		if got := poolOf(c.kinds...).Compare(usualResult().Claim, recordWith(context)); got != c.want {
			t.Errorf("%q: %+v, want %+v", c.kinds, got, c.want)
		}
	}
}

func TestOtherTorchesCountIfNoGPUHasThatOfTheJob(t *testing.T) {
	if got := poolOf("other torch").Compare(usualResult().Claim, recordWith(context)); got.Outside != 300*mib {
		t.Errorf("%+v", got)
	}
}

func TestOnlyWhatCanBeMeasuredAgainIsOutdated(t *testing.T) {
	pool := poolOf("usual")
	claim := usualResult().Claim
	record := recordWith(0)
	if !pool.Compare(claim, record).Outdated {
		t.Error("a cell without a baseline is not outdated")
	}
	record.Cell.Torch = "2.10"
	if pool.Compare(claim, record).Outdated {
		t.Error("it is outdated although no GPU has its torch")
	}
	record = recordWith(0)
	record.IsSwept = false
	if pool.Compare(claim, record).Outdated {
		t.Error("it is outdated although no sweep has it")
	}
}

func TestStoredIncreasesOutliveTheGPUs(t *testing.T) {
	record := recordWith(0)
	record.Cell.Workload.Name = "job"
	stored := IncreaseList{{Index: 9, Bytes: 7 * mib}, {Index: 11, Bytes: 100 * mib}}
	pool := Pool{Increases: SortIncreases(stored)}
	if got := pool.Compare(Claim{}, record); got.Outside != 100*mib || !got.Outdated {
		t.Errorf("%+v", got)
	}
	if got := pool.RaiseInside(Claim{InsideIncrease: 40 * mib}); got != 40*mib {
		t.Errorf("the raise inside the allocator is %s", got)
	}
	pool = poolOf("usual")
	pool.Increases = SortIncreases(IncreaseList{{Workload: "job", Index: 11, Bytes: 40 * mib}})
	record.Run = recordWith(context).Run
	if !pool.Compare(usualResult().Claim, record).Outdated {
		t.Error("a cell of a job that has grown is not outdated")
	}
}

func TestTheContextOfARunStandsInOnlyWithoutVariables(t *testing.T) {
	meters := proto.Meters{Context: new(context)}
	if got := ContextOf(proto.Cell{}, meters); got.Bytes() != context {
		t.Errorf("without variables it is %s", got.Bytes())
	}
	if got := ContextOf(proto.Cell{Env: map[string]string{"CUDA_MODULE_LOADING": "EAGER"}}, meters); got.Known() {
		t.Errorf("with a variable it is %s", got.Bytes())
	}
}

func reasons(gaps Gaps) string {
	var texts []string
	for _, gap := range gaps {
		texts = append(texts, fmt.Sprintf("%s: %s", gap.Members[0].Host, gap.Reason))
	}
	slices.Sort(texts)
	return strings.Join(texts, "; ")
}

func TestAGPUIsNamedUnlessOnePartCoversIt(t *testing.T) {
	pool := poolOf("usual", "larger context", "restarted", "other torch")
	partFor := func(torch string, records ...*Measurement) Part {
		return pool.ForTorch(torch).NewPart(Claim{Driver: "580", Torch: torch}, records)
	}
	checkRun := recordWith(0)
	checkRun.IsSwept = false
	own := partFor("2.11", recordWith(context))
	other := partFor("2.12", recordWith(context))
	const restarted = "restarted: context_not_measured"
	const tooOld = "larger context: result_without_baseline; " + restarted + "; usual: result_without_baseline"
	for name, c := range map[string]struct {
		parts []Part
		want  string
	}{
		"one torch":              {[]Part{own}, "other torch: torch_not_measured; " + restarted},
		"both":                   {[]Part{own, other}, restarted},
		"both, reversed":         {[]Part{other, own}, restarted},
		"one run is too old":     {[]Part{other, partFor("2.11", recordWith(context), recordWith(0))}, tooOld},
		"only a check run is":    {[]Part{other, partFor("2.11", recordWith(context), checkRun)}, restarted},
		"and there is no other":  {[]Part{other, partFor("2.11", checkRun)}, tooOld},
		"its sweeps are removed": {[]Part{other, partFor("2.11")}, restarted},
	} {
		if got := reasons(pool.FindGaps(c.parts)); got != c.want {
			t.Errorf("%s: %s; want %s", name, got, c.want)
		}
	}
	if got := reasons(poolOf("usual").FindGaps(nil)); got != "usual: driver_not_measured" {
		t.Errorf("without a part: %s", got)
	}
	if got := reasons(pool.FindCommonGaps()); got != restarted {
		t.Errorf("for any job: %s", got)
	}
}
