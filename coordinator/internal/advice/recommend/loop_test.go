package recommend_test

import (
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// lengths gives a job every step-th length of a range.
func lengths(first, last, step int) jobEdit {
	return func(j *answer.Job) {
		for length := first; length <= last; length += step {
			j.Lengths = append(j.Lengths, length)
		}
	}
}

func times(count int) jobEdit {
	return func(j *answer.Job) {
		j.Loop.Counts = map[int]int{}
		for _, length := range j.Lengths {
			j.Loop.Counts[length] = count
		}
	}
}

func keeping(results int) jobEdit   { return func(j *answer.Job) { j.Loop.KeepResults = results } }
func tokens(most int) jobEdit       { return func(j *answer.Job) { j.Loop.MaxTokens = most } }
func sorted(o answer.Order) jobEdit { return func(j *answer.Job) { j.Loop.Order = o } }
func emptying(j *answer.Job)        { j.Loop.EmptyCache = true }

func TestManyInputsInOneProcess(t *testing.T) {
	a, some := withModels(fleetOf(cell(256, 1, recorded(700), certified(812)))), lengths(64, 256, 8)
	wide := withModels(fleetOf(cell(256, 1, recorded(700), certified(812))), func(p *registry.Program) { p.Domains[0].Batch[1] *= p.Domains[0].Batch[1] })
	questions := []question{
		{"any order", a, job(0, 1, some), ""},
		{"one length", a, job(0, 1, lengths(256, 256, 1)), ""},
		{"for the process", a, job(0, 1, some, process), ""},
		{"longest first", a, job(0, 1, some, sorted(answer.LongestFirst)), ""},
		{"shortest first", a, job(0, 1, some, sorted(answer.ShortestFirst)), ""},
		{"no margin", a, job(0, 1, some, margin(0)), ""},
		{"an emptied cache", a, job(0, 1, some, emptying), ""},
		{"kept results", a, job(0, 1, some, keeping(5)), ""},
		{"kept results of known inputs", a, job(0, 1, some, times(2), keeping(3)), ""},
		{"batches", a, job(0, 2, some), ""},
		{"batches with an emptied cache", a, job(0, 8, some, emptying), ""},
		{"batches by tokens", a, job(0, 1, some, tokens(400)), ""},
		{"batches by tokens of known inputs", a, job(0, 1, some, times(3), tokens(400)), ""},
		{"batches by tokens with an emptied cache", a, job(0, 1, some, tokens(512), emptying), ""},
		{"expandable segments", a, job(0, 1, some, conf(expands)), ""},
		{"no retries allowed", a, job(0, 1, some, process, torch("2.15"), conf("throw_on_cudamalloc_oom:True")), ""},
		{"inputs below the model", a, job(0, 1, lengths(2, 256, 127)), ""},
		{"batches above the model", a, job(0, 1, lengths(40, 256, 54), tokens(520)), ""},
		{"far more inputs in a batch than were recorded", wide, job(0, 1, lengths(33, 33, 1), tokens(6633), emptying, memory(99000)), ""},
		{"a length that the model skips", chunkedFleet(), job(0, 1, chunks(2), lengths(127, 256, 129)), ""},
		{"too large for the card", a, job(0, 1, some, keeping(2), memory(1000)), ""},
		{"with advice", a, job(0, 1, some, advise), ""},
		{"kept results, with advice", a, job(0, 4, some, times(2), keeping(5), advise, memory(3000)), ""},
		{"tokens, with advice", a, job(0, 1, lengths(256, 512, 64), times(3), tokens(2048), advise), ""},
		{"nothing helps", a, job(0, 2, some, advise, memory(1000)), ""},
		{"beyond the model", a, job(0, 1, lengths(100, 9000, 8900)), ""},
		{"no model", one(certified(1000)), job(0, 1, some), "not_covered"},
		{"a model that misses a test", withModels(one(certified(1000))), job(0, 1, some), "not_covered"},
		{"a lost model", withModels(one(certified(1000)), func(p *registry.Program) { p.Digest = "lost" }), job(0, 1, some), "not_covered"},
		{"the most kept results", one(), job(0, 1, some, keeping(200)), "not_covered"},
		{"too many kept results", one(), job(0, 1, some, keeping(201)), "bad_request"},
		{"the most tokens", one(), job(0, 1, some, tokens(100000)), "not_covered"},
		{"too many tokens", one(), job(0, 1, some, tokens(100001)), "bad_request"},
		{"tokens and a batch size", a, job(0, 2, some, tokens(400)), "bad_request"},
	}
	checkAnswers(t, questions)

	// The plain loops must fit their caps when they run in the order of the file, and in the reverse order.
	family, _ := readModel("single")
	for _, q := range questions[:8] {
		r, _ := q.fleet.Answer(q.job)
		for _, order := range []answer.Order{answer.ShortestFirst, answer.LongestFirst} {
			var inputs []allocator.SeriesInput
			for _, length := range q.job.Lengths {
				if input := (allocator.SeriesInput{SeqLen: length, Batch: 1}); order == answer.ShortestFirst {
					inputs = append(inputs, input)
				} else {
					inputs = append([]allocator.SeriesInput{input}, inputs...)
				}
			}
			o := allocator.SeriesOptions{Limit: int64(r.AllocatorCap), Keep: r.Stream.KeepResults, KeepLast: !r.Stream.EmptyCache, EmptyCache: r.Stream.EmptyCache}
			run, err := family.Series(1, 0).ReplayInputs(inputs, o)
			isCovered := r.Stream.Order == order || r.Stream.Order == answer.AnyOrder
			if isCovered && (err != nil || run.OOM) {
				t.Errorf("%s: %s runs out of memory under %s: %v", q.name, order, proto.Bytes(o.Limit), err)
			}
		}
	}
}
