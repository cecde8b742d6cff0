package toyfleet

import (
	"strconv"

	"github.com/oomfleet/oomfleet/proto"
	"github.com/oomfleet/oomfleet/storage/registry"
)

// SignOff ends an agent in good order.
func (r *Rig) SignOff(g *GPU) {
	a := g.Info()
	g.Offline = true
	a.SeenUnixMS = r.Now.UnixMilli()
	r.Departed = append(r.Departed, a)
}

func (r *Rig) Leave(gpus ...*GPU) {
	for _, g := range gpus {
		r.SignOff(g)
		r.Settle()
	}
}

// Upgrade gives some GPUs, or all, a driver, and lets the fleet notice.
func (r *Rig) Upgrade(driver string, gpus ...*GPU) {
	if len(gpus) == 0 {
		gpus = r.GPUs
	}
	for _, g := range gpus {
		g.Driver = driver
		g.ContextOffset = map[string]proto.Bytes{NextDriver: 400 * proto.MiB, LaterDriver: 500 * proto.MiB}[driver]
	}
	r.Settle()
}

func (r *Rig) ChangeAll(change func(*GPU)) {
	for _, g := range r.GPUs {
		change(g)
	}
	r.RestLong()
}

func WithNewTorch(g *GPU) { g.Odd.Torch = NewTorch }

// GrowAndShow gives the job larger weights, and has a team without a policy sweep a new, short length. The
// anchor of that sweep shows the growth.
func (r *Rig) GrowAndShow(length int) {
	r.Toy.Weights += 1000 * proto.MiB
	r.SweepToy(Matrix{Name: "short", Axes: "seq_len: [" + strconv.Itoa(length) + "]"})
	r.RestLong()
}

// LastReleaseFormat is the newest raft format of the last release.
const LastReleaseFormat = registry.OldestPeerFormat

func (r *Rig) SetMember(id string, version int) error {
	member := registry.Member{ID: id, API: "http://" + id, CommandVersion: version}
	command := registry.Command{Version: 1, SetMember: &registry.SetMember{Member: member}}
	_, err := r.Replica.Propose(r.T.Context(), command)
	return err
}
