package esmfold

import (
	"math"
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/sizing"
	"github.com/oomfleet/oomfleet/internal/memory/workloads"
	"github.com/oomfleet/oomfleet/proto"
)

type params = map[string]string

func open(t *testing.T, workload string, p params) *workloads.Model {
	m, err := workloads.Open(workload, p)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestScriptsThatACapMustCover(t *testing.T) {
	fixed := params{"recycles": "1"}
	m := open(t, workloads.ESMFold, nil)
	for i, c := range []struct {
		params       params
		batch, chunk int
		gpu          string
		want         []*workloads.Model
	}{
		{nil, 1, 0, "T4", nil},
		{nil, 1, 64, "H100 PCIe", []*workloads.Model{m.WithDefaultRecycles()}},
		{nil, 2, 0, "", []*workloads.Model{m.WithDefaultRecycles().WithPadding()}},
		{fixed, 1, 64, "", nil},
		{fixed, 1, 64, "T4", []*workloads.Model{m.WithSmallWorkspace()}},
		{fixed, 2, 0, "T4", []*workloads.Model{m.WithPadding(), m.WithPadding().WithSmallWorkspace()}},
	} {
		got := ListScripts(m, answer.Question{Subject: answer.Subject{Params: c.params, ChunkSize: c.chunk}, Batch: c.batch}, c.gpu)
		if !slices.EqualFunc(got, c.want, func(s Script, m *workloads.Model) bool { return s.Model.Digest() == m.Digest() }) {
			t.Errorf("case %d: %+v", i, got)
		}
	}
	if m.WithPadding().Digest() == m.Digest() {
		t.Error("padding changes nothing")
	}
}

func TestSharedNeedAtTheEdgesOfABand(t *testing.T) {
	const mib, boundary = proto.MiB, 1000 * proto.MiB
	room := RoomBelowBand(boundary)
	if room != 40*mib+4*sizing.Addresses.Fixed() {
		t.Fatalf("the room is %s", room)
	}
	for _, c := range []struct{ lowestPass, from, to, want proto.Bytes }{
		{1024, 0, 0, 1000}, // the margin for addresses covers this
		{1026, 0, 0, 1026},
		{900, 1136, 1200, 1202},
		{900, 1138, 1200, 1000},
	} {
		script := Script{Need: proto.Boundary{LowestPass: c.lowestPass * mib, FailBands: []proto.Band{{From: c.from * mib, To: c.to * mib}}}}
		if need, _, _ := FindSharedNeed([]Script{script}, boundary, room); need != c.want*mib {
			t.Errorf("%+v: the need is %s", c, need)
		}
	}
}

func TestAShorterInputMayNeedTwoPairRepresentationsMore(t *testing.T) {
	asked := answer.Asked{Subject: answer.Subject{Workload: workloads.ESMFold, ChunkSize: 64}, SeqLen: 512, Batch: 2}
	if got := BoundExcess(asked, allocator.Settings{})(512, 2); got != 2*2*512*512*512 {
		t.Errorf("the excess at the same size is %s", got)
	}
	if BoundExcess(asked, allocator.Settings{Expandable: true}) != nil {
		t.Error("expandable segments have an excess")
	}
	asked.SeqLen, asked.Params = 8, params{"convert": "gpu"}
	tensors, loading := open(t, workloads.ESMFold, nil).PeakAllocated(8, 2, 64), open(t, workloads.ESMFold, asked.Params).PeakAllocated(1, 1, 0)
	if got, want := BoundExcess(asked, allocator.Settings{})(8, 2), tensors-loading*4/5; got < want || got > want+proto.MiB {
		t.Errorf("after halving on the GPU, the excess is %s, want %s", got, want)
	}
}

func TestTimeRatioIsPerInput(t *testing.T) {
	m := open(t, workloads.ESMFold, nil)
	single := answer.Job{Question: answer.Question{Subject: answer.Subject{Workload: workloads.ESMFold}, Batch: 1}, Lengths: answer.Lengths{50, 100}}
	single.Loop.Counts = map[int]int{50: 3}
	batched := single
	batched.Loop = answer.Loop{MaxTokens: 200}
	want := (3*m.Seconds(50, 4, 0)/4 + m.Seconds(100, 2, 0)/2) / (3*m.Seconds(50, 1, 0) + m.Seconds(100, 1, 0))
	if got := EstimateTimeRatio(single, batched); math.Abs(got-want) > 1e-9 {
		t.Errorf("the ratio is %v, want %v", got, want)
	}
}

func TestLoadingNamesWhatTheScriptMustDo(t *testing.T) {
	const half, noGradients = "model.esm.half(); model.cuda()", "; torch.set_grad_enabled(False)"
	for i, c := range []struct {
		workload string
		params   params
		chunk    int
		origin   proto.Origin
		want     string
	}{
		{"esmfold", nil, 0, proto.OriginMeasured, half + noGradients},
		{"esmfold", nil, 64, proto.OriginMeasured, half + "; model.trunk.set_chunk_size(64)" + noGradients},
		{"esmfold", params{"convert": "gpu"}, 0, proto.OriginMeasured, "model.cuda(); model.esm.half()" + noGradients},
		{"esmfold", params{"stem": "float32"}, 0, proto.OriginImported, "from_pretrained(...).cuda()" + noGradients},
		{"esmfold", nil, 0, proto.OriginImported, ""},
		{"esmfold2", nil, 0, proto.OriginMeasured, "from_pretrained(..., dtype=torch.bfloat16, chunk_size=None).cuda()"},
		{"esmfold2", nil, 8, proto.OriginMeasured, "from_pretrained(..., dtype=torch.bfloat16, chunk_size=8).cuda()"},
		{"other", nil, 0, proto.OriginMeasured, ""},
	} {
		l := LoadingOf(answer.Asked{Subject: answer.Subject{Workload: c.workload, Params: c.params, ChunkSize: c.chunk}, Origin: c.origin})
		if (l == nil) != (c.want == "") || l != nil && l.Python != c.want {
			t.Errorf("case %d: %+v, want %q", i, l, c.want)
		}
	}
}

func TestWhichVariantAQuestionMeans(t *testing.T) {
	stems := func(workload string, all ...string) []string {
		return PreferDefaults(workload, all, func(stem string) params { return params{"stem": stem} })
	}
	for _, c := range [][2][]string{
		{stems("esmfold", "float32", "float16", "bfloat16"), {"bfloat16"}}, {stems("esmfold", "float32", "float16"), {"float16"}},
		{stems("esmfold", "float32"), {"float32"}}, {stems("other", "float32", "float16"), {"float32", "float16"}},
	} {
		if !slices.Equal(c[0], c[1]) {
			t.Errorf("preferred %v, want %v", c[0], c[1])
		}
	}
	measured := proto.Workload{Name: workloads.ESMFold, Params: params{"stem": "float32"}}
	for want, all := range map[bool][]params{true: {{"convert": "cpu"}, {"convert": "gpu", "stem": "float32"}}, false: {{"convert": "gpu"}, {"stem": "float16"}, {"trunk": "cpu"}}} {
		for _, asked := range all {
			if HasParams(measured, asked) != want {
				t.Errorf("%v should match: %v", asked, want)
			}
		}
	}
}
