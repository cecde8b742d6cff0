package recommend_test

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/internal/advice/recommend"
	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/fit"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// one returns a fleet that has recorded length 100, and knows what the edits add.
func one(edits ...recordEdit) quota.Adviser {
	return fleetOf(cell(100, 1, append([]recordEdit{recorded(700)}, edits...)...))
}

func TestMeasuredAndPredictedSizes(t *testing.T) {
	here, tested := job(100, 1), cell(100, 1, recorded(700), certified(1000))
	withBand := func(p *proto.Prediction) { p.FailBands = []proto.Band{{From: 1008 * mib, To: 1020 * mib}} }
	fellBack := func(r *registry.Record) {
		r.Prediction = &proto.Prediction{Lesson: &proto.Lesson{Kind: proto.LessonWorkspace, Said: proto.Boundary{Boundary: 1150 * mib}}}
		settled(proto.CellAdaptive, 1000)(r)
	}
	checkAnswers(t, []question{
		{"smaller workspaces on a real GPU", one(passedAt(1148), fellBack), here, "boundary 1000 1160 1876"},
		{"smaller workspaces on a virtual GPU", one(underDriver("0.0.0-virtual"), passedAt(1148), fellBack), here, "boundary 1000 1160 1876"},
		{"smaller workspaces twice", one(underDriver("0.0.0-virtual"), passedAt(1190), passedAt(1148), fellBack), here, "boundary 1000 1200 1916"},
		{"certified", one(traced(100), passedAt(1000), passedAt(1000), passedAt(998), failedAt(998), failedAt(996), certified(1000), noRetryFrom(1200)), here, "boundary 1000 1010 1726"},
		{"bisected", one(settled(proto.CellBisected, 1000)), here, "boundary 1000 1010 1726"},
		{"adaptive", one(settled(proto.CellAdaptive, 1000), lastRun(func(r *registry.Run) { r.Meters.ForwardSeconds = 2 })), here, "boundary 1000 1010 1726"},
		{"never recorded", fleetOf(cell(100, 1, passedAt(1000), certified(1000))), here, "boundary 1000 1010 0"},
		{"a large margin", one(certified(1000)), job(100, 1, margin(320)), "boundary 1000 1320 2036"},
		{"a rule of thumb at the need", one(certified(1320)), job(100, 1, margin(0)), "boundary 1320 1320 2036"},
		{"a rule of thumb within the margin", one(certified(1340)), job(100, 1, margin(20)), "boundary 1340 1360 2076"},
		{"a rule of thumb far too low", one(certified(2000)), here, "boundary 2000 2020 2736"},
		{"the finer search counts", fleetOf(tested, cell(100, 1, inSteps(64), certified(1024))), here, "boundary 1000 1010 1726"},
		{"a coarse search", fleetOf(cell(100, 1, inSteps(64), recorded(700), certified(1024))), here,
			"boundary 1024 1036 1752"},
		{"other settings do not count", fleetOf(tested, cell(100, 1, withConf(expands), certified(3000))), here, "boundary 1000 1010 1726"},
		{"the higher of two searches counts", fleetOf(tested, cell(100, 1, func(r *registry.Record) { r.Cell.CUDA = "13" }, certified(1200))), here, "boundary 1200 1212 1928"},
		{"a predicted fail band", one(predicted(1000, withBand), certified(1000)), here, "boundary 1000 1024 1740"},
		{"predicted from its recording", one(predicted(1000)), here, "prediction 1000 1010 1726"},
		{"predicted by a model", fleetOf(cell(100, 1, predicted(1000, byModel)), cell(50, 1, recorded(700))), here, "prediction 1000 1034 1750"},
		{"the rule of thumb takes a predicted peak", fleetOf(cell(100, 1, predicted(1000, byModel), certified(1000))), here, "boundary 1000 1010 0"},
		{"the newest run names the torch", fleetOf(cell(50, 1, recorded(700), lastRun(func(r *registry.Run) { r.Index, r.Stack.Torch = 9, "2.0.1" })), cell(100, 1, withConf(expands), recorded(700), certified(1000))), job(100, 1, conf(expands)), "bad_request"},
		{"settled as predicted", one(settled(proto.CellPredicted, 1000)), here, "prediction 1000 1010 1726"},
		{"a refused prediction", one(predicted(1000, func(p *proto.Prediction) { p.Refused = "why" })), here, "not_covered"},
		{"settled without a need", one(predicted(1000), certified(0)), here, "not_covered"},
		{"tested on the named torch", one(passedAt(1000), certified(1000)), job(100, 1, torch("2.11")), "boundary 1000 1010 1726"},
		{"tested on another torch", one(passedAt(1000), certified(1000)), job(100, 1, torch("2.15")), "prediction 1000 1034 1750"},
		{"tested after an upgrade", one(passedAt(1000), lastRun(func(r *registry.Run) { r.Stack.Torch = "2.15.0" }), passedAt(1000), certified(1000)), job(100, 1, torch("2.15")), "boundary 1000 1010 1726"},
		{"each torch has its own need", fleetOf(tested, cell(100, 1, func(r *registry.Record) { r.Cell.Torch = "2.15" }, passedAt(800), onTorch("2.15.0"), certified(800))), job(100, 1, torch("2.15")), "boundary 800 808 1524"},
		{"simulated", one(from(proto.OriginSimulated), certified(1000), lastRun(func(r *registry.Run) { r.Meters.ForwardSeconds = 2 })), here, "boundary 1000 1010 1726"},
	})
}

func TestLimitsOfAnotherKind(t *testing.T) {
	// The other sizes held between 600 and 700 MiB outside the allocator. A conversion takes the safe end.
	among := func(edits ...recordEdit) quota.Adviser {
		return fleetOf(cell(100, 1, edits...), cell(50, 1, recorded(600)), cell(60, 1, recorded(700)))
	}
	band := func(r *registry.Record) {
		r.Settled.Boundary.FailBands = []proto.Band{{From: 900 * mib, To: 910 * mib}}
	}
	both := fleetOf(cell(100, 1, recorded(700), settled(proto.CellPredicted, 2000)), cell(100, 1, ofProcess, certified(1700)))
	checkAnswers(t, []question{
		{"allocator to process", among(certified(1000), noRetryFrom(1200), band), job(100, 1, process), "translated 1700 1010 1726"},
		{"process to allocator", among(ofProcess, certified(1600)), job(100, 1), "translated 1000 1026 1742"},
		{"process to device", among(ofProcess, certified(1700)), job(100, 1, device), "translated 1700 1010 1726"},
		{"expandable segments", among(withConf(expands), certified(1000)), job(100, 1, process, conf(expands)), "translated 1700 1030 1746"},
		{"a test beats a prediction", both, job(100, 1, device), "translated 1700 1010 1726"},
		{"a recording is nothing to convert", one(), job(100, 1, process), "not_covered"},
		{"nothing to convert with", fleetOf(cell(100, 1, certified(1000))), job(100, 1, process), "not_covered"},
		{"bisected for the process", one(ofProcess, settled(proto.CellBisected, 1700)), job(100, 1, process), "boundary 1700 1010 1726"},

		{"a failure below the need", among(predicted(1000), failedAt(998)), job(100, 1), "prediction 1000 1010 1726"},
		{"a failure at the need", among(predicted(1000), failedAt(1000), failedAt(900)), job(100, 1), "prediction 1002 1066 1782"},
		{"a failure above a tested need", among(failedAt(1198), certified(1000), noRetryFrom(1200)), job(100, 1), "boundary 1200 1212 1928"},
		{"a failure above the limit without retries", among(failedAt(1198), certified(1000), noRetryFrom(1100)), job(100, 1), "boundary 1200 1212 1928"},
		{"a failure on another torch", among(predicted(1000), failedAt(1198)), job(100, 1, torch("2.15")), "prediction 1000 1010 1726"},
		{"a failure of the process", fleetOf(cell(100, 1, recorded(700), predicted(1000)), cell(100, 1, ofProcess, failedAt(1898))), job(100, 1), "prediction 1200 1272 1988"},
		{"a failure of the allocator", fleetOf(cell(100, 1, ofProcess, recorded(700), predicted(1700)), cell(100, 1, failedAt(1298))), job(100, 1, process), "prediction 2000 1414 2130"},
		{"a failure that cannot be converted", fleetOf(cell(100, 1, predicted(1000)), cell(100, 1, ofProcess, failedAt(1898))), job(100, 1), "prediction 1000 1010 0"},
		{"a test beats a converted failure", fleetOf(cell(100, 1, recorded(700), certified(1000)), cell(100, 1, ofProcess, failedAt(1898))), job(100, 1), "boundary 1000 1010 1726"},
	})
}

// At length 128 the toy job needs 300 + 128 + 64 = 492 MiB, and at length 256 it needs 300 + 256 + 256 = 812 MiB.
func TestReplays(t *testing.T) {
	agreeing := func() quota.Adviser { return fleetOf(cell(256, 1, recorded(700), certified(812))) }
	traceOf128 := func(edits ...recordEdit) quota.Adviser {
		return fleetOf(cell(128, 1, append([]recordEdit{recorded(700), traced(128)}, edits...)...))
	}
	upgraded := withModels(agreeing(), func(p *registry.Program) { p.Stale = "old torch" })
	newer := cell(1, 1).Cell
	newer.Torch = "2.11.0"
	upgraded.View.Programs[registry.FamilyOf(proto.OriginMeasured, newer)] = &registry.Program{Digest: "single", Domains: []registry.ProgramDomain{{SeqLen: proto.Range{32, 512}, Batch: proto.Range{1, 1}}}}
	checkAnswers(t, []question{
		{"a recording", traceOf128(), job(128, 1), "recording 492 498 1214"},
		{"a recording, for the process", traceOf128(), job(128, 1, process), "recording 1192 498 1214"},
		{"a recording that a test confirms", traceOf128(certified(492)), job(128, 1, process), "recording 1192 498 1214"},
		{"a recording that a test contradicts", traceOf128(certified(600)), job(128, 1, process), "translated 1300 606 1322"},
		{"a recording with garbage collection", traceOf128(certified(600)), job(128, 1, process, conf("garbage_collection_threshold:0.6")), "recording 1192 498 1214"},
		{"a recording without the process's peak", traceOf128(lastRun(func(r *registry.Run) { r.Meters.ProcessPeak = nil })), job(128, 1, process), "not_covered"},
		{"a lost recording", traceOf128(traced(0)), job(128, 1), "not_covered"},
		{"a second recording needs more", traceOf128(recorded(700), traced(256), certified(492)), job(128, 1), "boundary 492 818 1534"},
		{"a model", withModels(fleetOf(cell(64, 1, recorded(700)), cell(256, 1, recorded(700), certified(812)))), job(128, 1), "program 492 522 1238"},
		{"a model below the swept range", withModels(agreeing()), job(128, 1), "program 492 548 1264"},
		{"a model of batches", withModels(agreeing()), job(128, 2), "program 684 752 1468"},
		{"a model after an upgrade", upgraded, job(128, 1), "program 492 548 1264"},
		{"a model that misses a test", withModels(fleetOf(cell(256, 1, recorded(700), certified(1000)))), job(128, 1), "neighbour 1000 1384 2100"},
		{"a model that misses a prediction", withModels(fleetOf(cell(256, 1, recorded(700), predicted(1000), certified(812)))), job(128, 1), "neighbour 1000 1384 2100"},
		{"a model that misses a recorded size", withModels(fleetOf(cell(256, 1, recorded(700), settled(proto.CellPredicted, 1000)))), job(128, 1), "neighbour 1000 1384 2100"},
		{"a stale model", withModels(agreeing(), func(p *registry.Program) { p.Stale = "changed" }), job(128, 1), "neighbour 812 1102 1818"},
		{"a lost model", withModels(agreeing(), func(p *registry.Program) { p.Digest = "lost" }), job(128, 1), "neighbour 812 1102 1818"},
		{"beyond the model", withModels(agreeing()), job(600, 1), "not_covered"},
	})
}

func checkedBy(m proto.LimitModel) func(*proto.Coefficients) {
	return func(c *proto.Coefficients) { c.Model, _ = json.Marshal(m) }
}

// curves fits the peaks of a job that reserves a fixed amount and about 2 MiB for each token, and 700 MiB more in all.
func curves(t *testing.T, origin proto.Origin, fixed int, targets ...fit.Target) (formulas []proto.Coefficients) {
	var points []fit.Point
	for i, length := range []int{32, 64, 128, 192, 256, 384, 512} {
		peak := int64(bytesOf(fixed + 2*length + i%2*4))
		points = append(points, fit.Point{SeqLen: length, Batch: 1, Allocated: peak - 20<<20, Reserved: peak, Process: peak + 700<<20, Weights: 300 << 20, Context: 500 << 20})
	}
	models, err := fit.Fit(points, fit.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range models {
		c := linear(string(m.Target), 0, 0)
		c.Origin, c.Terms, c.Domain = origin, nil, proto.Domain{SeqLen: m.Domain.SeqLen, Batch: m.Domain.Batch}
		for _, term := range m.Terms {
			c.Terms = append(c.Terms, proto.Term(term))
		}
		if c.Model, _ = json.Marshal(m); slices.Contains(targets, m.Target) {
			formulas = append(formulas, c)
		}
	}
	return formulas
}

func TestFormulasAndUpperBounds(t *testing.T) {
	low, high := curves(t, proto.OriginMeasured, 400, fit.Reserved, fit.Process), curves(t, proto.OriginMeasured, 900, fit.Reserved)
	imported := withFormulas(fleetOf(), 1, curves(t, proto.OriginImported, 400, fit.Allocated, fit.Reserved)...)
	fitted := func(formulas ...proto.Coefficients) quota.Adviser {
		return withFormulas(fleetOf(cell(256, 1, recorded(700), certified(812))), 5, formulas...)
	}
	stored := func(formulas ...proto.Coefficients) quota.Adviser {
		return withFormulas(fleetOf(cell(256, 1, recorded(700))), 5, formulas...)
	}
	otherTorch := func(c *proto.Coefficients) { c.Group.Torch = "2.15.0" }
	forProcess := func(c *proto.Coefficients) { c.QuotaKind = proto.QuotaProcess }
	extrapolate := func(j *answer.Job) { j.Extrapolate = true }
	checkAnswers(t, []question{
		{"a stored cap formula has its margins", stored(linear("cap", 400, 2)), job(128, 1), "coefficients 656 656 1372"},
		{"a cap formula, for the process", stored(linear("cap", 400, 2, checkedBy(proto.LimitModel{Checked: &proto.Checked{Runs: 12}}))), job(128, 1, process), "coefficients 1372 656 1372"},
		{"a cap formula without a recording", withFormulas(fleetOf(), 5, linear("cap", 400, 2)), job(128, 1, process), "not_covered"},
		{"a failure above a cap formula", withFormulas(fleetOf(cell(256, 1, recorded(700)), cell(128, 1, failedAt(1282))), 5, linear("cap", 400, 2)), job(128, 1, process), "coefficients 2000 1384 2100"},
		{"the formula of the job's torch", withFormulas(stored(linear("cap", 400, 2)), 9, linear("cap", 500, 2, otherTorch)), job(128, 1), "coefficients 656 656 1372"},
		{"the formula of the named torch", withFormulas(stored(linear("cap", 400, 2)), 1, linear("cap", 500, 2, otherTorch)), job(128, 1, torch("2.15")), "coefficients 756 756 1472"},
		{"the formula of the job's kind", withFormulas(stored(linear("cap", 400, 2)), 9, linear("cap", 500, 2, forProcess)), job(128, 1), "coefficients 656 656 1372"},
		{"a formula does not change an estimate", fitted(linear("cap", 400, 2)), job(128, 1), "neighbour 812 1102 1818"},
		{"nor a model's margins", withModels(fitted(linear("cap", 372, 1))), job(128, 1), "program 492 548 1264"},
		{"a formula below a model's boundary gets a warning", withModels(fitted(linear("cap", 300, 1))), job(128, 1), "program 492 548 1264"},

		{"an estimate comes before a curve", fitted(low...), job(128, 1), "neighbour 812 1102 1818"},
		{"a curve above the largest cell", fitted(high...), job(300, 1), ""},
		{"a curve of the process", fitted(low...), job(300, 1, process), ""},
		{"beyond a curve", fitted(low...), job(600, 1), "outside_domain"},
		{"beyond a curve, on request", fitted(low...), job(600, 1, extrapolate), ""},
		{"below a curve, on request", fitted(low...), job(10, 1, extrapolate), "neighbour 812 1102 1818"},
		{"far beyond a curve", fitted(low...), job(1e6, 1e5, extrapolate), "outside_domain"},
		{"a curve without error estimates", fitted(linear("reserved", 400, 2)), job(300, 1), "bad_request"},
		{"a curve without terms", fitted(linear("reserved", 400, 2, func(c *proto.Coefficients) { c.Terms = nil })), job(300, 1), "outside_domain"},
		{"imported curves", imported, job(128, 1), ""},
		{"an imported curve of the process alone", withFormulas(fleetOf(), 1, curves(t, proto.OriginImported, 400, fit.Process)...), job(128, 1), "not_covered"},
		{"imported curves, for the process", imported, job(128, 1, process), "not_covered"},
	})
}

func TestWhichResultsAJobMeans(t *testing.T) {
	at := func(need int, edits ...recordEdit) *registry.Record {
		return cell(100, 1, append(edits, recorded(700), certified(need))...)
	}
	gpus := fleetOf(at(1000), at(2000, onGPU("NVIDIA A100-SXM4-80GB")), at(3000, onGPU("NVIDIA A100")))
	variantOfCard := fleetOf(at(1000, onGPU("NVIDIA GeForce RTX 3090 Ti")))
	variants := fleetOf(at(1000, ofWorkload("toy", "size=small")), at(2000, ofWorkload("toy", "size=large")))
	drivers, origins := fleetOf(at(1000), at(2000, underDriver("590.1"))), fleetOf(at(1000), at(2000, from(proto.OriginSimulated), underDriver("590.1")))
	inSweep := func(id proto.MatrixID) recordEdit {
		return func(r *registry.Record) { r.Sweeps = []proto.MatrixID{id} }
	}
	edited := fleetOf(at(1000, ofWorkload("toy", `command=["old"]`), inSweep("first")), at(2000, ofWorkload("toy", `command=["new"]`), inSweep("second")))
	edited.View.Sweeps = map[proto.MatrixID]*registry.Sweep{"first": {Submission: registry.Submission{Index: 1}}, "second": {Submission: registry.Submission{Index: 2}}}
	checkAnswers(t, []question{
		{"no fleet", fleetOf(), job(100, 1), "not_covered"},
		{"a sweep has only begun", fleetOf(cell(100, 1)), job(100, 1), "not_covered"},
		{"another workload", drivers, job(100, 1, workload("other")), "not_covered"},
		{"formulas count as finished", withFormulas(fleetOf(cell(100, 1, ofWorkload("begun"), recorded(700))), 1, linear("cap", 400, 2)), job(100, 1, workload("other")), "not_covered"},
		{"several GPUs", gpus, job(100, 1), "ambiguous"},
		{"a short name", gpus, job(100, 1, gpu("4090")), "boundary 1000 1010 1726"},
		{"a word of a name", gpus, job(100, 1, gpu("sxm4")), "boundary 2000 2020 2736"},
		{"an exact name", gpus, job(100, 1, gpu("NVIDIA A100")), "boundary 3000 3030 3746"},
		{"words that name another card", variantOfCard, job(100, 1, gpu("RTX 3090")), "not_covered"},
		{"the full name of another card", variantOfCard, job(100, 1, gpu("NVIDIA GeForce RTX 3090")), "not_covered"},
		{"words that name this card", variantOfCard, job(100, 1, gpu("3090 Ti")), "boundary 1000 1010 1726"},
		{"a blank name", one(certified(1000)), job(100, 1, gpu(" ")), "not_covered"},
		{"another GPU", gpus, job(100, 1, gpu("T4")), "not_covered"},
		{"several drivers", drivers, job(100, 1), "boundary 2000 2020 2736"},
		{"one of the drivers", drivers, job(100, 1, driver("590.1")), "boundary 2000 2020 2736"},
		{"another driver", drivers, job(100, 1, driver("600.1")), "unknown_driver"},
		{"several variants", variants, job(100, 1), "ambiguous"},
		{"one of the variants", variants, job(100, 1, params("size=large")), "boundary 2000 2020 2736"},
		{"another variant", variants, job(100, 1, params("size=huge")), "not_covered"},
		{"another chunk size", drivers, job(100, 1, chunks(64)), "not_covered"},
		{"other variables",
			drivers, job(100, 1, func(j *answer.Job) { j.Env = map[string]string{"A": "b"} }), "not_covered"},
		{"measured comes first", origins, job(100, 1), "boundary 1000 1010 1726"},
		{"simulated on request", origins, job(100, 1, origin(proto.OriginSimulated)), "boundary 2000 2020 2736"},
		{"a driver of another origin", origins, job(100, 1, driver("590.1")), "unknown_driver"},
		{"an edited command", edited, job(100, 1), "boundary 2000 2020 2736"},
	})
}

func TestSeveralDrivers(t *testing.T) {
	// Driver 590.1 has run only length 100. It needs 20 MiB more in the allocator, and 40 MiB more outside.
	old := records{cell(100, 1, recorded(700), certified(1300), noRetryFrom(1400)), cell(50, 1, recorded(700), certified(800)), cell(200, 1, recorded(700), certified(3300), noRetryFrom(4000))}
	beside := func(newer ...*registry.Record) quota.Adviser { return fleetOf(slices.Concat(old, newer)...) }
	next := underDriver("590.1")
	rollout := beside(cell(100, 1, next, recorded(740), onTorch("2.9.0"), certified(1320), noRetryFrom(1500), lastRun(func(r *registry.Run) { r.Meters.DeviceTotal = new(23950 * mib) })))
	between := func(at50, at100 int) quota.Adviser {
		return beside(cell(70, 1, certified(1000)), cell(50, 1, next, recorded(700), certified(at50)), cell(100, 1, next, recorded(700), certified(at100)))
	}
	online := rollout
	online.Agents = func() []proto.AgentInfo {
		return []proto.AgentInfo{{Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: ownGPU, Driver: "580.1"}},
			{Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: "T4", Driver: "1"}}, {Origin: proto.OriginSimulated, Stack: proto.Stack{GPU: ownGPU, Driver: "2"}}}
	}
	all := driver("all")
	checkAnswers(t, []question{
		{"measured under both", rollout, job(100, 1, all), "boundary 1320 1334 2090"},
		{"a smaller size gets the whole change", rollout, job(50, 1, all), "boundary 800 828 1584"},
		{"a larger size gets it scaled without the weights", rollout, job(200, 1, all), "boundary 3300 3394 4150"},
		{"for the process", rollout, job(200, 1, all, process), ""},
		{"a short version", rollout, job(100, 1, driver("590")), "boundary 1320 1334 2090"},
		{"an unmeasured driver", beside(), job(100, 1, driver("580.1,600.1")), "boundary 1300 1314 2030"},
		{"only drivers in service", online, job(100, 1, all), "boundary 1300 1314 2030"},
		{"one needs more inside, the other outside", beside(cell(100, 1, next, recorded(800), certified(1200))), job(100, 1, all), "boundary 1300 1314 2130"},
		{"a saving is not passed on", beside(cell(100, 1, next, recorded(600), certified(1200))), job(200, 1, driver("590")), "boundary 3300 3334 4050"},
		{"the largest pair gives the scale", beside(cell(50, 1, next, recorded(700), certified(830)), cell(100, 1, next, recorded(700), certified(1320))), job(200, 1, driver("590")), "boundary 3300 3394 4110"},
		{"a size between two pairs gets the larger pair's change", between(810, 1340), job(70, 1, driver("590")), "boundary 1000 1050 1766"},
		{"or the smaller pair's, if that is more", between(840, 1310), job(70, 1, driver("590")), "boundary 1000 1050 1766"},
		{"a pair that needs only the weights", fleetOf(cell(1, 1, recorded(700), certified(300)), cell(200, 1, certified(3300)), cell(1, 1, next, recorded(700), certified(320))), job(200, 1, driver("590")), "boundary 3300 3554 4270"},
		{"only the context is known", beside(cell(70, 1, next, recorded(740))), job(200, 1, driver("590")), "boundary 3300 3334 4090"},
		{"pairs of process limits", fleetOf(cell(100, 1, ofProcess, recorded(700), certified(2000)), cell(50, 1, ofProcess, recorded(700), certified(1500)),
			cell(100, 1, ofProcess, next, recorded(740), certified(2060))), job(50, 1, driver("590"), process), "boundary 1500 828 1584"},
		{"another workload's change is not scaled", beside(cell(9, 1, ofWorkload("other"), certified(500)), cell(9, 1, ofWorkload("other"), next, certified(520))), job(200, 1, all), "boundary 3300 3354 4070"},
		{
			"an untested estimate of its own gives way to a run under another driver",
			beside(cell(300, 1, next, recorded(700), certified(2000))),
			job(200, 1, driver("590")),
			"boundary 3300 3334 4050",
		},
		{"a loose answer of its own that is higher", beside(cell(300, 1, next, recorded(700), certified(9000))), job(200, 1, driver("590")), "boundary 3300 3334 4050"},
		{"a failure of its own", beside(cell(300, 1, next, recorded(700), certified(9000)), cell(200, 1, next, failedAt(9998))), job(200, 1, driver("590")), "neighbour 10000 15474 16190"},
		{"the older driver lacks a recording", fleetOf(cell(100, 1, certified(1300)), cell(200, 1, certified(3300)), cell(100, 1, next, recorded(740), certified(1320))), job(200, 1, all), "boundary 3300 3386 0"},
		{"the newer driver lacks a recording", beside(cell(100, 1, next, certified(1320))), job(100, 1, all), "boundary 1300 1334 2050"},
		{"the larger of two changes at one size", beside(cell(50, 2, certified(1300)), cell(50, 2, next, certified(1310)), cell(100, 1, next, certified(1320))), job(200, 1, driver("590")), "boundary 3300 3394 4110"},
		{"the smaller card and the higher limit without retries", beside(cell(100, 1, next, recorded(700), certified(1200), noRetryFrom(1500), lastRun(func(r *registry.Run) { r.Meters.DeviceTotal = new(23950 * mib) }))), job(100, 1, all), "boundary 1300 1314 2030"},
		{"a driver with only a formula", withFormulas(beside(), 1, linear("cap", 4000, 2, func(c *proto.Coefficients) { c.Group.Driver = "590.1" })), job(400, 1, driver("590")), "coefficients 4800 4800 0"},
		{"the most drivers", rollout, job(100, 1, driver(strings.Repeat("580,", 32))), "boundary 1300 1314 2030"},
		{"no driver covers the size", rollout, job(900, 1, all), "not_covered"},
		{"no driver covers the workload", rollout, job(100, 1, all, workload("other")), "not_covered"},
		{"the most useful refusal", withFormulas(beside(cell(900, 9, next, recorded(700))), 1, curves(t, proto.OriginMeasured, 400, fit.Reserved)...), job(900, 1, all), "outside_domain"},
		{"drivers of two GPUs", beside(cell(100, 1, next, onGPU("T4"), certified(900))), job(100, 1, all), "ambiguous"},
		{"drivers of two variants", beside(cell(100, 1, next, ofWorkload("toy", "a=b"), certified(900))), job(100, 1, all), "ambiguous"},
		{"no driver named", rollout, job(100, 1, driver(",")), "bad_request"},
	})
}

func TestUsableMemoryOfTheFleetsCard(t *testing.T) {
	// Older agents report NVML's total, 24500 MiB, in place of torch's.
	older := func(name string, free int) quota.Adviser {
		return fleetOf(cell(100, 1, onGPU(name), recorded(700), lastRun(func(r *registry.Run) {
			r.Meters.DeviceTotal, r.Meters.DeviceFreeBefore = &r.Card.Total, new(bytesOf(free))
		})))
	}
	for name, c := range map[string]struct {
		fleet       quota.Adviser
		given, want int
	}{
		"torch's total":                     {one(), 0, 24000},
		"less than that":                    {one(), 8000, 8000},
		"nvidia-smi's total":                {one(), 24000 + 1024, 24000},
		"a larger card":                     {one(), 24000 + 1026, 25026},
		"an idle card":                      {older("X", 24500-1024), 0, 23476},
		"an unknown card with a desktop":    {older("X", 20000), 0, 23476},
		"a known card with a desktop":       {older(ownGPU, 20000), 0, 24052},
		"a known idle card":                 {older(ownGPU, 23476), 0, 23476},
		"nothing known of the free memory":  {older("X", 0), 0, 24500},
		"no total, but a known model":       {fleetOf(cell(100, 1, passedAt(1000), certified(1000))), 0, 24052},
		"no total, and an unknown model":    {fleetOf(cell(100, 1, onGPU("X"), certified(1000))), 0, 0},
		"no total, but the user has an own": {fleetOf(cell(100, 1, onGPU("X"), certified(1000))), 900, 900},
	} {
		got, err := new(recommend.Index).Open(c.fleet.View).UsableMemory(job(1, 1, memory(c.given)).Question)
		if got != bytesOf(c.want) || (err != nil) != (c.want == 0) {
			t.Errorf("%s: %s, want %d MiB: %v", name, got, c.want, err)
		}
	}
}

func TestANewFitReplacesTheOldInAKeptIndex(t *testing.T) {
	a := fleetOf()
	for _, fixed := range []int{400, 300, 0} {
		if a.View.Coefficients = map[registry.GroupKey]*registry.CoefficientSet{}; fixed > 0 {
			a = withFormulas(a, 1, linear("cap", fixed, 0))
		}
		if r, err := a.Answer(job(100, 1)); r.AllocatorCap != bytesOf(fixed) {
			t.Errorf("the cap is %s, want %d MiB: %v", r.AllocatorCap, fixed, err)
		}
	}
}

func TestReplicasShareWhatIsFree(t *testing.T) {
	// Each copy takes 1726 MiB with a cap of 1010 MiB, and 100 MiB of the card were in use.
	for card, want := range map[int][3]int{0: {13, 23, 1462}, 3552: {2, 3, 0}, 3550: {1, 3, 1724}, 1824: {}} {
		r, err := one(certified(1000)).ReplicasOn(job(100, 1).Question, bytesOf(card))
		if got := [3]int{r.Replicas, r.WithoutContext, int(r.Left / mib)}; got != want || (err != nil) != (want[0] == 0) {
			t.Errorf("a card of %d MiB: copies, copies without a context and memory left are %v, want %v: %v", card, got, want, err)
		}
	}
}

func TestCompareGivesDifferencesAndTerms(t *testing.T) {
	second := func(c *proto.Coefficients) { c.Group.Driver = "590.1" }
	a := fleetOf(cell(100, 1, recorded(700), certified(1000)), cell(100, 1, underDriver("590.1"), recorded(740), certified(1200)), cell(100, 1, underDriver("600.1"), certified(1000)))
	a = withFormulas(withFormulas(a, 1, linear("reserved", 400, 2)), 2, linear("reserved", 400, 3, second))
	older, newer := job(100, 1, driver("580.1")).Question, job(100, 1, driver("590.1")).Question
	got, err := a.Compare(older, newer)
	want := []answer.TermPair{{Target: "reserved", Name: "weights", A: 400 * mib, B: 400 * mib},
		{Target: "reserved", Name: "BL", A: 200 * mib, B: 300 * mib, Apart: true}}
	if err != nil || got.Difference != 202*mib || got.Survive != 200*mib || got.Outside != 40*mib || !slices.Equal(got.Terms, want) {
		t.Errorf("differences %s, %s and %s with terms %v: %v", got.Difference, got.Survive, got.Outside, got.Terms, err)
	}
	unrecorded := job(100, 1, driver("600.1")).Question
	for _, pair := range [][2]answer.Question{{older, unrecorded}, {unrecorded, older}} {
		if got, err := a.Compare(pair[0], pair[1]); err != nil || got.Outside != 0 || len(got.Terms) != 0 {
			t.Errorf("without a recording, the difference outside is %s, with terms %v: %v", got.Outside, got.Terms, err)
		}
	}
}

func TestTermsAreApartOnlyIfTheirIntervalsAre(t *testing.T) {
	within := func(version string, lo, hi int) proto.Coefficients {
		return linear("reserved", 400, (lo+hi)/2, func(c *proto.Coefficients) {
			c.Group.Driver, c.Terms[1].Lo, c.Terms[1].Hi = version, float64(bytesOf(lo)), float64(bytesOf(hi))
		})
	}
	for other, want := range map[[2]int]bool{{1, 3}: true, {2, 4}: false, {5, 7}: false, {6, 8}: false, {7, 9}: true} {
		a := fleetOf(cell(100, 1, certified(1000)), cell(100, 1, underDriver("590.1"), certified(1000)))
		a = withFormulas(withFormulas(a, 1, within("580.1", 4, 6)), 2, within("590.1", other[0], other[1]))
		got, err := a.Compare(job(100, 1, driver("580.1")).Question, job(100, 1, driver("590.1")).Question)
		if err != nil || len(got.Terms) != 2 || got.Terms[1].Apart != want {
			t.Errorf("[4 6] and %v MiB for each token: %v, want apart to be %v: %v", other, got.Terms, want, err)
		}
	}
}

func TestAPredictionCitesTheLastChangeOfItsRecord(t *testing.T) {
	r, err := one(predicted(1000), func(r *registry.Record) { r.LastIndex = 42 }).Answer(job(100, 1))
	if err != nil || len(r.Evidence) == 0 || r.Evidence[0].Index != 42 {
		t.Errorf("the evidence is %+v, want the index 42: %v", r.Evidence, err)
	}
}

func TestRemarkNamesTheLimitThatAPredictionExceeds(t *testing.T) {
	upTo := func(most int) recordEdit { return func(r *registry.Record) { r.Search.Max = bytesOf(most) } }
	for i, c := range []struct {
		edits []recordEdit
		want  string
	}{
		{[]recordEdit{recorded(700), predicted(23300)}, ""},
		{[]recordEdit{recorded(700), predicted(23302)}, "does not fit the card, which has 24000 MiB"},
		{[]recordEdit{ofProcess, recorded(700), predicted(24000)}, ""},
		{[]recordEdit{predicted(1000), upTo(1000)}, ""},
		{[]recordEdit{predicted(1002), upTo(1000)}, "needs more than quota.max, which is 1000 MiB"},
	} {
		r := cell(100, 1, c.edits...)
		reports := []proto.CellReport{r.Report()}
		if fleetOf(r).Remark(reports); reports[0].Reason != c.want {
			t.Errorf("case %d: %q, want %q", i, reports[0].Reason, c.want)
		}
	}
}
