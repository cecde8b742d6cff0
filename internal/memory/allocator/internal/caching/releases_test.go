package caching

import (
	"compress/gzip"
	"encoding/json"
	"fmt"
	"os"
	"testing"
)

// releaseProgram is a random program as the real allocator of one release ran it: its
// recording, and its runs at the predicted boundary and one step below.
type releaseProgram struct {
	Torch  string         `json:"torch"`
	Seed   int            `json:"seed"`
	Conf   string         `json:"conf"`
	Total  int64          `json:"total"`
	Events []releaseEvent `json:"events"`
	At     cardRun        `json:"at"`
	Below  cardRun        `json:"below"`
}

// releaseEvent is an event written as [letter, address, size, stream].
type releaseEvent Event

const actionLetters = "arfsxmuop"

func (e releaseEvent) MarshalJSON() ([]byte, error) {
	return json.Marshal([]any{actionLetters[e.Action-1 : e.Action], e.Addr, e.Size, e.Stream})
}

func (e *releaseEvent) UnmarshalJSON(text []byte) error {
	if err := (*cardEvent)(e).UnmarshalJSON(text); err != nil {
		return err
	}
	return json.Unmarshal(text, &[]any{new(string), &e.Addr, &e.Size, &e.Stream})
}

func releaseFile(minor int) string { return fmt.Sprintf("testdata/releases/2.%d.jsonl.gz", minor) }

// compile returns the recording with the settings and tie rule of its release.
func (r *releaseProgram) compile(t *testing.T) (*Program, Settings) {
	t.Helper()
	read, err := ReadEnv(map[string]string{EnvConf: r.Conf}, r.Torch)
	if err != nil {
		t.Fatal(err)
	}
	var events []Event
	for _, e := range r.Events {
		events = append(events, Event(e))
	}
	p, err := Compile(events)
	if err != nil {
		t.Fatal(err)
	}
	return p, read.Settings.WithTies(TieRulesOf(r.Torch))
}

// predict returns the boundary, after checking that no block is misplaced.
func (r *releaseProgram) predict(t *testing.T) (boundary int64, ok bool) {
	t.Helper()
	p, set := r.compile(t)
	set, check, err := p.MatchTieRules(set, nil)
	if err != nil || check.Mismatches > 0 || !IsNewerTorch(r.Torch) && set.Ties.first() != TieRulesOf(r.Torch) {
		t.Errorf("torch %s, seed %d, %q: follows the rules of %v: %+v, %v", r.Torch, r.Seed, r.Conf, set.Ties, check, err)
		return 0, false
	}
	result, err := p.Sweep(SweepOptions{Settings: set, Recorded: set, DeviceTotal: r.Total})
	if err != nil {
		t.Fatal(err)
	}
	return result.Boundary, true
}

// checkBoundary compares the boundary with the real runs.
func (r *releaseProgram) checkBoundary(t *testing.T, boundary int64) {
	t.Helper()
	if r.At.Cap != boundary || r.At.RefusedOp >= 0 || r.Below.RefusedOp < 0 {
		t.Errorf("torch %s, seed %d, %q: the predicted boundary is %d, but the real runs gave %+v and %+v", r.Torch, r.Seed, r.Conf, boundary, r.At, r.Below)
	}
}

func readRelease(t *testing.T, minor int) (programs []releaseProgram) {
	t.Helper()
	file, err := os.Open(releaseFile(minor))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	lines, err := gzip.NewReader(file)
	if err != nil {
		t.Fatal(err)
	}
	for d := json.NewDecoder(lines); d.More(); {
		var r releaseProgram
		if err := d.Decode(&r); err != nil {
			t.Fatal(err)
		}
		programs = append(programs, r)
	}
	return programs
}

// TestRecordingsOfReleases replays what `make allocators` stored of each release.
func TestRecordingsOfReleases(t *testing.T) {
	for minor := 1; minor <= newestMinor; minor++ {
		t.Run(fmt.Sprint("2.", minor), func(t *testing.T) {
			identified := 0
			for _, r := range readRelease(t, minor) {
				if boundary, ok := r.predict(t); ok {
					r.checkBoundary(t, boundary)
				}
				p, set := r.compile(t)
				bare, _, err := p.MatchTieRules(set.WithTies(AllTieRules), nil)
				if own := TieRulesOf(r.Torch); err != nil || max(bare.Ties, TiesByAddress)&own == 0 {
					t.Errorf("seed %d, without its version: follows the rules of %v, %v", r.Seed, bare.Ties, err)
				} else if bare == set {
					identified++
				}
			}
			if identified == 0 {
				t.Error("no recording tells the release's rule from the others")
			}
		})
	}
}
