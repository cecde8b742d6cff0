package standing

import (
	"slices"
	"testing"

	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// The plans themselves are tested on a whole coordinator, in remeasure_test.go and finding_test.go of package oracle.

const anyGPU = "apiVersion: oomfleet/v1\nname: team\nworkload: {name: esmfold}\naxes: {seq_len: [64]}\n"

// follow sorts sweeps of the matrix "team", which were submitted in this order.
func follow(sweeps ...*registry.Sweep) *requests {
	var view registry.View
	view.Sweeps = map[proto.MatrixID]*registry.Sweep{}
	for i, s := range sweeps {
		s.Name = "team"
		s.Index = uint64(i + 1)
		view.Sweeps[s.ID] = s
	}
	all := &requests{}
	all.follow(view)
	return all
}

func triggeredBy(trigger proto.RolloutTrigger) *proto.Rollout {
	return &proto.Rollout{Trigger: &trigger}
}

func TestTheFleetsOwnSweepsBelongToTheSubmittedMatrix(t *testing.T) {
	own := []string{"axes.batch=2"}
	newDriver := triggeredBy(proto.RolloutTrigger{Stack: &proto.Stack{GPU: "NVIDIA H200", Driver: "590.44"}})
	limited := append(slices.Clone(own), "target.gpu=NVIDIA H200", "axes.driver=590.44")
	all := follow(
		&registry.Sweep{ID: "submitted", Source: anyGPU, Set: own},
		&registry.Sweep{ID: "by-policy", Source: anyGPU, Set: limited, Rollout: newDriver},
		&registry.Sweep{ID: "caught-up", Source: anyGPU, Set: own, CatchUp: &registry.CatchUp{}},
		&registry.Sweep{ID: "limited-by-hand", Source: anyGPU, Set: limited},
	)
	first := all.bySweep["submitted"]
	ids := lists.Map(first.sweeps, func(s *registry.Sweep) proto.MatrixID { return s.ID })
	if want := []proto.MatrixID{"submitted", "by-policy", "caught-up"}; !slices.Equal(ids, want) {
		t.Errorf("the first request has %q, want %q", ids, want)
	}
	if !first.isFor("NVIDIA L4") {
		t.Error("a matrix without a target is not for a later model")
	}
	if byHand := all.bySweep["limited-by-hand"]; byHand.isFor("NVIDIA L4") || !byHand.isFor("NVIDIA H200") {
		t.Error("the target of --set does not hold")
	}
}

func TestSweepsThatAskForNoAnswersMakeNoRequest(t *testing.T) {
	all := follow(
		&registry.Sweep{ID: "cancelled", Source: anyGPU, Cancelled: true},
		&registry.Sweep{ID: "for-others", Source: anyGPU, CatchUp: &registry.CatchUp{ForOthers: true}},
		&registry.Sweep{ID: "repeat", Source: anyGPU, Rollout: triggeredBy(proto.RolloutTrigger{Repeats: 2})},
	)
	if len(all.byKey) > 0 || all.cancelled != 1 {
		t.Errorf("there are %d requests, and %d cancelled sweeps", len(all.byKey), all.cancelled)
	}
}

func TestAMatrixThatCannotBeReadStaysOnItsOwnModels(t *testing.T) {
	r := follow(&registry.Sweep{ID: "old", Source: "not a matrix"}).bySweep["old"]
	w := wish{request: r, models: []string{"NVIDIA H200"}}
	if !w.isFor("NVIDIA H200") || w.isFor("NVIDIA L4") {
		t.Error("it is not for exactly the model that it has cells on")
	}
}
