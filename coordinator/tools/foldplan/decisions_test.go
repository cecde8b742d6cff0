package foldplan

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// The time model decides the batches, so the expected ones are those that were reviewed.
func TestShortProteinsAreBatchedAndLongOnesChunked(t *testing.T) {
	lengths := slices.Concat([]int{9000, 1100, 700, 420, 300, 200, 200}, slices.Repeat([]int{90, 40}, 8))
	p := planOf(fastaOf(lengths...)+">dna\n???\n", optionsFor("RTX 3060", 2))
	var got []string
	for _, g := range p.Groups {
		got = append(got, fmt.Sprintf("%s %v %v %s..%s cap %d of %d, need %d, %.1f s, %d tokens", g.File, g.Settings, g.SeqLen, g.Names[0], g.Names[len(g.Names)-1],
			g.Cap/proto.MiB, g.Reserve/proto.MiB, g.Boundary/proto.MiB, g.Seconds, maxTokens(g)))
	}
	for _, m := range p.Methods() {
		got = append(got, fmt.Sprint(m.Kind, " ", len(m.Lengths)))
	}
	for _, u := range p.Unfit {
		got = append(got, u.DescribeCard())
	}
	want := []string{
		"parts/card0-01.fasta {1 128} [420 420] p3..p3 cap 10140 of 10332, need 9620, 1.1 s, 0 tokens",
		"parts/card0-02.fasta {2 0} [200 200] p5..p6 cap 9500 of 9692, need 9020, 0.5 s, 599 tokens",
		"parts/card1-01.fasta {1 0} [300 300] p4..p4 cap 10068 of 10260, need 9386, 0.6 s, 0 tokens",
		"parts/card1-02.fasta {16 0} [40 90] p7..p22 cap 9574 of 9766, need 9154, 0.7 s, 679 tokens",
		"batched 18", "single 1", "chunked 1", "unfit 3",
		"fits no known card; split it into domains", "needs a card of 24 GB (L4)", "needs a card of 16 GB (T4)",
	}
	if !slices.Equal(got, want) {
		t.Errorf("the plan is\n%q", got)
	}
	var archive bytes.Buffer
	if err := p.WriteZip(&archive, time.Time{}); err != nil {
		t.Fatal(err)
	}
	folder := must(zip.NewReader(bytes.NewReader(archive.Bytes()), int64(archive.Len())))
	for name, text := range map[string]string{"skipped.csv": "dna", "unfit.fasta": ">p0\n", "slurm.sh": "--array=0-1"} {
		if content := must(io.ReadAll(must(folder.Open("plan/" + name)))); !bytes.Contains(content, []byte(text)) {
			t.Errorf("%s lacks %q", name, text)
		}
	}
}

func TestNotesNameWhatWouldLetMoreProteinsFit(t *testing.T) {
	o := optionsFor("RTX 3080", 1)
	o.Params["stem"] = "float32"
	if notes := planOf(fastaOf(10, 20, 9000), o).Notes; len(notes) != 1 || !strings.Contains(notes[0], "2 of 3 fit") {
		t.Errorf("in float32: %q", notes)
	}
	if notes := planOf(fastaOf(9000), o).Notes; len(notes) != 0 {
		t.Errorf("if nothing helps: %q", notes)
	}
	if notes := planOf(fastaOf(9000, 2500), optionsFor("A100", 1)).Notes; len(notes) != 1 || !strings.Contains(notes[0], "With 80 GB, more proteins fit") {
		t.Errorf("on a card that comes in two sizes: %q", notes)
	}
}

func TestASmallerGroupSavesItsSmallerTensors(t *testing.T) {
	s := must(newSizer(optionsFor("H200", 1)))
	single := Settings{Batch: 1}
	longest := need{length: 400, tensors: s.tensorBytes(shape{single, 200}) + proto.GiB, boundary: 12 * proto.GiB, cap: 12 * proto.GiB, noRetry: 16 * proto.GiB, outside: proto.GiB}
	g := Group{Settings: single, SeqLen: proto.Range{50, 200}}
	// Half the length gets a quarter of the room against retries.
	if s.sizeGroup(&g, longest); g.Boundary != 11*proto.GiB || g.Cap != 12*proto.GiB || g.Reserve != 13*proto.GiB {
		t.Errorf("need %s, cap %s, reserve %s", g.Boundary, g.Cap, g.Reserve)
	}
}

type statusError int

func (s statusError) Error() string  { return "refused" }
func (s statusError) GetStatus() int { return int(s) }

func TestOnlyAFleetsRunsOfTheSameJobCount(t *testing.T) {
	planned := answer.Question{Subject: answer.Subject{Workload: "esmfold", Params: must(openModel(nil)).Params}}
	for i, c := range []struct {
		gpu     string
		params  map[string]string
		basis   answer.Basis
		err     error
		answers int
	}{
		{"Tesla T4", map[string]string{"stem": "bfloat16", "recycles": "1"}, answer.BasisProgram, nil, 1},
		{"L4", nil, answer.BasisProgram, nil, 0},
		{"T4", map[string]string{"stem": "float32"}, answer.BasisProgram, nil, 0},
		{"T4", map[string]string{"convert": "gpu"}, answer.BasisProgram, nil, 0},
		{"T4", map[string]string{"trunk": "float16"}, answer.BasisProgram, nil, 0},
		{"T4", nil, answer.BasisNeighbour, nil, 0}, {"T4", nil, answer.BasisCoefficients, nil, 0},
		{"T4", nil, "", statusError(404), 0}, {"T4", nil, "", statusError(422), 0}, {"T4", nil, "", statusError(500), 0},
	} {
		swept := proto.Coefficients{Origin: proto.OriginMeasured, Group: proto.Group{GPU: c.gpu, Workload: proto.Workload{Name: "esmfold", Params: c.params}}}
		f := Fleet{[]proto.Coefficients{swept, swept}, func(url.Values) (r answer.Recommendation, err error) {
			r.Basis = c.basis
			return r, c.err
		}}
		if answers, err := f.ask(planned, cards.Card{Name: "T4"}); len(answers) != c.answers || (err != nil) != errors.Is(c.err, statusError(500)) {
			t.Errorf("case %d: %d answers: %v", i, len(answers), err)
		}
	}
}

func TestTimesAndDescriptions(t *testing.T) {
	usual := &Plan{TimedOn: timedOn, GPU: "H200", Params: must(openModel(nil)).Params}
	got := []any{FormatSeconds(119), FormatSeconds(120), FormatSeconds(7200), FormatSeconds(72 * 3600), slurmMinutes(600), slurmMinutes(1e6),
		strings.HasPrefix(usual.DescribeTime(), "estimated"), strings.HasSuffix(usual.DescribeModel(), "as esm-fold runs it"),
		Unfit{SmallestGPU: "T4", SmallestGB: 16}.DescribeCard(), strings.Contains(Unfit{SmallestGPU: "V100", SmallestGB: 16}.DescribeCard(), "too little"),
		Options{Cards: MaxCards}.Validate() == nil, Options{Cards: MaxCards + 1}.Validate() == nil}
	want := []any{"119 s", "2 min", "2.0 hours", "3.0 days", 130, 24 * 60, true, true, "needs a card of 16 GB (T4)", true, true, false}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got  %v\nwant %v", got, want)
	}
}

func TestSkippedRecordsAreCountedAndNoted(t *testing.T) {
	for skipped, last := range map[int]string{5: "skipped bad", 7: "skipped 2 more"} {
		text := strings.Repeat(">bad\nXXX\n", skipped) + fastaOf(5)
		in := must(ReadInput(strings.NewReader(text), nil, skipped+1))
		if _, err := ReadInput(strings.NewReader(text), nil, skipped); err == nil || !strings.HasPrefix(in.notes[len(in.notes)-1], last) {
			t.Errorf("%d skipped: %q; over the limit: %v", skipped, in.notes, err)
		}
	}
	if err := must(ReadInput(strings.NewReader("1\n5\n"), &MemorySpool{}, 9)).CheckSequences(); err == nil || !strings.Contains(err.Error(), "line 1 ") {
		t.Errorf("only lengths: %v", err)
	}
}

func TestLongestWithinIsExact(t *testing.T) {
	s := must(newSizer(optionsFor("H200", 1)))
	bytes := s.tensorBytes(shape{leanest, 700})
	if at, below := s.longestWithin(leanest, bytes), s.longestWithin(leanest, bytes-1); at != 700 || below != 699 {
		t.Errorf("the tensors of length 700 hold length %d, and one byte less %d", at, below)
	}
}

func TestAProteinIsPlannedUpToTheCardsLastByte(t *testing.T) {
	o := optionsFor("H200", 1)
	o.Card = cards.Card{Usable: 12 * proto.GiB}
	n := must(must(newSizer(o)).findNeed(shape{leanest, 600}, o.Card))
	if n.cap < n.boundary+240*proto.MiB || n.reserve() < n.cap+700*proto.MiB {
		t.Fatalf("the need is %+v", n)
	}
	for usable, want := range map[proto.Bytes]int{n.reserve(): 1, n.reserve() - 1: 0} {
		o.Card.Usable = usable
		if p := planOf(fastaOf(600), o); p.Planned() != want || p.FleetChecked || !p.HasSequences() {
			t.Errorf("%d planned on %s, want %d", p.Planned(), usable, want)
		}
	}
}
