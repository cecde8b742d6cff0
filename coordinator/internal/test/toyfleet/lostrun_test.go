package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// An agent reports a lost run as soon as it has started, so the leader may not have seen it online yet.
func TestALostRunOfASpotCheckCountsBeforeItsAgentIsListed(t *testing.T) {
	r := NewRig(t, NewCardMemory(), SameDriver(1)...)
	r.Install(SmallScript)
	r.SubmitPolicy("seq_len: [64, 65, 66]", Uncertified)
	r.Settle()
	r.Install(LargeScript)
	var waiting *registry.Record
	for steps := 0; waiting == nil; steps++ {
		if steps > mostStepsToRest {
			t.Fatal("no run of a spot check waits")
		}
		r.Step()
		for _, record := range r.Replica.View().Records.All() {
			if record.Recheck != nil && len(record.Open) > 0 {
				waiting = record
			}
		}
	}
	task := waiting.Open[0].Task
	r.Must(r.Term.TakeResult(t.Context(), proto.Result{
		Task: task.ID, Protocol: task.Protocol, Fence: task.Fence, CellID: task.CellID, Origin: task.Origin,
		Kind: task.Kind, Agent: "restarted", Stack: r.GPUs[0].Info().Stack, Outcome: proto.OutcomeLost,
	}))
	if counted := r.Replica.View().Records.Get(waiting.Key).CountRuns(proto.VerdictRepeat); counted != 1 {
		t.Errorf("%d lost runs count, want 1", counted)
	}
}
