package measure

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/bundled/virtualgpu"
)

func TestManyDoubtsGiveOneChainForEachRead(t *testing.T) {
	chains := []virtualgpu.Chain{
		{Read: "a:1", Branch: "a:2", Use: "a:3"},
		{Read: "a:1", Branch: "a:2", Use: "a:4"},
		{Read: "a:1", Use: "a:5"},
		{Read: "b:1", Use: "b:2"},
		{Use: "b:3"},
	}
	few := chooseChains(chains[:4])
	if !reflect.DeepEqual(few, []virtualgpu.Chain{chains[0], chains[2], chains[3]}) {
		t.Errorf("three branches give %v, want a chain for each", few)
	}
	many := chooseChains(chains)
	if !reflect.DeepEqual(many, []virtualgpu.Chain{chains[0], chains[3]}) {
		t.Errorf("four branches give %v, want a chain for each read", many)
	}
}

func TestAnAnswerRestsOnlyOnVouchedLinesThatARunReliedOn(t *testing.T) {
	job := Job{DryRun: &DryRun{Vouched: []string{"job.py:1", "job.py:2", "job.py:3"}}}
	tests := tester{job: job}
	var r run
	for _, index := range []string{"0", "2", "0"} {
		r.guesses = []virtualgpu.Guess{{Kind: virtualgpu.ReliedOn, What: index}}
		tests.noteVouched(r)
	}
	r.tested = tests.testResult
	_, effects := r.describeGuesses()
	if !slices.Equal(effects.Vouched, []string{"job.py:1", "job.py:3"}) {
		t.Errorf("the answer rests on %q, want lines 1 and 3", effects.Vouched)
	}
	var m Measurement
	m.addGuessNotes(r)
	if !slices.Equal(m.Notes, []string{"vouching for job.py:2 made no difference to this answer"}) {
		t.Errorf("the notes are %q, want one about line 2", m.Notes)
	}
}

func TestSourceThatIsNotFollowedGivesAReason(t *testing.T) {
	for last, want := range map[virtualgpu.Kind]string{
		virtualgpu.TooSlow:  "install that with pip",
		virtualgpu.Optional: "could not be followed",
		virtualgpu.Followed: "",
	} {
		findings := dryRunFindings{guesses: []virtualgpu.Guess{
			{Kind: virtualgpu.Number, What: "job.py:7"},
			{Kind: virtualgpu.Following, What: "1"},
			{Kind: last, What: "1"},
		}}
		reason := strings.Join(findings.describeSteering(nil, nil), "")
		if !strings.Contains(reason, want) || (reason == "") != (want == "") {
			t.Errorf("after %q the reason is %q, want %q", last, reason, want)
		}
	}
}
