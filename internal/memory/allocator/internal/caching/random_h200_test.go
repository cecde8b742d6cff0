package caching

import (
	"compress/gzip"
	"encoding/json"
	"os"
	"slices"
	"strings"
	"testing"
)

// cardRun is what torch's counters showed after a run under a cap; 0 is none.
type cardRun struct {
	Cap           int64 `json:"cap"`
	RefusedOp     int   `json:"oom_op"`
	Retries       int   `json:"retries"`
	PeakReserved  int64 `json:"peak_reserved"`
	PeakAllocated int64 `json:"peak_allocated"`
}

// cardEvent is an event written as [letter, address, size].
type cardEvent Event

func (e *cardEvent) UnmarshalJSON(text []byte) error {
	var letter string
	err := json.Unmarshal(text, &[]any{&letter, &e.Addr, &e.Size})
	e.Action = Action(1 + strings.Index("arfsxmuop", letter))
	return err
}

// cardSetting is what the card did under one setting.
type cardSetting struct {
	Conf     string
	Total    int64
	Programs []struct {
		Seed   int
		Free   cardRun
		Capped []cardRun
		Events []cardEvent
	}
}

func cardSettings(t *testing.T) (all []cardSetting) {
	f, err := os.Open("testdata/random_h200.jsonl.gz")
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	lines, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(lines); d.More(); {
		var s cardSetting
		if err := d.Decode(&s); err != nil {
			t.Fatal(err)
		}
		all = append(all, s)
	}
	return all
}

// TestRandomProgramsOnH200 holds the model to what torch 2.11 did on an H200 with two
// random programs of 2,600 steps under 16 settings, uncapped and under six caps. Each
// run is replayed from its own recording and from that of the default settings. The
// addresses of capped runs were not recorded, so one of three layouts has to agree.
func TestRandomProgramsOnH200(t *testing.T) {
	byDefault, replays := map[int]*Program{}, 0
	for _, s := range cardSettings(t) {
		set, err := ParseSettings(s.Conf)
		if err != nil {
			t.Fatal(err)
		}
		for _, recording := range s.Programs {
			var events []Event
			for _, e := range recording.Events {
				events = append(events, Event(e))
			}
			own, err := Compile(events)
			if err != nil {
				t.Fatal(err)
			}
			if s.Conf == "" {
				byDefault[recording.Seed] = own
			}
			if r := own.SelfCheck(set); r.Mismatches > 0 || r.Allocs < 1000 {
				t.Errorf("%q, seed %d: %+v", s.Conf, recording.Seed, r)
			}
			for _, p := range []*Program{own, byDefault[recording.Seed]} {
				for _, want := range append(recording.Capped, recording.Free) {
					replays++
					if !slices.ContainsFunc([]Layout{LayoutDriver, LayoutAscending, LayoutDescending}, func(l Layout) bool {
						got := p.Replay(set, ReplayOptions{Limit: Limit{Cap: want.Cap}, Layout: l, DeviceTotal: s.Total})
						return got.OOM == (want.RefusedOp >= 0) && got.Retries == want.Retries && got.PeakReserved == want.PeakReserved && got.PeakAllocated == want.PeakAllocated
					}) {
						t.Errorf("%q, seed %d: no layout gives %+v", s.Conf, recording.Seed, want)
					}
				}
			}
		}
	}
	if replays != 448 {
		t.Errorf("%d replays, want 448", replays)
	}
}
