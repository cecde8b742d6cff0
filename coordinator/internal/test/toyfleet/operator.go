package toyfleet

import (
	"fmt"
	"slices"

	"github.com/oomfleet/oomfleet/coordinator"
	"github.com/oomfleet/oomfleet/internal/base/lists"
	"github.com/oomfleet/oomfleet/proto"
)

const WithPolicy = "rollout: {on: new-stack}"

// Submit submits two short lengths for every installed driver, with further lines.
func (r *Rig) Submit(remeasure bool, more string) proto.MatrixID {
	r.T.Helper()
	source := "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {checks: 0}\naxes: {seq_len: [64, 65], driver: installed}\n" + more
	request := coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	return reply.Matrix.ID
}

// Sweep submits the matrix and runs it.
func (r *Rig) Sweep(more string) proto.MatrixID {
	r.T.Helper()
	id := r.Submit(false, more)
	r.Settle()
	return id
}

// StartCheck starts a check on these GPUs, or on all that are online.
func (r *Rig) StartCheck(gpus ...*GPU) {
	r.T.Helper()
	var ids []proto.AgentID
	for _, g := range r.GPUs {
		if !g.Offline && (len(gpus) == 0 || slices.Contains(gpus, g)) {
			ids = append(ids, g.ID)
		}
	}
	r.Must(r.Leader.CheckGPUs(r.T.Context(), ids))
}

func (r *Rig) check(gpus ...*GPU) {
	r.T.Helper()
	r.StartCheck(gpus...)
	r.Settle()
}

// SubmitMatrix submits a matrix of ESMFold. axes and search are the insides of those two keys.
func (r *Rig) SubmitMatrix(name, axes, search string, remeasure bool) proto.MatrixID {
	r.T.Helper()
	source := fmt.Sprintf("apiVersion: oomfleet/v1\nname: %s\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {%s}\n", name, search, axes)
	request := coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated, Remeasure: remeasure}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	return reply.Matrix.ID
}

// SweepMatrix runs a matrix without check runs to its end.
func (r *Rig) SweepMatrix(name, axes string) proto.MatrixID {
	r.T.Helper()
	id := r.SubmitMatrix(name, axes, "checks: 0", false)
	r.Settle()
	return id
}

func (r *Rig) RemoveSweep(id proto.MatrixID) {
	r.T.Helper()
	_, err := r.Leader.Retract(r.T.Context(), coordinator.RetractRequest{Sweep: id, Remove: true})
	r.Must(err)
	r.Settle()
}

func (r *Rig) RetractAll(id proto.MatrixID) {
	r.T.Helper()
	request := coordinator.RetractRequest{Sweep: id, Cells: r.Replica.View().Sweeps[id].Cells}
	_, err := r.Leader.Retract(r.T.Context(), request)
	r.Must(err)
}

func (r *Rig) SubmitPolicy(axes, search string) proto.MatrixID {
	r.T.Helper()
	const text = "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {%s}\naxes: {%s}\n%s"
	source := fmt.Sprintf(text, search, axes, WithPolicy)
	request := coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	return reply.Matrix.ID
}

const (
	threeLengths = "seq_len: [64, 66, 68], driver: installed"
	Uncertified  = "checks: 0, certify: none"
	// largeReserve lies between the reserves of the small and the large script, at any length of these tests.
	largeReserve = 11 * proto.GiB
)

func AtLengths(lengths ...int) []proto.Cell {
	return lists.Map(lengths, func(length int) proto.Cell { return proto.Cell{SeqLen: length} })
}

const TwoRecycles = "{recycles: [0, 1]}"

// SubmitVariants submits a matrix with two lengths and these values of axes.params.
func (r *Rig) SubmitVariants(params, more string) coordinator.SubmitReply {
	r.T.Helper()
	source := "apiVersion: oomfleet/v1\nname: rig\nworkload: {name: esmfold}\nsearch: {checks: 0, certify: none}\n" +
		"axes: {seq_len: [64, 65], params: " + params + "}\n" + more
	request := coordinator.SubmitRequest{Source: source, Origin: proto.OriginSimulated}
	reply, err := r.Leader.Submit(r.T.Context(), request)
	r.Must(err)
	return reply
}

// Two teams' matrices.
var (
	Proteins = Matrix{Name: "proteins", Axes: "seq_len: [64, 80]"}
	// Vision is another job, since its variable is none of the allocator's.
	Vision = Matrix{Name: "vision", Axes: "seq_len: [40, 48], env: [" + ModeEnv + "]"}
)

// OversizedAxes is a size that fills the card.
const OversizedAxes = "seq_len: 900, batch: 64"

// Matrix is a sweep of the toy job.
type Matrix struct {
	Name, Axes, Search string
	// More has further lines.
	More             string
	Remeasure, Again bool
}

func (r *Rig) SubmitToy(m Matrix) proto.MatrixID {
	r.T.Helper()
	const form = "apiVersion: oomfleet/v1\nname: %s\nworkload: {name: %q}\n" +
		"search: {%s}\naxes: {%s, driver: installed}\n%s"
	reply, err := r.Leader.Submit(r.T.Context(), coordinator.SubmitRequest{
		Source:    fmt.Sprintf(form, m.Name, Workload, m.Search, m.Axes, m.More),
		Origin:    proto.OriginSimulated,
		Remeasure: m.Remeasure,
		Again:     m.Again,
	})
	r.Must(err)
	return reply.Matrix.ID
}

// SweepToy submits a matrix, and runs it.
func (r *Rig) SweepToy(m Matrix) proto.MatrixID {
	r.T.Helper()
	id := r.SubmitToy(m)
	r.Settle()
	return id
}
