package recommend_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/coordinator/quota"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// search asks for the largest length, or for the largest batch if the job has none, that fits so many MiB.
type search struct {
	name  string
	fleet quota.Adviser
	job   answer.Job
	limit int
	want  string
}

func checkSearches(t *testing.T, searches []search) {
	t.Helper()
	var lines []string
	for _, s := range searches {
		l, err := s.fleet.FindLargest(s.job.Question, bytesOf(s.limit))
		got, details := fmt.Sprint(l.Value, " ", l.LimitedBy), fmt.Sprintf("takes %d of %d, %d tried", l.At.Quota/mib, l.Quota/mib, l.Asked)
		if refusal, ok := errors.AsType[*answer.Refusal](err); ok {
			got, details = string(refusal.Code), refusal.Error()
		}
		if l.Next != nil {
			details += fmt.Sprintf("; %d x %d takes %d", l.Next.SeqLen, l.Next.Batch, l.Next.Quota/mib)
		}
		if l.CoversUpTo != nil {
			details += fmt.Sprint("; covers up to ", *l.CoversUpTo)
		}
		for _, alt := range append(l.At.Advice.Remedies, l.At.Advice.OtherLoadings...) {
			details += fmt.Sprintf("; %s [%s]", alt.Describe(), alt.Flags)
		}
		if s.want != "" && got != s.want || l.At.Quota > l.Quota {
			t.Errorf("%s: got %q, want %q (%s)", s.name, got, s.want, details)
		}
		lines = append(lines, s.name+": "+got+" | "+details)
	}
	checkLines(t, lines)
}

func TestLargestSizeOfAFleet(t *testing.T) {
	// The formula gives a cap of 400 MiB plus 2 MiB for each token.
	type recordAt struct{ length, need int }
	fitted := func(tested ...recordAt) quota.Adviser {
		all := records{cell(20, 2, recorded(700))}
		for _, r := range tested {
			all = append(all, cell(r.length, 1, certified(r.need), checked(1, 9000)))
		}
		return withFormulas(fleetOf(all...), 1, linear("cap", 400, 2))
	}
	measured := fleetOf(cell(100, 1, recorded(700), certified(1000)), cell(200, 1, certified(2000)), cell(300, 1, certified(3000)), cell(100, 4, certified(4000)))
	length, batch := job(0, 1), job(100, 0)
	checkSearches(t, []search{
		{"exactly at the limit", fitted(), length, 1000, "300 quota"},
		{"one step less", fitted(), length, 998, "299 quota"},
		{"the first length", fitted(), length, 464, "32 quota"},
		{"the second length", fitted(), length, 466, "33 quota"},
		{"not even that", fitted(), length, 462, "nothing_fits"},
		{"the last but one", fitted(), length, 1422, "511 quota"},
		{"the formula ends", fitted(), length, 9000, "512 domain"},
		{"a batch", fitted(), batch, 1400, "5 quota"},
		{"the last batch", fitted(), job(512, 0), 9000, "8 domain"},
		{"a batch of the first length", fitted(), job(32, 0), 528, "2 quota"},
		{"a length of the last batch", fitted(), job(0, 8), 2000, "100 quota"},
		{"a batch beyond the formula", fitted(), job(0, 9), 9000, "not_covered"},
		{"the whole card", fitted(), job(0, 1, memory(1716)), 0, "300 quota"},
		{"a spike just below", fitted(recordAt{296, 1500}), length, 1000, "295 quota"},
		{"a spike further below", fitted(recordAt{295, 1500}), length, 1000, "294 quota"},
		{"a tested size just below, at the limit", fitted(recordAt{298, 990}), length, 1000, "300 quota"},
		{"a tested size above that fits", fitted(recordAt{400, 990}, recordAt{450, 992}), length, 1000, "300 quota"},
		{"only a tested size fits", fitted(recordAt{400, 300}), length, 400, "nothing_fits"},
		{"a tested size below the formula", fitted(recordAt{31, 300}), length, 400, "31 quota"},
		{"a tested size beyond the formula", fitted(recordAt{513, 2000}, recordAt{600, 5000}), length, 4000, "513 quota"},
		{"a spike at the first length", fitted(recordAt{33, 1500}, recordAt{34, 1500}), length, 470, "32 quota"},
		{"spikes in a row", fitted(recordAt{299, 1500}, recordAt{298, 1500}, recordAt{294, 1500}), length, 1000, "293 quota"},
		{"only measured sizes", measured, length, 2020, "145 quota"},
		{"beyond the measured sizes", measured, length, 9000, "300 domain"},
		{"only measured batches", measured, batch, 6000, "4 domain"},
		{"a batch between measured ones does not fit", measured, batch, 5000, "1 quota"},
		{"a model", withModels(fleetOf(cell(256, 1, recorded(700), certified(812)))), length, 548, "128 quota"},
		{"a model of batches", withModels(fleetOf(cell(256, 1, recorded(700), certified(812)))), job(128, 0), 752, "2 quota"},
		{"lengths that a model skips", chunkedFleet(), job(0, 1, chunks(2)), 548, "32 quota"},
		{"sizes above a surprising misfit are left out", withModels(fleetOf(cell(256, 1, recorded(700), certified(812)), cell(300, 1, filledCard), cell(512, 1, certified(1836)))), length, 9000, "256 domain"},
		{"nothing ran below a misfit", fleetOf(cell(100, 1, filledCard), cell(512, 1, certified(1836))), length, 9000, "nothing_fits"},
		{"only a recording", fleetOf(cell(100, 1, recorded(700))), length, 9000, "not_covered"},
		{"a negative limit", measured, length, -1, "bad_request"},
		{"no change helps", measured, job(0, 1, advise, process), 900, "nothing_fits"},
	})
}

func TestASearchEndsAtTheLongestInputThatMayBeAsked(t *testing.T) {
	wide := func(c *proto.Coefficients) { c.Domain.SeqLen[1] = 2 * proto.MaxSeqLen }
	a := withFormulas(fleetOf(cell(20, 2, recorded(700))), 1, linear("cap", 400, 0, wide))
	if l, err := a.FindLargest(job(0, 1).Question, 9000*mib); err != nil || l.Value != proto.MaxSeqLen {
		t.Errorf("the longest input is %d, want %d: %v", l.Value, proto.MaxSeqLen, err)
	}
}

func TestASearchEndsAtALengthThatOnlyAFormulaCovers(t *testing.T) {
	group := cell(256, 1, inChunks(2), recorded(700)).Group()
	a := withFormulas(chunkedFleet(), 1, linear("cap", 2000, 2, func(c *proto.Coefficients) { c.Group = group }))
	r, err := a.Answer(job(127, 1, chunks(2)))
	if err != nil || (r.Basis != answer.BasisCoefficients && r.Basis != answer.BasisNeighbour) {
		t.Fatalf("an odd length has the basis %q: %v", r.Basis, err)
	}
	if l, err := a.FindLargest(job(0, 1, chunks(2)).Question, 548*mib); err != nil || l.Value != 32 {
		t.Errorf("the longest input is %d, want 32: %v", l.Value, err)
	}
}

// The model covers only multiples of 256, so the first 255 lengths of its domain have no answer.
func TestASearchCrossesTheGapsOfLargeChunks(t *testing.T) {
	tested := cell(256, 1, inChunks(256), recorded(700), certified(812))
	a := fleetOf(tested)
	a.View.Programs[registry.FamilyOf(proto.OriginMeasured, tested.Cell)] = &registry.Program{Digest: "wide", Domains: []registry.ProgramDomain{{SeqLen: proto.Range{257, 1024}, Batch: proto.Range{1, 1}}}}
	// Length 512 needs 300 + 512 + 1024 = 1836 MiB, and length 768 needs 3372 MiB.
	if l, err := a.FindLargest(job(0, 1, chunks(256)).Question, 2000*mib); err != nil || l.Value != 512 {
		t.Errorf("the longest input is %d, want 512: %v", l.Value, err)
	}
}

func TestARemedyListsItsMargins(t *testing.T) {
	a := fleetOf(cell(100, 1, recorded(700), certified(9000)), cell(100, 1, withConf(expands), certified(5000)))
	r, err := a.Answer(job(100, 1, advise))
	if remedies := r.Advice.Remedies; err != nil || len(remedies) != 1 || remedies[0].Margins == nil || (*remedies[0].Margins)[0].Bytes != 50*mib {
		t.Errorf("got %+v, want one remedy with a margin of 1 %%: %v", remedies, err)
	}
}

func TestRemediesOfAFleet(t *testing.T) {
	// needs gives the needs of length 100 at batch 8 as it is, with expandable segments, with chunks of 128 and of 64,
	// with the last two together, and at batches 4, 2 and 1.
	needs := func(mib ...int) quota.Adviser {
		ways := [][]recordEdit{{recorded(700)}, {withConf(expands)}, {inChunks(128), recorded(700)}, {inChunks(64), recorded(700)}, {inChunks(64), withConf(expands)}, {}, {}, {}}
		var all records
		for i, need := range mib {
			all = append(all, cell(100, []int{8, 8, 8, 8, 8, 4, 2, 1}[i], append(ways[i], certified(need))...))
		}
		return fleetOf(all...)
	}
	advised, small := job(100, 8, advise), job(100, 8, advise, memory(5766)) // holds a need of 5000
	checkAnswers(t, []question{
		{"no request", needs(9000, 5000), job(100, 8), "boundary 9000 9090 9806"},
		{"two changes at most", needs(9000, 5000, 4000, 3000, 2000, 1000), advised, ""},
		{"a saving of a tenth", needs(9000, 8026), advised, ""},
		{"a smaller saving", needs(9000, 8030), advised, ""},
		{"one size of chunks", needs(9000, 9000, 4000, 3000, 2000, 9000, 9000, 9000), advised, ""},
		{"one smaller batch", needs(9000, 9000, 9000, 9000, 9000, 9000, 3000, 2000), advised, ""},
		{"batch 1", needs(9000, 9000, 9000, 9000, 9000, 9000, 9000, 2000), advised, ""},
		{"exactly the card", needs(9000, 5002, 5000, 4000, 3000, 9000, 9000, 9000), small, ""},
		{"only two changes together fit", needs(9000, 8000, 7000, 6000, 5000, 8000, 8000, 8000), small, ""},
		{"no combination if one change fits", needs(9000, 5000, 7000, 6000, 4000, 8000, 8000, 8000), small, ""},
		{"the closest change", needs(9000, 8000, 7000, 6000, 6500, 8000, 8000, 8000), small, ""},
		{"no change saves anything", needs(9000, 9000, 9000), small, ""},
		{"chunks of 128 already", needs(9000, 9000, 9000, 5000), job(100, 8, advise, chunks(128)), ""},
		{"a torch without expandable segments", needs(9000, 5000), job(100, 8, advise, torch("2.0")), ""},
	})
}

func TestChangesThatAllowALargerSize(t *testing.T) {
	// longest gives the lengths that need 1000 MiB as the job is, with expandable segments, and with chunks of 128.
	longest := func(lengths ...int) quota.Adviser {
		all := records{cell(900, 1, recorded(700), certified(9000))}
		for i, length := range lengths {
			all = append(all, cell(length, 1, []recordEdit{inChunks(0), withConf(expands), inChunks(128)}[i], certified(1000)))
		}
		return fleetOf(all...)
	}
	onlyWithChunks := fleetOf(cell(100, 1, certified(9000)), cell(100, 1, inChunks(128), certified(1000)))
	checkSearches(t, []search{
		{"over a tenth more", longest(100, 111), job(0, 1, advise), 1010, "100 quota"},
		{"only a tenth more", longest(100, 110), job(0, 1, advise), 1010, "100 quota"},
		{"the next change allows more", longest(100, 120, 121), job(0, 1, advise), 1010, "100 quota"},
		{"the next change allows as much", longest(100, 120, 120), job(0, 1, advise), 1010, "100 quota"},
		{"a length only with a change", onlyWithChunks, job(0, 1, advise), 1010, "nothing_fits"},
		{"a batch only with a change", onlyWithChunks, job(100, 0, advise), 1010, "nothing_fits"},
	})
}
