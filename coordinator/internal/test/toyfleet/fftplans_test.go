package toyfleet

import (
	"testing"

	"github.com/oomfleet/oomfleet/agent/sim"
	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/proto"
)

func TestManyInputsGetRoomForTheirFFTPlans(t *testing.T) {
	t.Parallel()
	var lengths []int
	for length := 32; length <= 64; length++ {
		lengths = append(lengths, length)
	}
	for plans, want := range map[proto.FFTPlans]proto.Bytes{
		{}:                       0,
		{Cached: 2, Limit: 4096}: 32 * proto.MiB,
		{Cached: 2, Limit: 10}:   4 * proto.MiB,
	} {
		r := NewToyRig(t, sim.Driver)
		r.Toy.Spoil = func(_ proto.Task, result *proto.Result) { result.Evidence.Meters.FFTPlans = plans }
		r.SweepToy(Matrix{Name: "a", Axes: "seq_len: [32, 48, 64]"})
		one, err := r.FullAdviser().Recommend(askAboutToy(64, ""))
		r.Must(err)
		many, err := r.FullAdviser().Answer(answer.Job{Question: askAboutToy(0, ""), Lengths: lengths})
		r.Must(err)
		room := (many.Reserve - many.AllocatorCap) - (one.Reserve - one.AllocatorCap)
		if room != want || !many.Trusted {
			t.Errorf("%+v: got %s more outside the cap, want %s: %v", plans, room, want, many.Reasons)
		}
	}
}
