package joblog

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/outcome"
)

var kinds = []string{outcome.KindOOM, outcome.KindAtCap, outcome.KindOtherTenant, outcome.KindFreeExceedsTried,
	outcome.KindUnaccounted, outcome.KindHostSpill, outcome.KindTruncated, outcome.KindNoSize, outcome.KindAsyncBackend,
	outcome.KindNCCL, outcome.KindXLA, outcome.KindTF, outcome.KindMaybe, outcome.KindHostOOM, outcome.KindHostOOMKill,
	outcome.KindBogus, outcome.KindEnvFault, outcome.KindUnrecognised, outcome.KindNotOOM}

// TestAdvise holds that advice is one to three sentences for every kind, with
// all numbers and with none.
func TestAdvise(t *testing.T) {
	sentenceEnd := regexp.MustCompile(`[.?!](?: [A-Z]|$)`)
	check := func(t *testing.T, r outcome.Reading) {
		t.Helper()
		text := Advise(r)
		if n := len(sentenceEnd.FindAllString(text, -1)); n < 1 || n > 3 {
			t.Errorf("%s: %d sentences: %s", show(r), n, text)
		}
		if strings.Contains(text, "  ") || strings.Contains(text, "..") || strings.Contains(text, "nil") {
			t.Errorf("%s: %s", show(r), text)
		}
	}
	for _, kind := range kinds {
		check(t, outcome.Reading{Kind: kind})
	}
	for _, s := range samples(t) {
		check(t, s.reading())
	}
}

func TestAdviseUsesTheNumbers(t *testing.T) {
	byID := map[string]sample{}
	for _, s := range samples(t) {
		byID[s.ID] = s
	}
	for id, parts := range map[string][]string{
		"M26": {"cap of 17.69 GiB", "9.06 GiB free"},
		"M84": {"cap of 9.00 GiB", "130.23 GiB free", "8.64 GiB"},
		"M35": {"2.00 MiB was requested", "203.49 GiB of 287.98 GiB was free", "the card had room"},
		"M20": {"736.86 MiB", "expandable_segments:True"},
		"M17": {"larger than the card"},
		"M85": {"Other processes", "301.56 MiB of 139.80 GiB"},
	} {
		text := Advise(outcome.Read(byID[id].Text))
		for _, part := range parts {
			if !strings.Contains(text, part) {
				t.Errorf("%s: no %q in %q", id, part, text)
			}
		}
	}
}

// symptomCases are the rows of a table of symptoms that an article lists, as far
// as the text of an error can show them, with what the advice must say.
var symptomCases = []struct {
	name, text, kind string
	says             []string
}{
	{"refused with much free, the article's own", "torch.cuda.OutOfMemoryError: CUDA out of memory. Tried to allocate 128.00 MiB (GPU 0; 31.86 GiB total capacity; 16.45 GiB already allocated; 14.95 GiB free; 16.95 GiB reserved in total by PyTorch)",
		outcome.KindFreeExceedsTried, []string{"14.95 GiB of 31.86 GiB was free", "quota",
			"from 16.95 GiB to 17.08 GiB", "had room", "add up to 31.90 GiB, more than the card"}},
	{"refused with much free, cap named", g + "Tried to allocate 128.00 MiB. GPU 0 has a total capacity of 31.86 GiB of which 14.00 GiB is free. Including non-PyTorch memory, this process has 17.50 GiB memory in use. 17.00 GiB allowed; Of the allocated memory 15.45 GiB is allocated by PyTorch, and 1.50 GiB is reserved by PyTorch but unallocated.",
		outcome.KindAtCap, []string{"cap of 17.00 GiB", "14.00 GiB free", "1.50 GiB is reserved but unused",
			"expandable_segments:True"}},
	{"tensors small, process large: the cache", g + "Tried to allocate 2.00 GiB. GPU 0 has a total capacity of 23.69 GiB of which 300.00 MiB is free. Including non-PyTorch memory, this process has 23.30 GiB memory in use. Of the allocated memory 9.00 GiB is allocated by PyTorch, and 13.80 GiB is reserved by PyTorch but unallocated.",
		outcome.KindOOM, []string{"13.80 GiB is reserved but unused", "expandable_segments:True",
			"not with max_split_size_mb"}},
	{"tensors small, process large: not the cache", g + "Tried to allocate 2.00 GiB. GPU 0 has a total capacity of 23.69 GiB of which 300.00 MiB is free. Including non-PyTorch memory, this process has 23.30 GiB memory in use. Of the allocated memory 9.00 GiB is allocated by PyTorch, and 500.00 MiB is reserved by PyTorch but unallocated.",
		outcome.KindOOM, []string{"tensors use 9.00 GiB", "another 13.81 GiB outside PyTorch's allocator"}},
	{"peak while loading", "Traceback (most recent call last):\n  File \"run.py\", line 3, in <module>\n    model = EsmForProteinFolding.from_pretrained(name).cuda()\n  File \"module.py\", line 905, in cuda\n    return self._apply(lambda t: t.cuda(device))\ntorch.OutOfMemoryError: " + g + "Tried to allocate 20.00 MiB. GPU 0 has a total capacity of 15.78 GiB of which 10.00 MiB is free. Of the allocated memory 15.00 GiB is allocated by PyTorch, and 100.00 MiB is reserved by PyTorch but unallocated.",
		outcome.KindOOM, []string{"while the model was loading", "that peak", "memory-mapped"}},
	{"first call fails, second passes", "RuntimeError: CUDA error: CUBLAS_STATUS_NOT_INITIALIZED when calling `cublasCreate(handle)`",
		outcome.KindMaybe, []string{"first call", "second try may pass", "warm-up"}},
	{"newer card", "RuntimeError: CUDA error: no kernel image is available for execution on the device",
		outcome.KindEnvFault, []string{"no code for this card", "CUDA 12.8", "measure again"}},
	{"several jobs on a card", g + "Tried to allocate 1.00 GiB. GPU 0 has a total capacity of 24.00 GiB of which 200.00 MiB is free. Process 11 has 12.00 GiB memory in use. Including non-PyTorch memory, this process has 11.50 GiB memory in use. Of the allocated memory 10.00 GiB is allocated by PyTorch, and 800.00 MiB is reserved by PyTorch but unallocated.",
		outcome.KindOtherTenant, []string{"Other processes are using the card",
			"peak reserved memory and a CUDA context", "not just for their weights"}},
}

func TestAdviseOnSymptoms(t *testing.T) {
	for _, c := range symptomCases {
		t.Run(c.name, func(t *testing.T) {
			r := outcome.Read(c.text)
			text := Advise(r)
			if r.Kind != c.kind {
				t.Errorf("kind %s, want %s", r.Kind, c.kind)
			}
			for _, part := range c.says {
				if !strings.Contains(text, part) {
					t.Errorf("no %q in %q", part, text)
				}
			}
		})
	}
}

// TestWhereNeedsATraceback: a log that merely mentions loading says nothing about
// where an allocation failed, nor does an older traceback.
func TestWhereNeedsATraceback(t *testing.T) {
	for _, text := range []string{
		"model = AutoModel.from_pretrained(name)\n" + sentenceOf(2),
		"Traceback (most recent call last):\n  File \"a.py\", line 1, in load_state_dict\nKeyError: 'x'\nTraceback (most recent call last):\n  File \"b.py\", line 1, in forward\n" + sentenceOf(2),
	} {
		if r := outcome.Read(text); r.Where != "" || r.Kind != outcome.KindOOM {
			t.Errorf("%q: %+v", text, r)
		}
	}
}

func TestExpandableSegmentsAreNotSuggestedWhereTheyAreNotSupported(t *testing.T) {
	const warning = "model.py:12: UserWarning: expandable_segments not supported on this platform\n"
	const refusal = "torch.OutOfMemoryError: CUDA out of memory. Tried to allocate 1.50 GiB. GPU 0 has a total capacity of 12.00 GiB of which 0 bytes is free. " +
		"Of the allocated memory 7.90 GiB is allocated by PyTorch, and 3.05 GiB is reserved by PyTorch but unallocated.\n"
	for text, want := range map[string]bool{refusal: true, warning + refusal: false} {
		log, err := ReadLog(strings.NewReader(text))
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range []outcome.Reading{outcome.Read(text), log.Reading} {
			if advice := Advise(r); strings.Contains(advice, "expandable_segments:True") != want {
				t.Errorf("for %q the advice is: %s", text, advice)
			}
		}
	}
}

func TestACutMessageStillShowsThatTheRequestExceedsTheCard(t *testing.T) {
	const cut = "CUDA out of memory. Tried to allocate 64.00 GiB. GPU 0 has a total capacity of 39.39 GiB of whi..."
	if advice := Advise(outcome.Read(cut)); !strings.Contains(advice, "larger than the card") {
		t.Errorf("the advice is %q", advice)
	}
}

func FuzzAdvise(f *testing.F) {
	for _, s := range samples(f) {
		f.Add(s.Text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		r := outcome.Read(text)
		if advice := Advise(r); !slices.Contains(kinds, r.Kind) || advice == "" || len(advice) > 8000+4*len(text) {
			t.Errorf("%q: kind %q", text, r.Kind)
		}
	})
}
