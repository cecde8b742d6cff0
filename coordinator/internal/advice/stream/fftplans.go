package stream

import (
	"slices"

	"github.com/oomfleet/oomfleet/internal/answers/answer"
	"github.com/oomfleet/oomfleet/internal/answers/warning"
	"github.com/oomfleet/oomfleet/internal/answers/wording"
	"github.com/oomfleet/oomfleet/internal/memory/allocator"
	"github.com/oomfleet/oomfleet/proto"
)

// PyTorch caches a plan of cuFFT for each shape that it transforms, and each holds memory outside the allocator. A
// recording has only the plans of one input.

// fftPlanBytes is what one plan holds. 4,096 of them took 2,010 MB more than 32 did in pytorch/pytorch#94893.
const fftPlanBytes = proto.MiB / 2

// findRoomForPlans returns what the plans of some inputs hold beyond those of one, and a remark if that is not 0.
func findRoomForPlans(
	ofOne proto.FFTPlans, loop answer.Loop, inputs []allocator.SeriesInput,
) (proto.Bytes, warning.Warning) {
	shapes := len(slices.Compact(slices.Clone(inputs)))
	plans := min(shapes*ofOne.Cached, ofOne.Limit)
	if mayHaveAnyBatch := loop.MaxTokens > 0 && loop.Counts == nil; mayHaveAnyBatch && ofOne.Cached > 0 {
		plans = ofOne.Limit
	}
	if plans <= ofOne.Cached {
		return 0, warning.Warning{}
	}
	room := (proto.Bytes(plans-ofOne.Cached) * fftPlanBytes).RoundUp(proto.MiB)
	return room, wording.Remark("the reserve has %s for cuFFT, which keeps a plan for each shape; to save that, "+
		"lower torch.backends.cuda.cufft_plan_cache.max_size in the job, and sweep it again", room.InMiB())
}
