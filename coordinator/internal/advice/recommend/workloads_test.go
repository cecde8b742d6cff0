package recommend_test

import (
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/builtin"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/replay"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The answers of the built-in data come from replays of ESMFold, so these tests compare them only with the stored ones.
// Most ask for a single pass of the model, which replays quickly.

var openBuiltIn = sync.OnceValues(func() (quota.Adviser, error) {
	view, err := builtin.Open()
	return quota.Adviser{View: view, Carried: true, Index: &quota.Index{}, Library: quota.Library{Answers: new(replay.Answers)}}, err
})

func builtIn(t *testing.T) quota.Adviser {
	a, err := openBuiltIn()
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// fold returns an ESMFold job with one pass, on torch 2.11.
func fold(length, batch int, edits ...jobEdit) answer.Job {
	return job(length, batch, append([]jobEdit{workload(workloads.ESMFold), params("recycles=0"), torch("2.11")}, edits...)...)
}

func TestBuiltInAnswers(t *testing.T) {
	a := builtIn(t)
	checkAnswers(t, []question{
		{"a measured size", a, fold(384, 1, params()), ""},
		{"no particular card", a, fold(100, 1), ""},
		{"the measured card and driver", a, fold(100, 1, gpu("H200"), driver(workloads.Driver)), ""},
		{"another driver", a, fold(100, 1, driver("1.2")), ""},
		{"all drivers", a, fold(100, 1, driver("all")), ""},
		{"two drivers", a, fold(100, 1, driver("1.2,3.4")), ""},
		{"a card with a virtual twin", a, fold(100, 1, gpu("RTX 5090")), ""},
		{"a card with a smaller context", a, fold(100, 1, gpu("T4")), ""},
		{"a card without a twin", a, fold(100, 1, gpu("RTX 3070")), ""},
		{"only its memory", a, fold(100, 1, memory(16000)), ""},
		{"no margin on any torch", a, fold(256, 2, params(), torch(""), margin(0)), ""},
		{"an unmeasured chunk size under another driver", a, fold(20, 1, chunks(32), driver("1.2")), ""},
		{"too large to replay", a, fold(6000, 1, process), ""},
		{"beyond the checked lengths", a, fold(3000, 1), ""},
		{"far too large", a, fold(1e6, 1e5), "outside_domain"},
		{"settings that fill any cap", a, fold(100, 1, conf(expands+",max_split_size_mb:64")), ""},
		{"settings that cannot be replayed", a, fold(100, 1, conf("backend:cudaMallocAsync")), "not_covered"},
		{"other variables",
			a, fold(100, 1, func(j *answer.Job) { j.Env = map[string]string{"A": "b"} }), "not_covered"},
		{"simulated", a, fold(100, 1, origin(proto.OriginSimulated)), "not_covered"},
		{"another workload", a, job(100, 1), "not_covered"},
		{"ESMFold2", a, fold(50, 1, workload(workloads.ESMFold2)), ""},
		{"ESMFold2 with known residues", a, fold(50, 1, workload(workloads.ESMFold2), params("recycles=0", "residues=W")), ""},
	})
}

func TestBuiltInMarginsForOtherScripts(t *testing.T) {
	a := builtIn(t)
	checkAnswers(t, []question{
		{"padded batches", a, fold(200, 2), ""},
		{"real proteins", a, fold(256, 1, chunks(64), params(), torch("2.15"), process), ""},
	})
}

// With real proteins, this job runs out of memory under caps from 69,390 to 75,030 MiB.
func TestOneBatchSizeGetsACapBelowAFailBand(t *testing.T) {
	r, err := builtIn(t).Answer(fold(128, 363, chunks(64), params()))
	warns := slices.ContainsFunc(r.Messages(),
		func(note string) bool { return strings.HasPrefix(note, "set exactly this cap") })
	if err != nil || r.Quota >= 69390*mib || !warns {
		t.Errorf("one batch size gets %s, and the notes %q: %v", r.Quota, r.Messages(), err)
	}
}

func TestBuiltInLoops(t *testing.T) {
	a := builtIn(t)
	checkAnswers(t, []question{
		{"a shorter input may need more", a, fold(0, 1, lengths(383, 384, 1), times(1), chunks(128), emptying), ""},
		{"too many shorter inputs to replay each", a, fold(0, 1, lengths(507, 512, 1), times(1), chunks(128), emptying), ""},
		{"batches with an emptied cache", a, fold(0, 4, lengths(60, 60, 1), times(1), emptying), ""},
	})
}

func TestBuiltInRemedies(t *testing.T) {
	a := builtIn(t)
	checkAnswers(t, []question{
		{"float32 on a small card", a, fold(300, 1, params("recycles=0", "stem=float32"), memory(12000), advise), ""},
		{"a long protein", a, fold(900, 1, memory(20000), advise), ""},
	})
}

func TestIfNoBuiltInRemedyFitsTheClosestIsNamed(t *testing.T) {
	r, err := builtIn(t).Answer(fold(300, 1, memory(6000), advise)) // less than the weights
	if remedies := r.Advice.Remedies; err != nil || len(remedies) != 1 || !remedies[0].TooLarge || !strings.Contains(remedies[0].Flags, "--chunk-size 64") {
		t.Errorf("got %+v, want one remedy with chunks of 64 that is still too large: %v", remedies, err)
	}
}

func TestBuiltInSearches(t *testing.T) {
	a := builtIn(t)
	checkSearches(t, []search{
		{"a length", a, fold(0, 1), 12000, ""},
		{"a batch", a, fold(100, 0), 9000, ""},
		{"a length in chunks", a, fold(0, 1, chunks(128)), 8600, ""},
		{"nothing fits", a, fold(0, 1, advise, process), 4000, "nothing_fits"},
		{"no batch fits", a, fold(900, 0, advise, process), 4000, "nothing_fits"},
	})
}

func TestBuiltInChangesThatAllowALargerSize(t *testing.T) {
	checkSearches(t, []search{{"a length", builtIn(t), fold(0, 1, advise, process), 16000, ""}})
}

func TestOtherLoadingsThatAFleetHasMeasured(t *testing.T) {
	loaded := func(need int, p ...string) *registry.Record {
		return cell(100, 1, ofWorkload(workloads.ESMFold, p...), recorded(700), certified(need))
	}
	a := fleetOf(loaded(1000, "stem=bfloat16"), loaded(3000, "stem=float32"), loaded(2000, "stem=bfloat16", "convert=gpu"))
	ask := func(length int, edits ...jobEdit) answer.Job {
		return job(length, 1, append(edits, workload(workloads.ESMFold), advise)...)
	}
	checkAnswers(t, []question{
		{"16 bits", a, ask(100, memory(3000)), "boundary 1000 1010 1726"},
		{"float32", a, ask(100, params("stem=float32")), "boundary 3000 3030 3746"},
		{"halved on the GPU", a, ask(100, params("stem=bfloat16", "convert=gpu")), "boundary 2000 2020 2736"},
	})
}

func TestOtherLoadingsAreEstimatedOnlyFromAKnownReserve(t *testing.T) {
	esmfold := ofWorkload(workloads.ESMFold, "recycles=0", "stem=float32")
	for tested, want := range map[*registry.Record]int{cell(20, 1, esmfold, recorded(700), certified(14000)): 2, cell(20, 1, esmfold, certified(14000)): 0} {
		r, err := fleetOf(tested).Answer(fold(20, 1, torch(""), advise))
		if err != nil || len(r.Advice.OtherLoadings) != want {
			t.Errorf("with a reserve of %s: %+v, want %d other loadings: %v",
				r.Reserve, r.Advice.OtherLoadings, want, err)
		}
	}
}

func TestOtherLoadingsOfALoopAreEstimatedFromItsLongestInput(t *testing.T) {
	a := builtIn(t)
	loop := func(edits ...jobEdit) answer.Job {
		return fold(0, 1, append(edits, lengths(20, 20, 1), times(1), emptying, advise, conf(expands))...)
	}
	checkAnswers(t, []question{{"16 bits", a, loop(memory(12000)), ""}, {"too large for the card", a, loop(memory(8000)), ""}})
}

func TestAFleetOfH200sGetsTheBuiltInMarginsForOtherCards(t *testing.T) {
	measuredOn := func(name string, outside int) quota.Adviser {
		return fleetOf(cell(100, 1, ofWorkload(workloads.ESMFold), onGPU(name), recorded(outside), certified(9000)))
	}
	onT4 := job(100, 1, workload(workloads.ESMFold), func(j *answer.Job) {
		j.CardName = "T4"
		j.CardMemory = 14908 * mib
	})
	checkAnswers(t, []question{
		{"a T4 has a smaller context", measuredOn(workloads.GPU, 700), onT4, ""},
		{"but never less than none", measuredOn(workloads.GPU, 100), onT4, ""},
		{"another fleet gets the usual share", measuredOn(ownGPU, 700), onT4, "boundary 9000 9362 10078"},
	})
}

func TestAFleetUsesTheBuiltInModelIfItAgrees(t *testing.T) {
	needing := func(need int) quota.Adviser {
		return fleetOf(cell(200, 1, ofWorkload(workloads.ESMFold, "recycles=0"), recorded(700), certified(need)))
	}
	checkAnswers(t, []question{
		{"it agrees", needing(8824), fold(100, 1), "program 8400 8508 9224"},
		{"it does not", needing(9400), fold(100, 1), "neighbour 9400 9988 10704"},
		{"above the swept range", needing(8824), fold(201, 1), "not_covered"},
	})
}

func TestAFleetBorrowsALargerSize(t *testing.T) {
	a := fleetOf(cell(100, 1, ofWorkload(workloads.ESMFold, "recycles=0", "model=esmfold_v1"), from(proto.OriginSimulated), recorded(700), certified(8400)))
	a.BuiltIn = openBuiltIn
	checkSearches(t, []search{{"beyond its sweep", a, fold(0, 1, advise, torch("")), 10000, "100 domain"}})
}

func TestAFleetsOwnRemedyComesBeforeABorrowedOne(t *testing.T) {
	swept := func(length, need int, edits ...recordEdit) *registry.Record {
		return cell(length, 1, append(edits, ofWorkload(workloads.ESMFold, "recycles=0", "model=esmfold_v1"), recorded(700), certified(need))...)
	}
	a := fleetOf(swept(100, 8400), swept(900, 44000), swept(300, 9000, withConf(expands)))
	a.BuiltIn = openBuiltIn
	l, err := a.FindLargest(fold(0, 1, advise, torch("")).Question, 10000*mib)
	if remedies := l.At.Advice.Remedies; err != nil || l.LimitedBy != "quota" || len(remedies) != 1 || remedies[0].Value != 300 {
		t.Errorf("the fleet has run length 300 with expandable segments, but suggests %+v: %v", remedies, err)
	}
}

func TestAFleetBorrowsFromTheBuiltInData(t *testing.T) {
	esmfold := func(r ...recordEdit) quota.Adviser {
		a := fleetOf(cell(900, 1, append([]recordEdit{ofWorkload(workloads.ESMFold, "recycles=0", "stem=bfloat16"), recorded(700)}, r...)...))
		a.BuiltIn = openBuiltIn
		return a
	}
	checkAnswers(t, []question{
		{"a remedy that it has not swept", esmfold(certified(44000)), fold(900, 1, advise, torch("")), ""},
		{"a rough answer that fits", esmfold(certified(12000)), fold(200, 1, advise, torch("")), ""},
		{"a size that it knows only roughly", esmfold(certified(44000)), fold(200, 1, advise, torch("")), ""},
	})
}

func TestASmallReserveForExpandableSegments(t *testing.T) {
	small := func(reserve string) string { return expands + ",expandable_segments_reserve:" + reserve }
	esmfold := func(length int, reserve, card string) answer.Job {
		return fold(length, 1, torch("2.16"), conf(small(reserve)), gpu(card))
	}
	const reserve = "0.5G"
	swept := fleetOf(cell(100, 1, withConf(small(reserve)), recorded(700), certified(1000), onTorch("2.16.0")))
	unswept := one(traced(700), certified(1000), onTorch("2.16.0"))
	for name, c := range map[string]struct {
		fleet     quota.Adviser
		job       answer.Job
		isRefused bool
	}{
		"a tensor above a share of the card": {builtIn(t), esmfold(800, "0.2", "RTX 5090"), true},
		"the same share of a larger card":    {builtIn(t), esmfold(800, "0.2", "H200"), false},
		"a tensor above a size":              {builtIn(t), esmfold(800, "6G", "H200"), true},
		"small tensors":                      {builtIn(t), esmfold(100, "0.2", "RTX 5090"), false},
		"too large to replay":                {builtIn(t), esmfold(6000, "40G", "H200"), true},
		"a size that has passed with it":     {swept, job(100, 1, conf(small(reserve))), false},
		"a size that has not":                {unswept, job(100, 1, conf(small(reserve))), true},
		"a reserve above the boundary":       {unswept, job(100, 1, conf(small("40G"))), false},
	} {
		_, err := c.fleet.Answer(c.job)
		isExplained := err != nil && strings.Contains(err.Error(), "expandable_segments_reserve")
		if (err != nil) != c.isRefused || isExplained != c.isRefused {
			t.Errorf("%s: %v", name, err)
		}
	}
}
