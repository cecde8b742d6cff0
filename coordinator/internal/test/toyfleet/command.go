package toyfleet

import (
	"fmt"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/proto"
)

// Command names the toy job where it is a command, and not the function Workload.
const Command = "myjob"

// SweepCommand gives all agents a text for Command, and sweeps that over some axes.
func (r *Rig) SweepCommand(text, axes string) proto.MatrixID {
	r.T.Helper()
	for _, g := range r.GPUs {
		g.command = text
	}

	const form = "apiVersion: oomfleet/v1\nname: %[1]s\nworkload: {command: %[1]s}\naxes: {%s, driver: installed}\n"
	request := coordinator.SubmitRequest{Source: fmt.Sprintf(form, Command, axes), Origin: proto.OriginSimulated}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	r.Settle()
	return reply.Matrix.ID
}
