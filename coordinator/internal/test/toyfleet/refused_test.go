package toyfleet

import (
	"fmt"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/advice/facts"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/proto"
)

// wantRefused expects that cluster status lists a matrix with some words, or none if they are empty.
func wantRefused(r *Rig, words string) {
	r.T.Helper()
	listed := r.ListRefused()
	if (len(listed) > 0) != (words != "") || !strings.Contains(fmt.Sprint(listed), words) {
		r.T.Errorf("want %q, but the refused matrices are %v", words, listed)
	}
}

func TestAMatrixIsListedWhileItsOwnSizesAreRefused(t *testing.T) {
	t.Parallel()
	r := padWithDigests(NewToyRig(t, sim.Driver), toOneBatch)
	both := Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: [1, 4]"}
	id := r.SweepToy(both)
	wantRefused(r, "axes.batch")

	isDismissed, err := r.Leader.Dismiss(t.Context(), id, "operator")
	if err != nil || !isDismissed {
		t.Fatalf("it was not dismissed: %v", err)
	}
	wantRefused(r, "")

	both.Search = "checks: 8"
	r.SweepToy(both)
	wantRefused(r, "axes.batch")

	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: 1"})
	wantRefused(r, "")
}

func TestASizeThatWasSweptAloneKeepsItsTrustWhenTheChangedJobIsMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := padWithDigests(NewToyRig(t, sim.Driver), toOneBatch)
	r.Install(SmallScript)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: [1, 4]"})
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48], batch: 1"})

	r.Install(LargeScript)
	r.RestLong()
	if started := r.StartRemeasure(coordinator.SubmitRequest{Origin: proto.OriginSimulated}); len(started) == 0 {
		t.Fatal("the changed job was not measured again")
	}
	r.RestLong()
	wantTrust(r, facts.Size{SeqLen: 48, Batch: 1})
	wantDoubt(r, facts.Size{SeqLen: 48, Batch: 4}, warning.UnusedSize, "axes.batch")
	wantRefused(r, "")
}

func TestABisectionWithoutARunUnderItsCapIsMeasuredAgain(t *testing.T) {
	t.Parallel()
	r := NewToyRig(t, sim.Driver)
	leaveNothingToReplay(r)
	r.SweepToy(Matrix{Name: "a", Axes: "seq_len: 48", Search: "strategy: bisect"})
	if listed := r.ListBehind(); len(listed) > 0 {
		t.Fatalf("a new bisection is listed: %v", listed)
	}

	// Earlier releases stopped before the last run.
	backup := r.Replica.View()
	for _, record := range backup.Records.All() {
		record.Runs = record.Runs[:len(record.Runs)-1]
	}
	r.Must(r.Replica.Restore(backup))
	r.Elect()
	r.RestLong()
	if listed := fmt.Sprint(r.ListBehind()); !strings.Contains(listed, "bisected without a run") {
		t.Errorf("the list has %s", listed)
	}

	r.StartRemeasure(coordinator.SubmitRequest{Origin: proto.OriginSimulated})
	r.RestLong()
	if found := r.askToy(sim.Driver, 48); !found.Trusted || len(r.ListBehind()) > 0 {
		t.Errorf("afterwards, the quota has %q, and the list %v", found.Messages(), r.ListBehind())
	}
}
