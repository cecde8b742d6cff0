package caching

import "testing"

// TestStoppedReplays: a replay that is ended anywhere ends, whatever it had learnt
// by then of where the driver puts segments.
func TestStoppedReplays(t *testing.T) {
	p := compileFile(t, traceDir+"/L512_B1_c64.parquet")
	set := Settings{MaxSplit: 512 << 20}
	for after := range 40 {
		asked := 0
		r := p.Replay(set, ReplayOptions{Limit: Limit{Cap: 10300 << 20}, Observe: func(Event) {}, Stop: func() bool { asked++; return asked > after }})
		if r.Stopped != (asked > after) {
			t.Errorf("after %d questions of %d it is stopped: %v", after, asked, r.Stopped)
		}
	}
}

// A stopped replay may release segments that the address space never learned of.
func TestReplayStoppedBeforeItLeavesTheRecording(t *testing.T) {
	p := raggedProgram(t, 100)
	for limit := p.LowerBound(SweepOptions{}); limit < 3*p.LowerBound(SweepOptions{}); limit += 256 * mib {
		for at := 0; at < len(p.ops); at += len(p.ops) / 20 {
			m := &meter{}
			r := p.start(Settings{}, ReplayOptions{Limit: Limit{Cap: limit}, meter: m})
			r.run(at)
			r.a.place.learn()
			m.err = ErrStopped
			if r.run(len(p.ops)); !r.result().Stopped {
				t.Fatalf("cap %d: the replay went on after op %d", limit, at)
			}
		}
	}
}
