package coordinator

import (
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/coordinator/rollout"
	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

const smallGPU, laterGPU = "NVIDIA L4", "NVIDIA GeForce RTX 5090"

// everyModel is a policy without target.gpu.
func everyModel(name, policy string) string {
	return "apiVersion: oomfleet/v1\nname: " + name + "\nworkload: {name: \"mine:run\"}\naxes: {seq_len: [64, 66]}\nrollout: " + policy + "\n"
}

// announceModel announces an agent that runs nothing.
func (w *town) announceModel(model, driver string) proto.AgentInfo {
	w.t.Helper()
	id := strings.NewReplacer(" ", "-", ".", "-").Replace(strings.ToLower(model + " " + driver))
	a := proto.AgentInfo{ID: proto.AgentID(id), Origin: proto.OriginMeasured, Stack: proto.Stack{GPU: model, Driver: driver}}
	w.announce(a)
	return a
}

// startedOn waits for the sweep that a policy starts on a model and driver.
func (w *town) startedOn(name, model, driver string) (id proto.MatrixID) {
	w.t.Helper()
	w.wait("a sweep of "+name+" on the "+model, func(v registry.View) bool {
		for _, s := range v.Sweeps {
			if t := rollout.Trigger(s); t != nil && s.Name == name && t.Stack.GPU == model && t.Stack.Driver == driver {
				id = s.ID
			}
		}
		return id != ""
	})
	return id
}

func TestOnePolicyCoversEveryModel(t *testing.T) {
	w := newTown(t)
	w.registry.From(time.Now())
	w.announceModel(gpu, driver)
	w.announceModel(smallGPU, "570.1")
	id := w.order(everyModel("cards", "{on: new-stack, max_per_day: 1}"))
	if s := w.registry.View().SweepList()[0]; s.Matrix.ID != id || s.Counts.Total != 4 || s.GPU != gpu+", "+smallGPU || s.Driver != "570.1, "+driver {
		t.Errorf("%+v", s)
	}
	// A new driver reaches three models on one day, and one of them is new too.
	for _, model := range []string{gpu, smallGPU, laterGPU} {
		w.announceModel(model, newDriver)
		w.startedOn("cards", model, newDriver)
	}
}

func TestReplacingAPolicy(t *testing.T) {
	w := newTown(t)
	w.announceModel(gpu, driver)
	submit := func(set ...string) SubmitReply {
		t.Helper()
		reply, err := w.c.Submit(w.ctx, SubmitRequest{Source: everyModel("cards", "{on: new-stack}"), Set: set, Origin: proto.OriginMeasured})
		if err != nil {
			t.Fatal(err)
		}
		return reply
	}
	var policies rollout.Policies
	covers := func(model string) bool { return policies.Covers(w.registry.View(), proto.OriginMeasured, model) }
	if covers(gpu) {
		t.Error("a model is covered without a policy")
	}
	wide := submit()
	if again := submit(); again.Matrix != wide.Matrix || again.Replaced != "" || !covers(laterGPU) || policies.Covers(w.registry.View(), proto.OriginSimulated, gpu) {
		t.Errorf("the same again: %+v", again)
	}
	narrow := submit("target.gpu=H200") // the same cells
	want := "this replaces the rollout policy " + string(wide.Matrix.ID) + ", which covered every GPU model; the new one covers only the H200"
	if narrow.Replaced != wide.Matrix.ID || !strings.Contains(narrow.Notices.Error(), want) || covers(laterGPU) || !covers(gpu) {
		t.Errorf("%+v", narrow)
	}
	back := submit()
	v := w.registry.View()
	if inForce := policies.InForce(v); back.Replaced != narrow.Matrix.ID || len(inForce) != 1 || inForce[0].Sweep != back.Matrix || !covers(laterGPU) {
		t.Errorf("back to every model: %+v, in force: %+v", back, inForce)
	}
	list := v.SweepList()
	for i, want := range []proto.MatrixID{"", back.Matrix.ID, narrow.Matrix.ID} {
		s := list[i]
		if s.Rollout.ReplacedBy != want || (s.Trigger == "rollout policy") != (want == "") || *v.RolloutOf(v.Sweeps[s.Matrix.ID]) != *s.Rollout {
			t.Errorf("%s is listed as %q, %+v", s.Matrix.ID, s.Trigger, s.Rollout)
		}
	}
}

func TestACancelledSweepHoldsBackOnlyItsOwnPolicy(t *testing.T) {
	w := newTown(t)
	w.announceModel(gpu, driver)
	w.order(everyModel("nightly", "{on: new-stack}"))
	w.order(everyModel("cards", "{on: new-stack}")) // the same cells
	agent := w.announceModel(laterGPU, driver)
	for _, name := range []string{"nightly", "cards"} {
		if _, err := w.c.Cancel(w.ctx, w.startedOn(name, laterGPU, driver)); err != nil {
			t.Fatal(err)
		}
	}
	blocked := new(rollout.Policies).Blocked(w.registry.View(), []proto.AgentInfo{agent}, time.Now())
	if len(blocked) != 2 || !strings.Contains(blocked[0].Reason, "was cancelled") {
		t.Errorf("%+v", blocked)
	}
}
