package toyfleet

import (
	"context"
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/coordinator/internal/access/ownership"
	"github.com/oomfleet/oomfleet/proto"
)

func TestATeamMeasuresOnlyItsOwnMatricesAgain(t *testing.T) {
	t.Parallel()
	r := NewRig(t, NewCardMemory(), sim.Driver)
	as := func(team string) context.Context {
		return ownership.WithCaller(t.Context(), ownership.Caller{Team: team})
	}
	for team, lengths := range map[string]string{"a": "[128, 160]", "b": "[256, 288]"} {
		source := "apiVersion: oomfleet/v1\nname: of-" + team + "\nworkload: {name: esmfold}\nsearch: {checks: 0}\n" +
			"axes: {seq_len: " + lengths + "}\n"
		_, err := r.Leader.Submit(as(team), coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated})
		r.Must(err)
	}
	r.Settle()
	r.Upgrade(NextDriver)
	r.Settle()
	r.WantBehind("", "of-a", "of-b")

	request := coordinator.SubmitRequest{Origin: proto.OriginSimulated, Remeasure: true}
	reply, err := r.Leader.Submit(as("a"), request)
	r.Must(err)
	if reply.Matrix.Name != "of-a" || !reply.Last || !strings.Contains(reply.Notices.Error(), "of-b must wait") {
		t.Errorf("the team a starts %+v", reply)
	}
	r.Settle()
	r.WantBehind("", "of-b")
	if _, err := r.Leader.Submit(as("a"), request); err == nil || !strings.Contains(err.Error(), "of-b must wait") {
		t.Errorf("a second time: %v", err)
	}
	r.StartRemeasure(request) // as an admin
	r.Settle()
	r.WantBehind("")
}
