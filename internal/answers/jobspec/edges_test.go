package jobspec

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/internal/memory/cards"
	"github.com/oomfleet/oomfleet/proto"
)

// ofCap is an answer with a cap of 1000 MiB and a reserve of 1700 MiB, on a card of 4000 MiB.
func ofCap(edit ...func(*result)) result {
	return recommendation(append([]func(*result){func(r *result) {
		r.Quota = 1000 * proto.MiB
		r.AllocatorCap = 1000 * proto.MiB
		r.Reserve = 1700 * proto.MiB
		r.CardTotal = 4000 * proto.MiB
		r.CellState = proto.CellCertified
	}}, edit...)...)
}

// warnOf returns an edit that gives an answer a warning.
func warnOf(code warning.Code, message string) func(*result) {
	return func(r *result) { *r = r.WithWarnings(warning.List{warning.New(code, message)}) }
}

func TestSummarySaysHowSureTheQuotaIs(t *testing.T) {
	const start, job = "allocator quota 1000 MiB for esmfold, ", "length 384, batch 1"
	loop := func(orders, tokens int) func(*result) {
		return func(r *result) {
			r.Stream = &answer.Stream{Lengths: 1, Longest: 9, Orders: orders, LoopStyle: answer.LoopStyle{MaxTokens: tokens}}
		}
	}
	for want, edit := range map[string]func(*result){
		job + " (measured data; EXTRAPOLATED beyond the measured runs) for drivers 1, 2": func(r *result) {
			warnOf(warning.Extrapolated, "too far")(r)
			r.Drivers = []answer.DriverQuota{{Driver: "1"}, {Driver: "2"}}
		},
		"many inputs of length 9 in one process, batch 1 (measured data; from a replay of 1 input order)":              loop(1, 0),
		"many inputs of length 9 in one process, 512 tokens per batch (measured data; from replays of 2 input orders)": loop(2, 512),

		job + " (measured data; tested by real runs on torch 2.11.0)": func(*result) {},
		job + " (measured data; tested under a few caps only)": func(r *result) {
			r.CellState = proto.CellBisected
		},
		job + " (simulated data; tested by simulated runs)": func(r *result) {
			r.Origin = proto.OriginSimulated
			r.Torch = ""
		},
		job + ", chunk 64 with A=b (measured data; estimated from the swept cells)": func(r *result) {
			r.ChunkSize = 64
			r.Env["A"] = "b"
			r.Basis = answer.BasisNeighbour
		},
	} {
		if got := Summary(ofCap(edit)); got != start+want {
			t.Errorf("got  %s\nwant %s", got, start+want)
		}
	}
}

func TestOnlyAKnownReserveIsStated(t *testing.T) {
	for name, edit := range map[string]func(*result){"both": func(*result) {}, "no reserve": func(r *result) {
		r.Reserve = 0
	}, "no cap": func(r *result) { r.AllocatorCap = 0 }} {
		s, err := New(ofCap(edit), Options{Format: Kubernetes})
		if known := name == "both"; err != nil || strings.HasPrefix(s.Comments[0], "reserve 1700 MiB") != known || (s.Annotations[0].Name == "card-bytes") != known {
			t.Errorf("%s: %q, %v: %v", name, s.Comments, s.Annotations, err)
		}
		if slices.ContainsFunc(s.Annotations, func(p Pair) bool { return p.Name == "borrowed-for" }) || len(s.Limits()) != 1 {
			t.Errorf("%s: %v, %v", name, s.Annotations, s.Limits())
		}
		if got := RunCommand(ofCap(edit)); (got == "fleetctl run --cap 1000MiB -- python job.py") == (name == "no cap") {
			t.Errorf("%s: the command is %q", name, got)
		}
	}
}

func TestTheFractionIsOfTheTotalThatTorchSees(t *testing.T) {
	onT4 := warnOf(warning.OtherCard, "for a T4")
	for i, c := range []struct {
		r                result
		given, want      proto.Bytes
		warnsOfAPartOnly bool
	}{
		{ofCap(), 1700, 1700, false}, {ofCap(), 4000 + 1024, 4000, false}, {ofCap(), 4000 + 1026, 5026, false},
		{ofCap(onT4), 14908, 14908, false}, {ofCap(onT4), 14906, 14906, true}, {ofCap(onT4), 15000, 15000, false},
		{ofCap(func(r *result) {
			r.CardTotal = 0
			r.Quota = 500 * proto.MiB
			r.Reserve = 0
		}), 900, 900, false},
	} {
		s, err := New(c.r, Options{Format: Env, Card: cards.Card{Name: "T4", Usable: c.given * proto.MiB}})
		share, _ := Fraction(c.r.Quota, c.want*proto.MiB)
		if err != nil || !strings.HasSuffix(s.Vars[0].Value, ":"+share) || strings.HasPrefix(s.VarNotes[0], "WARNING") != c.warnsOfAPartOnly {
			t.Errorf("case %d: %v, want %s; %q: %v", i, s.Vars, share, s.VarNotes, err)
		}
	}
}

func TestABuiltInAnswerSetsACapOnlyForANamedCard(t *testing.T) {
	builtIn := ofCap(warnOf(warning.BuiltIn, "built in"))
	if s, err := New(builtIn, Options{Format: Env}); err != nil || len(s.Vars) > 0 || !strings.HasPrefix(s.VarNotes[0], "NO CAP IS SET") {
		t.Errorf("without a card: %v, %q: %v", s.Vars, s.VarNotes, err)
	}
	for torch, name := range map[string]string{"": allocator.EnvConfNew, "2.11": allocator.EnvConf} {
		s, err := New(builtIn, Options{Format: Env, Torch: torch, Card: cards.Card{Usable: 4000 * proto.MiB}})
		if want := []Pair{{name, "per_process_memory_fraction:0.25"}}; err != nil || !slices.Equal(s.Vars, want) {
			t.Errorf("torch %q: %v, want %v: %v", torch, s.Vars, want, err)
		}
	}
	s, err := Enforce(ofCap(func(r *result) { r.Torch = "2.6.0" }), Options{Format: Env, Torch: "2.6"}, true)
	want := []Pair{{"OOMFLEET_CAP_BYTES", "1048576000"}, {manualFraction, "0.25"}}
	if err != nil || !slices.Equal(s.Vars, want) {
		t.Errorf("with an old torch: %v: %v", s.Vars, err)
	}
}

func TestSharesOfACardHoldTheReserve(t *testing.T) {
	for outside, want := range map[proto.Bytes]string{984: "shard:2", 985: "shard:3"} { // an older coordinator gives no reserve
		s, err := New(ofCap(func(r *result) {
			r.Reserve = 0
			r.Outside = outside * proto.MiB
		}), Options{Format: Slurm, Shards: 4})
		if err != nil || s.Gres != want {
			t.Errorf("%d MiB outside: %s, want %s: %v", outside, s.Gres, want, err)
		}
	}
	s, err := New(ofCap(func(r *result) {
		r.QuotaKind = proto.QuotaProcess
		r.Quota = r.Reserve
	}), Options{Format: MPS})
	if err != nil || s.Replicas != 2 || s.Part != "2000 MiB" {
		t.Errorf("%d parts of %s: %v", s.Replicas, s.Part, err)
	}
}

func TestNamesAndWordsStayText(t *testing.T) {
	s, err := New(ofCap(func(r *result) { r.Workload = "azAZ09_@[`{/:x" }), Options{Format: DRA})
	if claim := s.Claim(); err != nil || claim != "azaz09-------x-1700mi" || ClaimedMiB(claim) != 1700 || ClaimedMiB("a-bmi") != 0 {
		t.Errorf("the claim is %q: %v", claim, err)
	}
	for word, want := range map[string]string{"a=b": "a=b", "$a": "'$a'", "\na": `$'\na'`, "": "''"} {
		if got := QuoteShell(word); got != want {
			t.Errorf("%q is quoted as %s", word, got)
		}
	}
}

func TestPluginsRefuseSimulationsAndOddVersions(t *testing.T) {
	simulated := ofCap(func(r *result) { r.Origin = proto.OriginSimulated })
	if CheckEnforceable(simulated, "") == nil || CheckEnforceable(simulated, "simulated") != nil || CheckEnforceable(ofCap(), "") != nil {
		t.Error("a simulation may limit a job exactly if it was asked for")
	}
	if CheckTorch("") != nil || CheckTorch("2.6") != nil || CheckTorch("new") == nil {
		t.Error("only a version of torch, or none, is valid")
	}
}

func TestSlurmTableRowsAndRanges(t *testing.T) {
	h := SlurmHeader{From: 30, To: 250}
	if got := [][]string{h.Ranges(100), h.Ranges(0)}; !reflect.DeepEqual(got, [][]string{{"30..100", "30..200", "30..250"}, nil}) {
		t.Errorf("the ranges are %q", got)
	}
	fleets := NewSlurmTable(h)
	o := Options{Format: Slurm, Card: cards.Card{Usable: 4000 * proto.MiB}}
	for _, from := range []string{"", "1", ""} {
		if !fleets.AddAnswer("30", ofCap(func(r *result) { r.Drivers = []answer.DriverQuota{{Driver: "2", CarriedFrom: from}} }), o) {
			t.Fatal(fleets.FirstRefusal)
		}
	}
	if fleets.AddAnswer("31", ofCap(func(r *result) {
		r.Reserve = 4002 * proto.MiB
	}), o) || !strings.Contains(fleets.String(), "\n31\t-\t") || fleets.Drivers["2"].CarriedFrom != "1" {
		t.Errorf("drivers %v in\n%s", fleets.Drivers, fleets)
	}
}

func TestABriefSpecKeepsItsNotesOnlyInAShell(t *testing.T) {
	for format, kept := range map[string]bool{Env: true, Slurm: false} {
		if s, err := New(ofCap(), Options{Format: format}); err != nil || (s.Brief().VarNotes != nil) != kept {
			t.Errorf("%s: %q: %v", format, s.Brief().VarNotes, err)
		}
	}
}

// Versions of torch disagree on which of the two variables wins.
func TestBothNamesOfTheAllocatorSettingsGetTheCap(t *testing.T) {
	const want = "expandable_segments:True,per_process_memory_fraction:0.25"
	r := ofCap(func(r *result) {
		r.Env = map[string]string{allocator.EnvConf: "expandable_segments:True", allocator.EnvConfNew: "max_split_size_mb:64"}
	})
	s, err := New(r, Options{Format: Env})
	if err != nil || !slices.Contains(s.Vars, Pair{allocator.EnvConf, want}) || !slices.Contains(s.Vars, Pair{allocator.EnvConfNew, want}) {
		t.Errorf("got %v, want %s under both names: %v", s.Vars, want, err)
	}
}
