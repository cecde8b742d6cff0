//go:build long

package toyfleet

import (
	"fmt"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/proto"
)

func TestSomeRandomMatrices(t *testing.T) {
	for _, seed := range []uint64{3, 50} {
		t.Run(fmt.Sprint(seed), func(t *testing.T) { checkRandomMatrices(t, seed) })
	}
}

func TestUntestedBoundsOfAnotherTeamLeaveTheBuiltInModelTrusted(t *testing.T) {
	r := newMatrixRig(t, sim.Driver)
	sweep := func(name string, lengths []int, quota, search document) {
		r.sweepMatrix(document{"apiVersion": "oomfleet/v1", "name": name, "workload": document{"name": "esmfold"},
			"axes": document{"seq_len": lengths, "driver": sim.Driver}, "quota": quota, "search": search})
	}
	between := proto.Cell{Workload: proto.Workload{Name: "esmfold"}, Driver: sim.Driver, QuotaKind: proto.QuotaDevice,
		SeqLen: 100, Batch: 1}
	sweep("team-a", []int{64, 200}, document{"kind": "device"}, document{"strategy": "bisect", "checks": 0})
	before, err := askAbout(r.adviser(), between)
	r.Must(err)
	sweep("team-b", []int{40}, document{"step": "64MiB"}, document{"certify": "none", "checks": 0})
	after, err := askAbout(r.adviser(), between)
	r.Must(err)
	if after.Quota > before.Quota {
		t.Errorf("the quota went from %s to %s", describeQuota(before), describeQuota(after))
	}
}

func TestAWiderSweepGivesTheOverheadThatCloseLengthsLack(t *testing.T) {
	r := newMatrixRig(t, sim.Driver)
	for i, lengths := range [][]int{{100, 101, 102}, {100, 170, 250, 300}} {
		report := r.sweepMatrix(document{"apiVersion": "oomfleet/v1", "name": fmt.Sprint("sweep-", i),
			"workload": document{"name": "esmfold"}, "axes": document{"seq_len": lengths, "driver": sim.Driver},
			"search": document{"certify": "none", "checks": 0}})
		cell := proto.Cell{Driver: sim.Driver, QuotaKind: proto.QuotaAllocator, SeqLen: 100, Batch: 1}
		piece, _ := findFormula(r.adviser(), cell)
		if isWide := i == 1; piece.Fit == nil || (piece.Fit.AddSize == nil) != isWide {
			t.Fatalf("after lengths %v the fit is %+v", lengths, piece.Fit)
		}
		r.checkAnswers(report)
	}
}

func TestAJobThatPeaksWhileLoadingIsSweptFurtherAndGetsNoSplit(t *testing.T) {
	r := newMatrixRig(t, sim.Driver)
	sweep := func(name string, lengths ...int) proto.Coefficients {
		r.sweepMatrix(document{"apiVersion": "oomfleet/v1", "name": name,
			"workload": document{"name": "esmfold", "params": document{"convert": "gpu", "stem": "float16"}},
			"axes":     document{"seq_len": lengths, "driver": sim.Driver},
			"search":   document{"certify": "none", "checks": 0}})
		cell := proto.Cell{Driver: sim.Driver, QuotaKind: proto.QuotaAllocator, SeqLen: lengths[0], Batch: 1}
		piece, _ := findFormula(r.adviser(), cell)
		if piece.Fit == nil || isOneUsefulSum(*piece.Fit) {
			t.Fatalf("after lengths %v the fit is %+v", lengths, piece.Fit)
		}
		return piece
	}
	advice := sweep("short", 128, 256, 384).Fit.AddSize
	if advice == nil || advice.SeqLen <= 384 {
		t.Fatalf("the size to add is %+v, expected a longer one", advice)
	}
	if fit := sweep("advised", advice.SeqLen).Fit; len(fit.Phases) != 2 || fit.AddSize != nil {
		t.Errorf("with the advised size, the fit is %+v", fit)
	}
}
